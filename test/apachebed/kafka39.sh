# The server that comes with a release of Kafka. install.go sets the variables.
home=/opt/kafka
unit=/etc/systemd/system/kafka-zookeeper.service
groupadd --system streaming
useradd --system --gid streaming --home-dir /var/lib/kafka --shell /usr/sbin/nologin kafka
mkdir -p $home/bin $home/config $home/libs "$DATA" $unit.d
cp ./*.jar $home/libs
for jar in slf4j-api slf4j-log4j12 log4j-1.2 metrics-core snappy-java; do cp /usr/share/java/$jar.jar $home/libs; done

install -m 755 /dev/stdin $home/bin/zookeeper-server-start.sh <<'END'
#!/bin/bash
base=$(dirname "$0")/..
jars=$(printf %s: "$base"/libs/*.jar)
exec java $KAFKA_HEAP_OPTS -Djava.awt.headless=true -Dkafka.logs.dir="$base/logs" \
	-Dlog4j.configuration="file:$base/config/log4j.properties" -cp "${jars%:}" $KAFKA_OPTS \
	org.apache.zookeeper.server.quorum.QuorumPeerMain "$@"
END
cat >$home/config/log4j.properties <<END
log4j.rootLogger=INFO, stdout
log4j.appender.stdout=org.apache.log4j.ConsoleAppender
log4j.appender.stdout.layout=org.apache.log4j.PatternLayout
log4j.appender.stdout.layout.ConversionPattern=[%d] %p %m (%c)%n
END
printf 'maxClientCnxns=0\nadmin.enableServer=false\n%s\n' "$SETTINGS" >"$CONFIG"
echo "$ID" >"$DATA/myid"
chown -R kafka:streaming /var/lib/kafka
chmod 750 /var/lib/kafka

options=-Dzookeeper.4lw.commands.whitelist=srvr,ruok
if [ -n "${PRINCIPAL:-}" ]; then
	keytab=/etc/security/keytabs/zookeeper.keytab
	chown kafka:streaming $keytab
	for section in Server QuorumServer QuorumLearner; do
		cat <<END
$section {
  com.sun.security.auth.module.Krb5LoginModule required
  useKeyTab=true
  keyTab="$keytab"
  storeKey=true
  useTicketCache=false
  principal="$PRINCIPAL";
};
END
	done >$home/config/zookeeper_jaas.conf
	cat >>"$CONFIG" <<END
authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider
sessionRequireClientSASLAuth=true
kerberos.removeHostFromPrincipal=true
kerberos.removeRealmFromPrincipal=true
quorum.auth.enableSasl=true
quorum.auth.learnerRequireSasl=true
quorum.auth.serverRequireSasl=true
quorum.auth.kerberos.servicePrincipal=zookeeper/_HOST
END
	options="$options -Djava.security.auth.login.config=$home/config/zookeeper_jaas.conf"
fi

cat >$unit <<END
[Unit]
Description=ZooKeeper for Kafka
After=network.target

[Service]
User=kafka
Group=streaming
ExecStart=$home/bin/zookeeper-server-start.sh $CONFIG
SuccessExitStatus=143
Restart=always
RestartSec=1

[Install]
WantedBy=multi-user.target
END
cat >$unit.d/override.conf <<END
[Service]
Environment="KAFKA_HEAP_OPTS=$FLAGS"
Environment="KAFKA_OPTS=$options"
END
systemctl enable --now kafka-zookeeper.service
