package migration

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

func TestRisksNeedAcceptance(t *testing.T) {
	sample.Omit(t)
	j := startJourney(t, apachebed.Options{Layout: apachebed.Debian, Servers: 1}, `systemctl stop zookeeper
cp -a /var/lib/zookeeper /root/data; mount -t tmpfs -o size=2g disk /var/lib/zookeeper; cp -a /root/data/. /var/lib/zookeeper
systemctl start zookeeper
echo '/opt/kafka/bin/kafka-server-start.sh || :' >>/etc/init.d/zookeeper
echo '0 1 1 1 * root tar cf /root/zk.tar /var/lib/zookeeper' >/etc/cron.d/save`)
	j.sh("zkctl adopt h1 | sed '/^purge:/,/^$/s/enabled: true/enabled: false/' >hosts.yaml")
	accept := []string{"--accept /etc/init.d/zookeeper", "--accept /etc/cron.d/save", "--accept purge"}
	j.expect(1, "migrate --yes", append(accept, "--accept disk", "service.user to zookeeper", "kafka-server-start.sh", "nothing was changed")...)
	j.everywhere("test ! -e /etc/zkctl")

	j.sh("sed -i 's|/var/lib/zkctl/|/var/lib/zookeeper/zkctl/|; s/user: zkctl/user: zookeeper/' hosts.yaml")
	j.expect(1, "migrate --yes "+strings.Join(accept, " "), "are in memory")
	j.sh(`sed -i 's/^paths:/&\n  allowVolatile: true/' hosts.yaml`) // the tmpfs stands for a disk
	j.expect(0, "migrate --yes "+strings.Join(accept, " "), "kafka.service keeps running")
	j.everywhere("if systemctl stop zookeeper; then exit 1; fi")
	j.expect(0, "migrate --finish --yes", "Do not delete Apache's directories on h1")
}

func TestQuorumTLSKeepsItsStores(t *testing.T) {
	sample.Omit(t)
	j := startJourney(t, apachebed.Options{Layout: apachebed.Debian, Servers: 1}, `cd /etc/zookeeper/conf
k='keytool -J-XX:TieredStopAtLevel=1 -noprompt -storetype JKS -storepass secret -alias zk'
$k -genkeypair -keyalg RSA -keypass secret -dname CN=h1 -ext san=dns:h1 -keystore key.jks
$k -exportcert -keystore key.jks -file zk.crt
$k -importcert -keystore trust.jks -file zk.crt
printf '%s\n' standaloneEnabled=false server.1=h1:2888:3888 sslQuorum=true >>zoo.cfg
for s in key trust; do printf 'ssl.quorum.%sStore.%s\n' $s location=$PWD/$s.jks $s password=secret; done >>zoo.cfg
systemctl restart zookeeper`)
	j.adopt()
	j.expect(0, "migrate --yes", "HEALTHY")
	j.everywhere("grep -x sslQuorum=true /etc/zkctl/zoo.cfg")
	j.expect(0, "plan", "nothing to do")
}

// Servers of 3.4 have no files before their first write. TestWayBackIsCheckedFirst has a standalone one.
func TestServersWithoutWrites(t *testing.T) {
	sample.Omit(t)
	j := startJourney(t, apachebed.Options{Layout: apachebed.Tarball34}, `test -z "$(find /srv/zk -name 'log.*')"`)
	j.adopt()
	j.setUp().change("migrate --yes", ownServer, "backup: ") // the fixture's clients would write
}

func TestOwnerWithoutSudo(t *testing.T) {
	sample.Omit(t)
	j := startJourney(t, apachebed.Options{Layout: apachebed.Tarball34, Servers: 1}, `rm /etc/rc.local /etc/cron.d/zookeeper-cleanup
cp -r /root/.ssh /srv/zk; chown -R zk: /srv/zk/.ssh; usermod -p '*' zk
echo '@reboot /opt/zookeeper/bin/zkServer.sh start' | crontab -u zk -`)
	j.sh("zkctl adopt zk@h1 >hosts.yaml")
	j.expect(0, "znode create /a kept")
	j.expect(1, "migrate --yes", "--accept crontab")
	j.everywhere("crontab -u zk -r")
	j.expect(0, "migrate --yes")
	j.runsOn(j.Servers, ownServer)
	j.expect(0, "plan", "nothing to do")
	j.expect(0, "migrate --back --yes")
	j.runsOn(j.Servers, oldServer)
	j.expect(0, "znode get /a", "kept")
}

