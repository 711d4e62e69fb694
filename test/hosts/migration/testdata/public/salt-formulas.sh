# After salt-formulas/salt-formula-zookeeper: Debian's packages, and the formula's backup job in root's crontab.
dpkg --install --skip-same-version libzookeeper-java_*.deb
dpkg --install --force-confmiss zookeeper_*.deb
lines /etc/zookeeper/conf/zoo.cfg clientPort=2181 tickTime=2000 initLimit=10 syncLimit=5 dataDir=/var/lib/zookeeper maxSessionTimeout=120000 \
	autopurge.purgeInterval=3 $members
lines /var/lib/zookeeper/myid "$ID"
lines /etc/default/zookeeper "JAVA_OPTS='$FLAGS'"
dpkg --install --force-confold --force-confmiss zookeeperd_*.deb
install /dev/stdin /usr/local/bin/zookeeper-backup-runner.sh <<'END'
#!/bin/bash
from="/var/lib/zookeeper/version-2/"
to=/var/backups/zookeeper/full/$(date +%s)
echo stat | nc localhost 2181 | grep -q leader || exit 0
mkdir -p $to
tar czPf $to/data.tar.gz $from
END
echo '0 2 * * * /usr/local/bin/zookeeper-backup-runner.sh' | crontab -
