# After contrib/terraform-testing-infrastructure in apache/accumulo-testing: the release and its zoo.cfg are on EFS, here /shared. The
# unit is a oneshot whose ExecStop says "start", as in the source. The source has one server; here three share the files.
home=/shared/zookeeper/apache-zookeeper-3.8.8-bin
lines /data/zookeeper/data/myid "$ID"
account hadoop /data/zookeeper
if [ "$ID" = 1 ]; then
	release $home
	lines $home/conf/zoo.cfg tickTime=2000 initLimit=10 syncLimit=5 dataDir=/data/zookeeper/data clientPort=2181 \
		server.1=h1:2888:3888 server.2=h2:2888:3888 server.3=h3:2888:3888
	account hadoop /shared/zookeeper
	install -D -m 644 $home/conf/zoo.cfg /shared/conf/zoo.cfg
fi
timeout 60 sh -c 'until [ -e /shared/conf/zoo.cfg ]; do sleep 0.2; done'
unit /etc/systemd/system/zookeeper.service Type=oneshot RemainAfterExit=yes User=hadoop Group=hadoop Environment=ZOOKEEPER_HOME=$home \
	Environment=ZOO_LOG_DIR=/data/zookeeper/logs "ExecStart=$home/bin/zkServer.sh start" "ExecStop=$home/bin/zkServer.sh start" \
	'[Unit]' After=remote-fs.target
