# After the role idealista/zookeeper_role: data in /usr/local, both kinds of logs in one directory, and only the word stat.
release /opt/zookeeper
lines /opt/zookeeper/conf/zoo.cfg $usual dataDir=/usr/local/zookeeper dataLogDir=/var/log/zookeeper $members 4lw.commands.whitelist=stat
lines /usr/local/zookeeper/myid "$ID"
account zookeeper /opt/zookeeper /usr/local/zookeeper /var/log/zookeeper
unit /lib/systemd/system/zookeeper.service User=zookeeper Restart=on-failure 'ExecStart=/opt/zookeeper/bin/zkServer.sh start-foreground' \
	'Environment=ZOO_LOG_DIR=/var/log/zookeeper SERVER_JVMFLAGS=-Djava.net.preferIPv4Stack=true'
