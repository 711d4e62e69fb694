package migration

import (
	"regexp"
	"testing"

	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/sample"
)

// The fixture tries all ports, words and routes before and after each migration. These cases add what the operator sees.

// withAdminServer gives the server of the layout Kafka39 its default AdminServer.
const withAdminServer = `cd /usr/share/java
for jar in server servlet http io util util-ajax security; do cp jetty9-$jar.jar /opt/kafka/libs; done
cp servlet-api.jar jackson-core.jar jackson-databind.jar jackson-annotations.jar /opt/kafka/libs
sed -i /admin.enableServer/d /opt/kafka/config/zookeeper.properties
systemctl restart kafka-zookeeper`

// omits runs a line, which must succeed and print nothing that matches a pattern.
func (j *journey) omits(line, pattern string) {
	j.t.Helper()
	if out := j.Expect(j.t, 0, line).All(); regexp.MustCompile(pattern).MatchString(out) {
		j.t.Errorf("%s prints %s:\n%s", line, pattern, out)
	}
}

// bindToLoopback restarts the servers of the layout Kafka39 for clients on their own hosts, and adopts them.
func (j *journey) bindToLoopback() {
	j.t.Helper()
	j.everywhere("echo clientPortAddress=127.0.0.1 >>" + j.Site.Config + "; systemctl restart kafka-zookeeper")
	// A standalone Apache server that is still starting fails to close the connection, so each try has a time limit.
	j.everywhere(`timeout 120 bash -c 'until (echo srvr >&0; timeout 5 grep -q Mode) <>/dev/tcp/127.0.0.1/2181; do sleep 0.2; done' 2>/dev/null`)
	j.adopt()
}

func TestWordsStayClosed(t *testing.T) {
	sample.Omit(t)
	sample.Rotate(t, 0, 2) // with TestClientPortStaysOnLoopback
	j := startJourney(t, apachebed.Options{Layout: apachebed.Debian, Config: []string{"quorumListenOnAllIPs=true"}, Flags: []string{"-Djava.net.preferIPv4Stack=true"}},
		"sed -i /whitelist/d /etc/zookeeper/conf/zoo.cfg; systemctl restart zookeeper")
	j.adopt()
	j.sh("cp hosts.yaml whole; sed -i -E '/whitelist|exposeLike|preferIPv4/d' hosts.yaml") // as earlier releases wrote it
	j.expect(1, "migrate --yes", "4lw.commands.whitelist: srvr", "exposeLike: 3.", "java.net.preferIPv4Stack: true", "--accept exposeLike")
	j.sh("cp whole hosts.yaml")
	j.omits("zkctl migrate --yes -i hosts.yaml", "not in .*whitelist")
	j.change("migrate --finish --yes", ownServer)
	j.Expect(t, 1, "zkctl 4lw dump --servers h1", "whitelist")
	for _, command := range []string{"status", "doctor", "clients", "clients --applications", "clients --writers", "sessions", "events"} {
		j.omits("zkctl "+command+" -i hosts.yaml", "whitelist|not checked|on (its|their) host|exposeLike")
	}
	j.Expect(t, 0, "HOME=/nowhere zkctl status -i hosts.yaml", "HEALTHY", "exposeLike")

	j.sh("sed -i -E '/whitelist|exposeLike|preferIPv4/d' hosts.yaml")
	j.change("install --yes", ownServer)
	j.sh("zkctl clients --applications --servers h1")
	j.everywhere("zkctl 4lw ruok --servers '[::1]:2181'")
}

// All words and the AdminServer were open, as far as the release had them.
func TestOnlyWhatTheReleaseHad(t *testing.T) {
	for i, release := range []string{"3.5.10", "3.6.4"} {
		t.Run(release, func(t *testing.T) {
			sample.Omit(t)
			sample.Rotate(t, i, 2)
			j := startJourney(t, apachebed.Options{Layout: apachebed.Kafka39, Release: release, Servers: 1, Config: []string{"4lw.commands.whitelist=*"}}, withAdminServer)
			const list = "curl -sf --noproxy '*' h1:8080/commands | grep -o 'commands/[a-z_]*' | sort"
			had := j.sh(list)
			j.adopt()
			j.migrate()
			if has := j.sh(list); has != had || has == "" {
				t.Errorf("the AdminServer has\n%s\nand had\n%s", has, had)
			}
			j.expect(0, "4lw envi", "applications")
			j.setUp().goBack()
		})
	}
}

// The old unit also limits the network, which the new one does not.
func TestOtherHostsEndNoSessions(t *testing.T) {
	sample.Omit(t)
	j := startJourney(t, apachebed.Options{Layout: apachebed.Kafka39, Servers: 1}, withAdminServer)
	j.everywhere(`printf '[Service]\nIPAddressDeny=192.0.2.0/24\n' >/etc/systemd/system/kafka-zookeeper.service.d/deny.conf; systemctl daemon-reload`)
	j.bindToLoopback()
	j.expect(1, "migrate --yes", "IPAddressDeny=192.0.2.0/24", "--accept IPAddressDeny")
	j.change("migrate --yes --accept IPAddressDeny", ownServer)
	j.change("migrate --finish --yes", ownServer)
	const request = "curl -s --noproxy '*' -H 'Authorization: digest nobody:made-up' -d '' 'h1:8080/commands/close_session?session=0x1'"
	j.Expect(t, 0, request, "Unknown command")
	j.everywhere("curl -s --noproxy '*' localhost:8080/commands | grep close_session")
}

func TestClientPortStaysOnLoopback(t *testing.T) {
	sample.Omit(t)
	sample.Rotate(t, 1, 2) // with TestWordsStayClosed
	j := startJourney(t, apachebed.Options{Layout: apachebed.Kafka39}, ":")
	j.bindToLoopback()
	succeed := func(commands ...string) {
		for _, command := range commands {
			j.omits("zkctl "+command+" -i hosts.yaml", "cannot connect|firewall|(remove|check) clientPortAddress")
		}
	}
	succeed("migrate --yes", "status", "doctor", "install --yes", "migrate --finish --yes")
	j.sh("sed -i /exposeLike/d hosts.yaml")
	succeed("install --yes", "start", "status", "doctor", "znode create /a")
}
