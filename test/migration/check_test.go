package migration

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/apachebed"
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
