# After the role sleighzy/ansible-zookeeper: a release in /usr/share, a forking unit that is its own alias, all keys of the AdminServer,
# and spaces between the words. The keys for Prometheus are left out, as its jars are not here.
home=/usr/share/zookeeper
release /usr/share/apache-zookeeper-3.8.8
rm -rf $home
ln -s /usr/share/apache-zookeeper-3.8.8 $home
lines $home/conf/zoo.cfg '# Ansible managed' tickTime=3000 initLimit=10 syncLimit=5 dataDir=/var/lib/zookeeper dataLogDir=/var/lib/zookeeper \
	clientPort=2181 maxClientCnxns=60 autopurge.snapRetainCount=3 autopurge.purgeInterval=0 $members admin.enableServer=true \
	admin.serverAddress=0.0.0.0 admin.serverPort=8080 admin.idleTimeout=30000 admin.commandURL=/commands '4lw.commands.whitelist=stat, ruok, conf, isro'
lines /var/lib/zookeeper/myid "$ID"
lines /etc/default/zookeeper ''
account zookeeper /usr/share/apache-zookeeper-3.8.8 /var/lib/zookeeper /var/log/zookeeper /etc/zookeeper
ln -s $home/conf/zoo.cfg /etc/zookeeper/zoo.cfg
unit /lib/systemd/system/zookeeper.service Type=forking EnvironmentFile=/etc/default/zookeeper "ExecStart=$home/bin/zkServer.sh start" \
	"ExecStop=$home/bin/zkServer.sh stop" SuccessExitStatus=143 Restart=on-failure RestartSec=5 User=zookeeper Group=zookeeper \
	'[Unit]' Requires=network.target '[Install]' Alias=zookeeper.service
