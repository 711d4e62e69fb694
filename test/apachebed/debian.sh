# Debian's packages. install.go sets the variables.
# dpkg may know zookeeper from the machine, but the host does not have its configuration and data.
dpkg --install --skip-same-version libzookeeper-java_*.deb
dpkg --install --force-confmiss zookeeper_*.deb
echo "$ID" >/etc/zookeeper/conf/myid
cat >"$CONFIG" <<END
autopurge.snapRetainCount=30
autopurge.purgeInterval=1
4lw.commands.whitelist=srvr, mntr, ruok
admin.enableServer=false
$SETTINGS
END

digest=${SUPER%%:*}:$(printf %s "$SUPER" | openssl sha1 -binary | base64)
FLAGS="-Djute.maxbuffer=4194304 -Dzookeeper.DigestAuthenticationProvider.superDigest=$digest $FLAGS"
jmx=-Dcom.sun.management.jmxremote
FLAGS="$jmx.port=9010 $jmx.host=127.0.0.1 $jmx.authenticate=false $jmx.ssl=false $FLAGS"
if [ -n "${SASL_USER:-}" ]; then
	install -m 640 -g zookeeper /dev/stdin /etc/zookeeper/conf/jaas.conf <<END
Server {
  org.apache.zookeeper.server.auth.DigestLoginModule required
  user_$SASL_USER="$SASL_PASSWORD";
};
END
	echo authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider >>"$CONFIG"
	FLAGS="-Djava.security.auth.login.config=/etc/zookeeper/conf/jaas.conf -Dzookeeper.sessionRequireClientSASLAuth=true $FLAGS"
fi
cat >/etc/default/zookeeper <<END
JAVA_OPTS="$FLAGS"
# Without these jars the server writes no log.
CLASSPATH="\$CLASSPATH:/usr/share/java/slf4j-log4j12.jar:/usr/share/java/log4j-1.2.jar"
END
dpkg --install --force-confold --force-confmiss zookeeperd_*.deb # this starts the server

if [ ! -d /run/systemd/system ]; then
	/etc/init.d/zookeeper start # the package starts nothing on a host without runlevels
	exit
fi
cat >/etc/systemd/system/kafka.service <<END
[Unit]
Description=Stand-in for a Kafka broker
Requires=zookeeper.service
After=zookeeper.service

[Service]
ExecStart=/bin/sleep infinity

[Install]
WantedBy=multi-user.target
END
systemctl enable --now kafka.service
