package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/test/testbed"
)

// diagnosis is the part of zkctl doctor's output that the test uses.
type diagnosis struct {
	Findings []struct {
		Code, On, What, Advice string
		Commands               []string
	}
}

// TestDoctor causes faults on an ensemble. Each time zkctl doctor finds the reason, and its commands remove it.
func TestDoctor(t *testing.T) {
	t.Parallel()
	w := boot(t, testbed.Systemd).scene(t)
	inv := w.inventory(t, inventorySpec{config: []string{"snapCount: 100"}})
	w.OK(t, "install", "-i", inv, "--yes")
	h := w.Others(w.Leader(t, inv))[0]
	says(t, w.OK(t, "doctor", "-i", inv).Stdout, "no findings, 3 servers")
	unit := "zkctl-" + h.Name
	execIn(t, h, `for c in events logs "server status"; do env -i PATH="$PATH" "$1" $c || exit; done`, hostBinary) // as under sudo

	execIn(t, h, `systemctl stop "$1"`, unit)
	w.cure(t, inv, h, "server-stopped")

	execIn(t, h, `systemctl stop "$1" && rm "$2/myid" && systemctl start --no-block "$1"`, unit, dataDir)
	w.cure(t, inv, h, "myid-missing")

	execIn(t, h, `systemctl stop "$1"
python3 -c 'import socket,time
s=socket.socket(); s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1); s.bind(("0.0.0.0",2181)); s.listen()
open("/run/taken","w").close(); time.sleep(1000)' >/dev/null 2>&1 &
until [ -e /run/taken ]; do sleep 0.1; done; systemctl start --no-block "$1"`, unit)
	w.cure(t, inv, h, "port-in-use")

	must(t, h.FillDisk(t.Context(), "/var/lib"))
	conn, _ := w.Connect(t, w.Others(h))
	eventually(t, h.Name+" to stop, because its disk is full", func() error {
		for range 100 {
			if _, err := conn.Create("/n-", nil, zk.FlagSequence, zk.WorldACL(zk.PermAll)); err != nil {
				return err
			}
		}
		if state := execIn(t, h, `systemctl show -p ActiveState "$1"`, unit); state == "ActiveState=active" {
			return fmt.Errorf("it still runs")
		}
		return nil
	})
	conn.Close()
	found := w.diagnose(t, inv, h, "disk-full")
	says(t, found.Findings[0].Advice, "/.testbed-fill (")
	must(t, h.FreeDisk(t.Context(), "/var/lib"))
	w.follow(t, h, found.Findings[0].Commands)
	w.Healthy(t, inv)
	says(t, w.OK(t, "doctor", "-i", inv).Stdout, "no findings")
}

// cure waits for the finding, runs its commands, and waits until the ensemble is healthy.
func (w *world) cure(t *testing.T, inv string, h *testbed.Host, code string) {
	t.Helper()
	w.follow(t, h, w.diagnose(t, inv, h, code).Findings[0].Commands)
	w.Healthy(t, inv)
}

// diagnose waits until the finding is the only one.
func (w *world) diagnose(t *testing.T, inv string, h *testbed.Host, code string) diagnosis {
	t.Helper()
	var d diagnosis
	eventually(t, code, func() error {
		r := w.Zkctl(t, "doctor", "-i", inv, "-o", "json", "--timeout", "1s")
		d = diagnosis{}
		must(t, json.Unmarshal([]byte(r.Stdout), &d))
		if r.Code != 3 || len(d.Findings) != 1 || d.Findings[0].Code != code || d.Findings[0].On != h.Name {
			return fmt.Errorf("exit status %d: %+v", r.Code, d.Findings)
		}
		return nil
	})
	return d
}

// follow runs the commands of a finding: those of zkctl on the controller, and the others on the host.
func (w *world) follow(t *testing.T, h *testbed.Host, commands []string) {
	t.Helper()
	for _, c := range commands {
		if rest, ok := strings.CutPrefix(c, "zkctl "); ok {
			args := strings.Fields(rest)
			if slices.Contains(args, "install") {
				args = append(args, "--yes")
			}
			w.OK(t, args...)
			continue
		}
		there, ok := strings.CutPrefix(c, "ssh root@"+h.Addr.String()+" ")
		if !ok {
			t.Fatalf("not a command for %s: %s", h.Name, c)
		}
		execIn(t, h, there)
	}
}