// reviewed is what migrate prints if its last checks pass.
const reviewed = "doctor has no new finding, and plan has nothing to do"

func TestSupervisord(t *testing.T) {
	sample.Omit(t)
	need.File(t, "/usr/bin/supervisord", "supervisor")
	j := startJourney(t, apachebed.Options{Layout: apachebed.Kafka39, Servers: 1}, `systemctl disable --now kafka-zookeeper
rm -r /etc/systemd/system/kafka-zookeeper*; mkdir /var/log/supervisor
cat >/etc/supervisor/conf.d/streams.conf <<END
[program:zk]
command=/opt/kafka/bin/zookeeper-server-start.sh
  /opt/kafka/config/zookeeper.properties
environment=KAFKA_HEAP_OPTS="-Xmx96m -XX:TieredStopAtLevel=1"
user=kafka
autostart=true
autorestart=true
stdout_logfile=/var/log/supervisor/zk.log

[program:broker]
command=/bin/sleep infinity

[group:streams]
programs=zk,broker
END
systemctl enable --now supervisor`)
	const broker = "supervisorctl pid streams:broker"
	pid := j.collect(broker)
	j.more = "/etc/supervisor/conf.d/streams.conf"
	j.adopt()
	j.expect(0, "znode create /a kept")
	j.expect(0, "logs --grep binding", "2181")
	j.expect(0, "stop --yes")
	j.everywhere("supervisorctl status streams:zk | grep STOPPED")
	j.expect(0, "start")

	j.sh("sed -i s/streams:zk/streams:typo/ hosts.yaml")
	j.expect(1, "restart --yes", "no such process", "apache.control")
	j.sh("sed -i s/streams:typo/streams:zk/ hosts.yaml")
	j.expect(0, "migrate --yes", "streams.conf will skip", reviewed)
	if j.collect(broker) != pid {
		t.Error("the other program of the group was restarted")
	}
	j.Reboot(t)
	j.everywhere("timeout 60 sh -c 'until supervisorctl status streams:broker | grep RUNNING; do sleep 0.2; done'; supervisorctl status streams:zk | grep 'Not started'")
	j.runsOn(j.Servers, ownServer)
	j.goBack()
	j.everywhere("supervisorctl status streams:zk | grep RUNNING")
	j.expect(0, "znode get /a", "kept")
}

// Each server has a certificate of its own, and requires one of its clients and of the other servers.
func TestOnlyTLS(t *testing.T) {
	sample.Omit(t)
	sample.Rotate(t, 1, 2) // with TestRefusedClientTakesAllServersBack
	j := startJourney(t, apachebed.Options{Layout: apachebed.Kafka39}, ":")
	const request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "
	authority := j.sh(request + "-subj /CN=ca -keyout - 2>/dev/null")
	j.everywhere(`cd /opt/kafka/config; echo '` + authority + `' >ca.key; openssl x509 -in ca.key -out ca.pem
name=$(hostname | sed s/h3/other.example/)
` + request + `-CA ca.pem -CAkey ca.key -subj /CN=$name -addext subjectAltName=DNS:$name -keyout own.key -out own.pem
openssl pkcs12 -export -inkey own.key -in own.pem -passout pass:hush-hush -out own.p12; chown kafka own.p12
sed -i s/^clientPort=.*/secureClientPort=2281/ zookeeper.properties
printf '%s\n' serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory ssl.trustStore.location=$PWD/ca.pem \
	ssl.keyStore.location=$PWD/own.p12 ssl.keyStore.password=hush-hush >>zookeeper.properties
quorum=$(sed -n 's/^ssl[.]/ssl.quorum./p' zookeeper.properties)
printf '%s\n' $quorum sslQuorum=true ssl.quorum.hostnameVerification=false >>zookeeper.properties
systemctl restart kafka-zookeeper
timeout 120 sh -c 'until ss -ltn | grep -q :2281; do sleep 0.2; done'`)
	j.sh("zkctl adopt h1 >hosts.yaml")
	j.sh(`! grep -e hush -e insecure hosts.yaml && ! grep -r "PRIVATE KEY" .zkctl`)
	j.pids = j.unitPIDs()
	j.runs(oldServer)
	j.expect(0, "doctor", "no findings")
	j.expect(0, "znode create /a kept")
	j.everywhere(`cd /etc/systemd/system; mkdir zkctl-.service.d # a client without a certificate visits each new server
printf '[Service]\nExecStartPost=-/usr/bin/openssl s_client -tls1_2 -connect localhost:2281\n' >zkctl-.service.d/visit.conf`)
	j.expect(1, "migrate --yes", "has refused a client", "TLS handshake")
	j.runsOn(j.Servers, oldServer)
	j.everywhere("rm -r /etc/systemd/system/zkctl-.service.d; systemctl daemon-reload")
	j.expect(0, "migrate --yes", reviewed)
	j.everywhere("if ss -ltn | grep :2181; then exit 1; fi")
	j.expect(0, "migrate --back --yes")
	j.expect(0, "znode get /a", "kept")
}

