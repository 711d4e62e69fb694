# After a guide in xiaotuanyu120/linux-Operation-and-maintenance-manual: root runs a release below /home, from an init script
# without an LSB header.
home=/home/server/zookeeper-3.4.6
release $home
lines $home/conf/zoo.cfg $usual dataDir=$home/data
lines /etc/init.d/zookeeper '#!/bin/bash' '#chkconfig:2345 20 90' 'case $1 in'
for verb in start stop status restart; do echo "$verb) $home/bin/zkServer.sh $verb ;;"; done >>/etc/init.d/zookeeper
echo esac >>/etc/init.d/zookeeper
chmod +x /etc/init.d/zookeeper
for level in 2 3 4 5; do ln -s ../init.d/zookeeper /etc/rc$level.d/S20zookeeper; done
systemctl daemon-reload
setsid /etc/init.d/zookeeper start
