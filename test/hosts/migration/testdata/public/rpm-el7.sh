# After the package id/zookeeper-el7-rpm: the unit runs Java, and all its arguments are variables in /etc/sysconfig.
jars /opt/zookeeper
lines /etc/zookeeper/zoo.cfg clientPort=2181 tickTime=2000 initLimit=10 syncLimit=5 dataDir=/var/lib/zookeeper
lines /etc/sysconfig/zookeeper "CLASSPATH=$(printf %s: /opt/zookeeper/*.jar)" "JVMFLAGS=$FLAGS" ZOOCFG=/etc/zookeeper/zoo.cfg \
	'ZOOMAIN=-Dcom.sun.management.jmxremote org.apache.zookeeper.server.quorum.QuorumPeerMain'
account zookeeper /var/lib/zookeeper
unit /usr/lib/systemd/system/zookeeper.service User=zookeeper EnvironmentFile=/etc/sysconfig/zookeeper SuccessExitStatus=143 \
	'ExecStart=/bin/java -cp $CLASSPATH $JVMFLAGS $ZOOMAIN $ZOOCFG'
