package automate

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/freeport"
)

func TestRestoreFromPathOfPipe(t *testing.T) {
	w := newWorld(t)
	w.install(t, "hosts.yaml", "shop")
	w.run(t, 0, "zkctl znode create /a saved -i hosts.yaml; zkctl backup --to - -i hosts.yaml >whole")
	for _, restore := range []string{"zkctl restore <(cat whole)", "cat whole | zkctl restore /dev/stdin"} {
		w.run(t, 0, "export TMPDIR=/nonexistent; zkctl znode set /a lost -i hosts.yaml; "+restore+" --yes -i hosts.yaml")
		w.run(t, 0, "zkctl znode get /a -i hosts.yaml", "saved")
	}
}

// After a boot with empty directories, a restore or --start-empty is all that an ensemble needs.
func TestEmptiedDirectories(t *testing.T) {
	w := newWorld(t)
	w.install(t, "hosts.yaml", "shop")
	w.run(t, 0, "zkctl znode create /a saved -i hosts.yaml; zkctl backup --to - -i hosts.yaml >whole")
	w.run(t, 0, "zkctl stop --yes -i hosts.yaml; rm shop/zkdata*/version-2/log.* shop/zkdata/version-2/snapshot.*; zkctl start --start-empty -i hosts.yaml")
	for command, znodes := range map[string]string{"restore whole": "[a, zookeeper]", "install --start-empty": "[zookeeper]"} {
		w.run(t, 1, "zkctl stop --yes -i hosts.yaml; find shop/zkdata shop/zkdatalog -mindepth 1 -delete; zkctl server start --config shop/conf/zoo.cfg", "has no data")
		w.run(t, 0, "zkctl "+command+" --yes -i hosts.yaml; cat shop/zkdata/myid; zkctl znode ls / -i hosts.yaml", znodes)
	}
}

// No server stops for an input that is not whole on its host.
func TestNothingStopsForBadInput(t *testing.T) {
	w := newWorld(t)
	w.install(t, "hosts.yaml", "shop")
	w.run(t, 0, "zkctl backup --to - -i hosts.yaml >whole; zkctl znode create /later kept -i hosts.yaml")
	const pid = "cat shop/zkdata/*.pid"
	before := w.run(t, 0, pid)

	// zkctl opens the inventory after it has verified the backup.
	w.run(t, 1, "cp whole changing; mkfifo fifo; (exec >fifo; truncate -s 100 changing; cat hosts.yaml) & zkctl restore changing --yes -i fifo",
		"has changed since it was checked", "the servers still run")

	w.run(t, 1, "cp shop/conf/zoo.cfg good.cfg; echo tickTime=abc >>shop/conf/zoo.cfg; zkctl restore whole --yes -i hosts.yaml", "tickTime", "the servers still run")
	w.run(t, 0, "cp good.cfg shop/conf/zoo.cfg")

	// The host cannot load its copy.
	testutil.WriteFile(t, w.path("broken/env"), "#!/bin/sh\ncase \"$*\" in *'backup verify'*) echo out of memory >&2; exit 1;; esac; exec /usr/bin/env \"$@\"\n", 0o700)
	w.run(t, 1, "PATH=$PWD/broken:$PATH zkctl restore whole --yes -i hosts.yaml", "load the backup on zk1", "the servers still run")
	w.run(t, 0, "[ ! -e shop/zkdata/.zkctl-restore ]; zkctl znode get /later -i hosts.yaml", "kept")
	w.run(t, 0, pid, before)
}

// A client must not keep its session with data that lack its lock.
func TestEveryRestoreEndsSessions(t *testing.T) {
	for name, restore := range map[string]string{
		"server restore":          "zkctl server restore saved/snapshot.* -c zoo.cfg --yes",
		"with --expire-sessions":  "zkctl server restore saved/snapshot.* -c zoo.cfg --expire-sessions --yes",
		"force-new-ensemble":      "zkctl server force-new-ensemble zoo.cfg --yes",
		"server replaced restore": "mv saved data/replaced-20260101T000000.000Z; zkctl server replaced restore replaced-20260101T000000.000Z -c zoo.cfg --yes",
	} {
		t.Run(name, func(t *testing.T) {
			w, port := newWorld(t), freeport.Many(t, 1)[0]
			testutil.WriteFile(t, w.path("zoo.cfg"), fmt.Sprintf("dataDir=%s\nclientPort=%d\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\nmaxSessionTimeout=600000\n", w.path("data"), port), 0o600)
			w.run(t, 0, "zkctl server start zoo.cfg")
			t.Cleanup(func() { w.run(t, 0, "zkctl server stop zoo.cfg") })
			address := fmt.Sprint("127.0.0.1:", port)
			c := zkclient.Visit(t, client.Config{Servers: []string{address}, Timeout: 10 * time.Minute})
			_, err := c.Create(t.Context(), "/member", nil, client.Ephemeral)
			testutil.Must(t, err)
			w.run(t, 0, "zkctl server stop zoo.cfg; mkdir saved; zkctl snapshot create --to saved data; "+restore+"; zkctl server start zoo.cfg")
			if out := w.run(t, 0, "zkctl znode ls / --servers "+address); strings.Contains(out, "member") {
				t.Fatalf("the ephemeral znode is still there: %s", out)
			}
			ensemble.Eventually(t, "the client to lose its session", func() bool { return errors.Is(c.Err(), client.ErrSessionExpired) })
		})
	}
}
