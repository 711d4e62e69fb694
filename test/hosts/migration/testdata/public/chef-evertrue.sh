# After the cookbook evertrue/zookeeper-cookbook: a shell in the unit reads the variables. The data is private and has no myid.
release /opt/zookeeper-3.6.4
ln -s /opt/zookeeper-3.6.4 /opt/zookeeper
conf=/opt/zookeeper/conf
lines $conf/zoo.cfg $usual dataDir=/var/lib/zookeeper
lines $conf/zookeeper-env.sh "export ZOOCFGDIR=$conf" 'export ZOOCFG=zoo.cfg' 'export ZOO_LOG_DIR=/var/log/zookeeper' 'export JVMFLAGS=-Xmx128m'
account zookeeper /opt/zookeeper-3.6.4 /var/lib/zookeeper /var/log/zookeeper
chmod 700 /var/lib/zookeeper
unit /etc/systemd/system/zookeeper.service User=zookeeper Restart=on-failure LimitNOFILE=8192 SyslogIdentifier=zookeeper \
	"ExecStart=/bin/bash -a -c 'source $conf/zookeeper-env.sh && /opt/zookeeper/bin/zkServer.sh start-foreground'"
