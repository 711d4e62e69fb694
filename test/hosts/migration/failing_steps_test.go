package migration

import (
	"testing"

	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/sample"
)

// stillBound is a systemd in which a unit stays bound to the server, whatever its files say.
const stillBound = `install /dev/stdin /usr/local/bin/systemctl <<'END'
#!/bin/sh
case $* in 'show -p BoundBy '*) echo BoundBy=ssh.service ;; *) exec /usr/bin/systemctl "$@" ;; esac
END`

// unreadableTree fails the checksums of a new server, which zkctl computes under nice.
const unreadableTree = `install /dev/stdin /usr/local/bin/nice <<'END'
#!/bin/sh
case $* in *'"sum"'*) [ ! -e /etc/zkctl/zoo.cfg ] || { echo 'Input/output error' >&2; exit 1; } ;; esac
exec /usr/bin/nice "$@"
END`

// The checks of Apache's unit and of the tree end a migration, and leave Apache's servers running.
func TestFailedChecksKeepApache(t *testing.T) {
	sample.Long(t)
	j := startJourney(t, apachebed.Options{Layout: apachebed.Debian}, ":")
	j.adopt()
	for _, tc := range []struct{ fault, says string }{{stillBound, "systemd would stop ssh.service"}, {unreadableTree, "compare the tree of"}} {
		j.everywhere(tc.fault)
		j.expect(1, "migrate --yes", tc.says)
		j.everywhere("rm -f /usr/local/bin/systemctl /usr/local/bin/nice; pgrep -x java && test ! -e /etc/zkctl/zoo.cfg")
	}
}
