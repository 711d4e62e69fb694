"""Creates a znode that only its creator may use, and prints the id in its ACL."""
import sys

from kazoo.client import KazooClient
from kazoo.security import CREATOR_ALL_ACL

zk = KazooClient(sys.argv[1], timeout=60, sasl_options={"mechanism": "GSSAPI", "service": "zookeeper"})
zk.start(60)
acl, _ = zk.get_acls(zk.create("/kazoo", acl=CREATOR_ALL_ACL))
print(acl[0].id.scheme + ":" + acl[0].id.id)
zk.stop()
