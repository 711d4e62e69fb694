# An unpacked release of 3.4. install.go sets the variables.
home=/opt/$(basename zookeeper-3*.jar .jar)
useradd --system --user-group --home-dir /srv/zk --shell /bin/bash zk
mkdir -p $home/bin $home/conf $home/lib $home/logs "$DATA" /srv/zk/txlog
ln -s $home /opt/zookeeper
mv zookeeper-3*.jar $home
cp ./*.jar $home/lib
for jar in slf4j-api slf4j-log4j12 log4j-1.2; do cp /usr/share/java/$jar.jar $home/lib; done
for script in zkServer zkCleanup zkCli; do cp /usr/share/zookeeper/bin/$script.sh $home/bin; done

# Debian replaces zkEnv.sh with fixed paths. This one finds the files as that of a release does.
cat >$home/bin/zkEnv.sh <<'END'
ZOOCFGDIR=${ZOOCFGDIR:-$ZOOBINDIR/../conf}
ZOOCFG=$ZOOCFGDIR/${ZOOCFG:-zoo.cfg}
[ ! -f "$ZOOCFGDIR/java.env" ] || . "$ZOOCFGDIR/java.env"
ZOO_LOG_DIR=${ZOO_LOG_DIR:-.}
JAVA=${JAVA_HOME:+$JAVA_HOME/bin/}java
CLASSPATH=$ZOOCFGDIR
for jar in "$ZOOBINDIR"/../zookeeper-*.jar "$ZOOBINDIR"/../lib/*.jar; do CLASSPATH=$jar:$CLASSPATH; done
END
cat >$home/conf/java.env <<END
ZOO_LOG_DIR=/opt/zookeeper/logs
SERVER_JVMFLAGS="-Djute.maxbuffer=2097152 $FLAGS"
END
cat >$home/conf/log4j.properties <<END
log4j.rootLogger=INFO, out
log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.layout=org.apache.log4j.PatternLayout
log4j.appender.out.layout.ConversionPattern=%d{ISO8601} [myid:%X{myid}] - %-5p [%t:%c{1}] - %m%n
END
printf 'maxClientCnxns=200\n%s\n' "$SETTINGS" >"$CONFIG"
echo "$ID" >"$DATA/myid"
chown -R zk: $home /srv/zk

echo '17 3 * * * zk /opt/zookeeper/bin/zkCleanup.sh -n 10 >/dev/null 2>&1' >/etc/cron.d/zookeeper-cleanup
# After a reboot, the number in the old pid file can be that of the script that reads it.
install -m 755 /dev/stdin /etc/rc.local <<END
#!/bin/sh
rm -f $DATA/zookeeper_server.pid
su - zk -c '/opt/zookeeper/bin/zkServer.sh start'
exit 0
END
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
	systemctl start rc-local.service
else
	/etc/rc.local
fi