// monit starts the server, whose data are in /tmp. A reboot deletes them, and with them their fence.
func TestWatchdogStartsNoEmptyServer(t *testing.T) {
	sample.Long(t)
	need.File(t, "/usr/bin/monit", "monit")
	j := startJourney(t, apachebed.Options{Layout: apachebed.Kafka39, Servers: 1}, `systemctl disable --now kafka-zookeeper
rm -r /etc/systemd/system/kafka-zookeeper*; cd /opt/kafka
sed -i '/^dataLogDir/d; s,^dataDir=.*,dataDir=/tmp/zookeeper,' config/zookeeper.properties
cat >watch <<'END'
#!/bin/sh
export KAFKA_HEAP_OPTS="-Xmx96m -XX:TieredStopAtLevel=1"
echo try >>/run/tries
/opt/kafka/bin/zookeeper-server-start.sh /opt/kafka/config/zookeeper.properties >/opt/kafka/out 2>&1 </dev/null &
echo $! >/run/zk.pid
END
printf '%s\n' 'set daemon 3' 'check process zk with pidfile /run/zk.pid' 'start program = "/opt/kafka/watch" with timeout 5 seconds' >monitrc
printf '%s\n' [Service] KillMode=process 'ExecStart=/usr/bin/monit -I -c /opt/kafka/monitrc' [Install] WantedBy=multi-user.target >/etc/systemd/system/monit.service
chmod 700 watch monitrc; systemctl daemon-reload; systemctl enable --now monit`)
	j.adopt()
	j.expect(0, "znode create /a kept")
	j.expect(1, "migrate --yes", "monit.service", "--accept monit")
	j.expect(0, "migrate --yes --accept monit")
	j.Reboot(t)
	j.setUp().expect(0, "stop --yes")
	j.everywhere(`: >/run/tries; timeout 120 sh -c 'until [ $(wc -l </run/tries) -ge 2 ] && grep -q replaced-by-zkctl /opt/kafka/out; do sleep 0.2; done'
if ss -ltn | grep :2181; then exit 1; fi`)
	j.setUp().expect(0, "start")
	j.expect(3, "doctor", "old-server", "monit")
	j.goBack()
	j.expect(0, "znode get /a", "kept")
}

func TestWayBackIsCheckedFirst(t *testing.T) {
	sample.Omit(t)
	j := startJourney(t, apachebed.Options{Layout: apachebed.Tarball34, Servers: 1}, ":")
	j.sh("zkctl adopt h1 | sed '/jute.maxbuffer/s/2097152/4194304/' >hosts.yaml")
	j.expect(0, "migrate --dry-run --accept jute.maxbuffer", "--back would be refused", "jute.maxbuffer is not as in the old server's -D options")
	j.sh("sed -i s/4194304/2097152/ hosts.yaml")
	j.setUp().expect(0, "migrate --yes", "backup: ", "so that you can go back")

	// A configuration management system writes the old file again.
	j.everywhere("sed -i /peerType/d " + j.oldConfig())
	j.expect(0, "migrate --yes", "Apache ZooKeeper refuses to start with it")
}
