"""Fills a server with a memory limit, and uses the same session afterwards."""
import sys

from kazoo.client import KazooClient
from kazoo.exceptions import SystemZookeeperError

zk = KazooClient(sys.argv[-1])
zk.start()
states = []
zk.add_listener(states.append)
data = b"x" * 500000
zk.create("/kazoo", ephemeral=True)
try:
    for _ in range(200):
        zk.create("/fill-", data, sequence=True)
except SystemZookeeperError as e:
    print("create", e.code)
multi = zk.transaction()
multi.set_data("/kazoo", data)
print("multi", multi.commit()[0].code)
zk.get("/kazoo")
zk.delete("/kazoo")
print("session", "lost" if states else "kept")
zk.stop()
