package migration

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/sample"
)

// startSingle starts one server without load, and runs a script on its host.
func startSingle(t *testing.T, o apachebed.Options, script string) *journey {
	t.Helper()
	sample.Omit(t)
	o.Servers = 1
	j := &journey{Bed: apachebed.Start(t, o), t: t}
	j.everywhere(script)
	j.WaitServing(t)
	return j
}

// expect runs a command with the inventory, and checks its exit status and output.
func (j *journey) expect(status int, command string, texts ...string) {
	j.t.Helper()
	out := j.zkctl(command + " -i hosts.yaml; echo status $?")
	for _, text := range append(texts, fmt.Sprintf("status %d", status)) {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			j.t.Fatalf("zkctl %s does not print %q:\n%s", command, text, out)
		}
	}
}

func TestRisksNeedAcceptance(t *testing.T) {
	j := startSingle(t, apachebed.Options{Layout: apachebed.Debian}, `systemctl stop zookeeper
cp -a /var/lib/zookeeper /root/data; mount -t tmpfs -o size=2g disk /var/lib/zookeeper; cp -a /root/data/. /var/lib/zookeeper
systemctl start zookeeper
echo '/opt/kafka/bin/kafka-server-start.sh || :' >>/etc/init.d/zookeeper
echo '0 1 1 1 * root tar cf /root/zk.tar /var/lib/zookeeper' >/etc/cron.d/save`)
	j.zkctl("adopt h1 | sed '/^purge:/,/^$/s/enabled: true/enabled: false/' >hosts.yaml")
	accept := []string{"--accept /etc/init.d/zookeeper", "--accept /etc/cron.d/save", "--accept purge"}
	j.expect(1, "migrate --yes", append(accept, "--accept disk", "service.user to zookeeper", "kafka-server-start.sh", "nothing was changed")...)
	j.everywhere("test ! -e /etc/zkctl")

	j.MustOperate(t, "sed -i 's|/var/lib/zkctl/|/var/lib/zookeeper/zkctl/|; s/user: zkctl/user: zookeeper/' hosts.yaml")
	j.expect(0, "migrate --yes "+strings.Join(accept, " "), "kafka.service keeps running")
	j.everywhere("if systemctl stop zookeeper; then exit 1; fi")
	j.expect(0, "migrate --finish --yes", "Do not delete Apache's directories on h1")
}

func TestJAASFileWithProperty(t *testing.T) {
	j := startSingle(t, apachebed.Options{Layout: apachebed.Debian, SASL: true, Empty: 1, Flags: []string{"-Dapp.pw=" + apachebed.SASLPassword}},
		`sed -i 's/`+apachebed.SASLPassword+`/${app.pw}/' /etc/zookeeper/conf/jaas.conf`)
	j.login = "export ZKCTL_AUTH=sasl:" + apachebed.SASLUser + ":" + apachebed.SASLPassword
	j.zkctl("adopt h1 >hosts.yaml")
	j.expect(0, "migrate --yes")
	j.expect(0, "migrate --finish --yes")
	j.MustOperate(t, "echo '  - {name: h2, address: h2, id: 2}' >>hosts.yaml")
	j.expect(0, "install --yes")
	j.zkctl("znode create /a --servers h2:2181")
	j.expect(0, "plan", "nothing to do")
	if out := j.zkctl("doctor -i hosts.yaml || test $? = 3"); strings.Contains(out, "inventory-differs") {
		t.Error(out)
	}
}

func TestQuorumTLSKeepsItsStores(t *testing.T) {
	j := startSingle(t, apachebed.Options{Layout: apachebed.Debian}, `cd /etc/zookeeper/conf
k='keytool -J-XX:TieredStopAtLevel=1 -noprompt -storetype JKS -storepass secret -alias zk'
$k -genkeypair -keyalg RSA -keypass secret -dname CN=h1 -ext san=dns:h1 -keystore key.jks
$k -exportcert -keystore key.jks -file zk.crt
$k -importcert -keystore trust.jks -file zk.crt
printf '%s\n' standaloneEnabled=false server.1=h1:2888:3888 sslQuorum=true >>zoo.cfg
for s in key trust; do printf 'ssl.quorum.%sStore.%s\n' $s location=$PWD/$s.jks $s password=secret; done >>zoo.cfg
systemctl restart zookeeper`)
	j.zkctl("adopt h1 >hosts.yaml")
	j.expect(0, "migrate --yes", "HEALTHY")
	j.everywhere("grep -x sslQuorum=true /etc/zkctl/zoo.cfg")
	j.expect(0, "plan", "nothing to do")
}

func TestServerWithoutWrites(t *testing.T) {
	j := startSingle(t, apachebed.Options{Layout: apachebed.Tarball34}, `test -z "$(find /srv/zk -name 'log.*')"`)
	j.zkctl("adopt h1 >hosts.yaml")
	j.expect(0, "migrate --yes", "backup: ")
}

func TestOwnerWithoutSudo(t *testing.T) {
	j := startSingle(t, apachebed.Options{Layout: apachebed.Tarball34}, `rm /etc/rc.local /etc/cron.d/zookeeper-cleanup
cp -r /root/.ssh /srv/zk; chown -R zk: /srv/zk/.ssh; usermod -p '*' zk
echo '@reboot /opt/zookeeper/bin/zkServer.sh start' | crontab -u zk -`)
	j.zkctl("adopt zk@h1 >hosts.yaml")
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
