# After "ZooKeeper Ensemble Configuration" in Solr's reference guide: three words for Solr's pages, a log of the garbage collector,
# and a start by hand. The guide names no user and no start at boot; here the user solr has a line in its crontab. The heap is smaller.
home=/opt/apache-zookeeper-3.8.8-bin
release $home
lines $home/conf/zoo.cfg $usual dataDir=/var/lib/zookeeper 4lw.commands.whitelist=mntr,conf,ruok $members \
	autopurge.snapRetainCount=3 autopurge.purgeInterval=1
lines $home/conf/zookeeper-env.sh ZOO_LOG_DIR=/var/log/zookeeper ZOO_LOG4J_PROP=INFO,ROLLINGFILE \
	'SERVER_JVMFLAGS="-Xms96m -Xmx96m -Xlog:gc*:file=$ZOO_LOG_DIR/zookeeper_gc.log:time,uptime:filecount=9,filesize=20M"'
lines /var/lib/zookeeper/myid "$ID"
account solr $home /home/solr /var/lib/zookeeper /var/log/zookeeper
# After a reboot, the number in the old pid file can be that of the script that reads it.
echo "@reboot rm -f /var/lib/zookeeper/zookeeper_server.pid; $home/bin/zkServer.sh start" | crontab -u solr -
setsid su - solr -c "$home/bin/zkServer.sh start"
