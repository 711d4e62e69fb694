package migration

import (
	"testing"

	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/sample"
)

// No old server stops for a JAAS file with which zkctl's cannot start.
func TestCheckBeforeTheStop(t *testing.T) {
	sample.Omit(t)
	j := startJourney(t, apachebed.Options{Layout: apachebed.Debian, SASL: true}, ":")
	j.adopt()
	const pids = "pgrep -x java"
	before := j.collect(pids)
	j.everywhere(`echo 'Unfinished {' >>/etc/zookeeper/conf/jaas.conf`)
	j.expect(1, "migrate --yes", "jaas.conf")
	if j.collect(pids) != before {
		t.Error("an old server has stopped")
	}
}

// The JAAS file changes under a running server, which keeps the password that the operator uses. No other client has that login.
func TestOwnLoginIsRefused(t *testing.T) {
	sample.Omit(t)
	j := startJourney(t, apachebed.Options{Layout: apachebed.Debian, SASL: true, Servers: 1},
		`sed -i '/ required$/a user_operator="first"' /etc/zookeeper/conf/jaas.conf; systemctl restart zookeeper`)
	j.Env = []string{"ZKCTL_AUTH=sasl:operator:first"}
	j.everywhere("sed -i s/first/other/ /etc/zookeeper/conf/jaas.conf")
	j.sh("zkctl adopt h1 >hosts.yaml")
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
	sample.Long(t)
	j := startJourney(t, apachebed.Options{Layout: apachebed.Debian, SASL: true}, refusedLater)
	verify := j.write()
	j.adopt()
	j.expect(1, "migrate --yes", "has refused a client", "Going back to Apache ZooKeeper on h")
	j.runs(oldServer)
	j.change("migrate --yes --accept refused-clients", ownServer)
	verify()
}

// Something edits the new server's zoo.cfg after its start.
func TestReviewFails(t *testing.T) {
	j := startJourney(t, apachebed.Options{Layout: apachebed.Kafka39, Servers: 1}, `mkdir /etc/systemd/system/zkctl-h1.service.d
printf '[Service]\nExecStartPost=+/bin/sed -i s/^tickTime=.*/tickTime=300/ /etc/zkctl/zoo.cfg\n' >/etc/systemd/system/zkctl-h1.service.d/edit.conf`)
	j.sh("zkctl adopt h1 >hosts.yaml")
	j.expect(3, "migrate --yes", "inventory-differs", "The hosts differ from the inventory")
}
