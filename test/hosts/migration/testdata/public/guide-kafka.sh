# After kafka.md in jniranjanreddy/ubuntu-18: Kafka's release in a home directory, with its data in /tmp. Its stop script fails if
# no server runs.
home=/home/kafka/kafka
jars $home/libs
lines $home/config/zookeeper.properties dataDir=/tmp/zookeeper clientPort=2181 maxClientCnxns=0 admin.enableServer=false
lines $home/bin/zookeeper-server-start.sh '#!/bin/sh' "exec java $FLAGS -cp '$home/bin/../libs/*' org.apache.zookeeper.server.quorum.QuorumPeerMain \$1"
lines $home/bin/zookeeper-server-stop.sh '#!/bin/sh' 'kill $(pgrep -u kafka -x java)'
lines $home/bin/kafka-server-start.sh '#!/bin/sh' 'exec sleep infinity'
chmod +x $home/bin/*
account kafka /home/kafka
unit /etc/systemd/system/zookeeper.service User=kafka Restart=on-abnormal ExecStop=$home/bin/zookeeper-server-stop.sh \
	"ExecStart=$home/bin/zookeeper-server-start.sh $home/config/zookeeper.properties"
unit /etc/systemd/system/kafka.service User=kafka "ExecStart=/bin/sh -c '$home/bin/kafka-server-start.sh $home/config/server.properties >$home/kafka.log 2>&1'" \
	'[Unit]' Requires=zookeeper.service After=zookeeper.service
