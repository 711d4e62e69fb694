package migration

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/sample"
)

// No old server stops for a JAAS file with which zkctl's cannot start.
func TestCheckBeforeTheStop(t *testing.T) {
	j := startJourney(t, apachebed.Options{Layout: apachebed.Debian, SASL: true}, ":")
	j.login = "export ZKCTL_AUTH=sasl:" + apachebed.SASLUser + ":" + apachebed.SASLPassword
	j.adopt()
	const pids = "pgrep -x java"
	before := j.collect(pids)
	j.everywhere(`echo 'Unfinished {' >>/etc/zookeeper/conf/jaas.conf`)
	out, err := j.Operate(t, j.login+"\nzkctl migrate -i hosts.yaml --yes")
	if err == nil || !strings.Contains(out, "jaas.conf") || j.collect(pids) != before {
		t.Fatalf("the check did not stop the migration (%v):\n%s", err, out)
	}
}

// changedPassword changes the JAAS file under a running server, which keeps the password that its clients use.
const changedPassword = `sed -i s/` + apachebed.SASLPassword + `/other/ /etc/zookeeper/conf/jaas.conf`

func TestOwnLoginIsRefused(t *testing.T) {
	j := &journey{Bed: apachebed.Start(t, apachebed.Options{Layout: apachebed.Debian, SASL: true, Servers: 1}), t: t}
	j.everywhere(changedPassword)
	j.login = "export ZKCTL_AUTH=sasl:" + apachebed.SASLUser + ":" + apachebed.SASLPassword
	j.zkctl("adopt h1 >hosts.yaml")
	j.expect(1, "migrate --yes", "has refused a client", "SASL", "--accept refused-clients")
	j.runsOn(j.Servers, oldServer)
}

// refusedLater lets a client with a wrong password visit a new server after its turn, when systemd reads the retired unit.
const refusedLater = `install /dev/stdin /usr/local/bin/systemctl <<'END'
#!/bin/sh
if [ "$1" = daemon-reload ] && [ -e /etc/zkctl/zoo.cfg ]; then ZKCTL_AUTH=sasl:app:wrong zkctl znode ls / --servers localhost >/dev/null 2>&1; fi
exec /usr/bin/systemctl "$@"
END`

func TestRefusedClientTakesAllServersBack(t *testing.T) {
	sample.Omit(t)
	j := startJourney(t, apachebed.Options{Layout: apachebed.Debian, SASL: true}, refusedLater)
	j.login = "export ZKCTL_AUTH=sasl:" + apachebed.SASLUser + ":" + apachebed.SASLPassword
	j.adopt()
	j.expect(1, "migrate --yes", "has refused a client", "Going back to Apache ZooKeeper on h")
	j.runs(oldServer)
	j.change("migrate --yes --accept refused-clients", ownServer)
	j.load.Verify(t)
}

// Something edits the new server's zoo.cfg after its start.
func TestReviewFails(t *testing.T) {
	j := startSingle(t, apachebed.Options{Layout: apachebed.Kafka39}, `mkdir /etc/systemd/system/zkctl-h1.service.d
printf '[Service]\nExecStartPost=+/bin/sed -i s/^tickTime=.*/tickTime=300/ /etc/zkctl/zoo.cfg\n' >/etc/systemd/system/zkctl-h1.service.d/edit.conf`)
	j.zkctl("adopt h1 >hosts.yaml")
	j.expect(3, "migrate --yes", "inventory-differs", "The hosts differ from the inventory")
}
