package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/testbed"
)

// TestDoctor causes faults on an ensemble. Each time zkctl doctor finds the reason, and its commands remove it.
func TestDoctor(t *testing.T) {
	w := boot(t, testbed.Systemd, 3)
	inv := w.installedWith(t, inventorySpec{config: []string{"snapCount: 100"}})
	h := w.Others(w.Leader(t, inv))[0]
	says(t, w.OK(t, "doctor", "-i", inv).Stdout, "no findings, 3 servers")
	unit := "zkctl-" + h.Name
	execIn(t, h, `for c in events logs "server status"; do env -i PATH="$PATH" "$1" $c || exit; done`, hostBinary) // as under sudo

	execIn(t, h, `systemctl stop "$1"`, unit)
	w.cure(t, inv, h, w.diagnose(t, inv, h, "server-stopped"))

	execIn(t, h, `systemctl stop "$1" && rm "$2/myid" && systemctl start --no-block "$1"`, unit, dataDir)
	w.cure(t, inv, h, w.diagnose(t, inv, h, "myid-missing"))

	execIn(t, h, `systemctl stop "$1"; `+takePort+`; systemctl start --no-block "$1"`, unit)
	w.cure(t, inv, h, w.diagnose(t, inv, h, "port-in-use"))

	must(t, h.FillDisk(t.Context(), "/var/lib"))
	conn, _ := w.Connect(t, w.Others(h))
	eventually(t, h.Name+" to stop, because its disk is full", func() error {
		for range 100 {
			if _, err := conn.Create("/n-", nil, zk.FlagSequence, zk.WorldACL(zk.PermAll)); err != nil {
				return err
			}
		}
		if err := h.FillDisk(t.Context(), "/var/lib"); err != nil { // the server gives up its own files first
			return err
		}
		if state := execIn(t, h, `systemctl show -p ActiveState "$1"`, unit); state == "ActiveState=active" {
			return fmt.Errorf("it still runs")
		}
		return nil
	})
	conn.Close()
	found := w.diagnose(t, inv, h, "disk-full")
	says(t, found.Advice, "/.testbed-fill (")
	must(t, h.FreeDisk(t.Context(), "/var/lib"))
	w.cure(t, inv, h, found)
	says(t, w.OK(t, "doctor", "-i", inv).Stdout, "no findings")
}

// diagnose waits until a finding on a host is the only one.
func (w *world) diagnose(t *testing.T, inv string, h *testbed.Host, code doctor.Code) fixture.Finding {
	t.Helper()
	var found []fixture.Finding
	w.await(t, string(code), func(r fixture.Result) bool {
		found = testutil.JSON[fixture.Diagnosis](t, []byte(r.Stdout)).Findings
		return r.Code == 3 && len(found) == 1 && found[0].Code == code && found[0].On == h.Name
	}, "doctor", "-i", inv, "-o", "json", "--timeout", "1s")
	return found[0]
}

// cure runs the commands of a finding, those of zkctl on the controller and the others on the host. Then it waits until the
// ensemble is healthy.
func (w *world) cure(t *testing.T, inv string, h *testbed.Host, f fixture.Finding) {
	t.Helper()
	for _, c := range f.Commands {
		there, onHost := strings.CutPrefix(c, "ssh root@"+h.Addr.String()+" ")
		switch {
		case onHost:
			execIn(t, h, there)
		case strings.HasPrefix(c, "zkctl "):
			w.Expect(t, 0, strings.Replace(c, "zkctl install", "zkctl install --yes", 1))
		default:
			t.Fatalf("not a command for %s: %s", h.Name, c)
		}
	}
	w.Healthy(t, inv)
}
