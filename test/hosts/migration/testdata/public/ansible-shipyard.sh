# After the role AnsibleShipyard/ansible-zookeeper: a list of one member, transaction logs in /var/log, and no purge.
home=/opt/zookeeper-3.4.14
release $home
lines $home/conf/zoo.cfg $usual dataDir=/var/lib/zookeeper dataLogDir=/var/log/zookeeper maxClientCnxns=60 $members
lines /var/lib/zookeeper/myid "$ID"
account zookeeper $home /var/lib/zookeeper /var/log/zookeeper
unit /lib/systemd/system/zookeeper.service User=zookeeper Restart=always RestartSec=3 "ExecStart=$home/bin/zkServer.sh start-foreground"
