"""Writes until standard input ends. Prints the changes of its state, and the first zxid of each session."""

import sys
import threading
import time

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException
from kazoo.retry import KazooRetry

client = KazooClient(sys.argv[1], timeout=10, connection_retry=KazooRetry(max_tries=-1, max_delay=0.3))
client.add_listener(lambda state: print("state", state, flush=True))
client.start(timeout=60)


def write():
    session = None
    while True:
        try:
            path = client.create("/kazoo-", ephemeral=True, sequence=True)
            stat = client.exists(path)
            if stat and stat.ephemeralOwner != session:
                session = stat.ephemeralOwner
                print("zxid", stat.czxid, flush=True)
        except KazooException:
            pass
        time.sleep(0.1)


threading.Thread(target=write, daemon=True).start()
sys.stdin.read()
