# After the role humio/ansible-zookeeper: the client port is bound to the host's name, and 3.4 gets keys of later releases.
home=/opt/zookeeper-3.4.14
release $home
lines $home/conf/zoo.cfg $usual dataDir=/var/zookeeper maxClientCnxns=60 '4lw.commands.whitelist=*' admin.enableServer=false \
	"clientPortAddress=h$ID" snapshot.trust.empty=false $members
lines /var/zookeeper/myid "$ID"
account zookeeper $home /var/zookeeper
unit /lib/systemd/system/zookeeper.service User=zookeeper Restart=always RestartSec=3 "ExecStart=$home/bin/zkServer.sh start-foreground" \
	'Environment="SERVER_JVMFLAGS=-Djava.rmi.server.useCodebaseOnly=true -Dcom.sun.jndi.ldap.object.trustURLCodebase=false"'
