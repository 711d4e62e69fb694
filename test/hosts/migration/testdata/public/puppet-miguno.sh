# After the module miguno/puppet-zookeeper: supervisord runs a package's wrapper, and the package's own service is disabled.
release /usr/lib/zookeeper
lines /etc/zookeeper/conf/zoo.cfg clientPort=2181 tickTime=2000 initLimit=10 syncLimit=5 maxClientCnxns=50 dataDir=/var/lib/zookeeper \
	dataLogDir=/var/lib/zookeeper autopurge.purgeInterval=24 autopurge.snapRetainCount=5
lines /usr/bin/zookeeper-server '#!/bin/sh' 'export ZOOCFGDIR=/etc/zookeeper/conf ZOO_LOG_DIR=/var/log/zookeeper' '/usr/lib/zookeeper/bin/zkServer.sh "$@"'
lines /etc/init.d/zookeeper-server '#!/bin/sh' 'su -s /bin/sh zookeeper -c "/usr/bin/zookeeper-server $1"'
chmod +x /usr/bin/zookeeper-server /etc/init.d/zookeeper-server
account zookeeper /var/lib/zookeeper /var/log/zookeeper /var/log/supervisor
lines /etc/supervisor/conf.d/zookeeper.conf '[program:zookeeper]' 'command=/usr/bin/zookeeper-server start-foreground' user=zookeeper directory=/ \
	autorestart=true startsecs=10 startretries=999 stopsignal=INT stopasgroup=true
systemctl enable --now supervisor
