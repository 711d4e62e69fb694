package migration

import (
	"testing"

	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/sample"
)

// The JAAS file changes under a running server, which keeps the password that the operator uses. No other client has that login.
func TestOwnLoginIsRefused(t *testing.T) {
	sample.Omit(t)
	j := startJourney(t, apachebed.Options{Layout: apachebed.Debian, SASL: true, Servers: 1},
		`sed -i '/ required$/a user_operator="first"' /etc/zookeeper/conf/jaas.conf; systemctl restart zookeeper`)
	j.Env = []string{"ZKCTL_AUTH=sasl:operator:first"}
	j.everywhere("sed -i s/first/other/ /etc/zookeeper/conf/jaas.conf")
	j.adopt()
	j.expect(1, "migrate --yes", "has refused a client", "SASL", "--accept refused-clients")
	j.runsOn(j.Servers, oldServer)
}

// A client with a wrong password visits a new server after its turn, when systemd reads the retired unit.
func TestRefusedClientTakesAllServersBack(t *testing.T) {
	sample.Long(t)
	sample.Rotate(t, 0, 2) // with TestOnlyTLS
	j := startJourney(t, apachebed.Options{Layout: apachebed.Debian, SASL: true}, before("systemctl",
		`if [ "$1" = daemon-reload ] && [ -e /etc/zkctl/zoo.cfg ]; then ZKCTL_AUTH=sasl:app:wrong zkctl znode ls / --servers localhost >/dev/null 2>&1; fi`))
	_, verify := j.Load(t)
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
	j.adopt()
	j.expect(3, "migrate --yes", "inventory-differs", "The hosts differ from the inventory")
}

// The checks of the JAAS file, of Apache's unit and of the tree end a migration, and leave Apache's servers running.
func TestFailedChecksKeepApache(t *testing.T) {
	sample.Long(t)
	j := startJourney(t, apachebed.Options{Layout: apachebed.Debian, SASL: true}, ":")
	j.adopt()
	const pids = "pgrep -x java"
	old := j.collect(pids)
	j.everywhere(`echo 'Unfinished {' >>/etc/zookeeper/conf/jaas.conf`)
	j.expect(1, "migrate --yes", "jaas.conf")
	if j.collect(pids) != old {
		t.Error("an old server has stopped for a JAAS file with which zkctl's cannot start")
	}
	j.everywhere(`sed -i '$d' /etc/zookeeper/conf/jaas.conf`)

	stillBound := before("systemctl", `case $* in 'show -p BoundBy '*) echo BoundBy=ssh.service; exit ;; esac`) // whatever the files say
	unreadableTree := beforeChecksums("echo 'Input/output error' >&2; exit 1")
	for _, tc := range []struct{ fault, says string }{{stillBound, "systemd would stop ssh.service"}, {unreadableTree, "compare the tree of"}} {
		j.everywhere(tc.fault)
		j.expect(1, "migrate --yes", tc.says)
		j.everywhere("rm -f /usr/local/bin/systemctl /usr/local/bin/nice; pgrep -x java && test ! -e /etc/zkctl/zoo.cfg")
	}
}
