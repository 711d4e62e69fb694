package e2e

import (
	"fmt"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/freeport"
)

// copyFirst stops all servers, and returns the desk of a copy of the first one, which has its own directory.
func (d *desk) copyFirst(ports []int) *desk {
	t := d.t
	t.Helper()
	d.run(0, "znode create /before x")
	d.server("stop", 1, 2, 3)
	c := *d
	c.home, c.file, c.ports = t.TempDir(), d.beside("copy.yaml"), [][]int{ports, d.ports[1], d.ports[2]}
	c.base = c.home
	t.Cleanup(func() { c.zkctl().Try(t, "server", "stop", "--config", c.path(1, "conf/zoo.cfg")) })
	edits := fmt.Sprintf("s|%s|%s|g", d.home, c.home)
	for i := range 3 {
		edits += fmt.Sprintf(`; s/\b%d\b/%d/g`, d.ports[0][i], c.ports[0][i])
	}
	testutil.RunIn(t, d.home, "cp", "-a", "zk1", "bin", c.home)
	testutil.RunIn(t, c.home, "sh", "-c", `grep -rIlF "$1" zk1 | xargs sed -i "$2"`, "sh", d.home, edits)
	c.write("", "23")
	return &c
}

// rehearse recovers such a copy with its own ports, and stops it again.
func (d *desk) rehearse() *desk {
	d.t.Helper()
	c := d.copyFirst(freeport.Many(d.t, 5))
	c.run(0, "recover --yes")
	c.run(0, "znode create /rehearsed x")
	c.server("stop", 1)
	return c
}

func TestRehearsalWhileAllAreDown(t *testing.T) {
	t.Parallel()
	t.Run("the original returns first", func(t *testing.T) {
		d := installedDesk(t, 3, "")
		c := d.rehearse()
		time.Sleep(time.Second) // servers allow for this error of the recovery's time
		d.server("start", 1, 2, 3)
		d.await("status", "3 of 3 servers serve", 1)
		c.server("start", 1)
		d.await("status", "Those data are a copy", 2)
		c.await("status", "two-histories", 1)
		d.run(0, "znode set /before y")
		says(t, d.run(0, "recover --revoke").All(), "nothing to revoke")
	})
	t.Run("the copy returns first", func(t *testing.T) {
		d := installedDesk(t, 3, "")
		c := d.rehearse()
		c.server("start", 1)
		d.server("start", 2, 3)
		d.await("status", "zk2: given-up", 1)
		d.await("status", "zk3: given-up", 1)
		d.server("start", 1)
		says(t, d.run(1, "recover --revoke").All(), "zk1 is not given up", "zk2 is given up since", "it then had data up to 0x", "add --yes")
		d.run(0, "recover --revoke --yes")
		d.await("status", "An operator has revoked", 2)
		d.run(0, "znode set /before y")
		d.server("restart", 2, 3)
		d.await("status", "An operator has revoked", 2)
		d.run(0, "znode set /before z")
		says(t, d.run(0, "history").All(), "recover --revoke")

		d.server("stop", 1) // the inventory's first server is now the copy
		d.ports[0] = c.ports[0]
		d.write("", "")
		saysNot(t, d.try("status"), "GIVEN UP")
		r := d.run(0, "znode get /before")
		says(t, r.Stdout, "z")
		says(t, r.Stderr, "zk1 is not used, because its data are from a zkctl recover that was revoked")
	})
	t.Run("beside the original", func(t *testing.T) {
		d := installedDesk(t, 3, "")
		c := d.copyFirst(d.ports[0])
		c.env = append(c.env, "HOME="+d.home)
		says(t, c.run(1, "recover --yes").All(), "has this server twice")
		d.run(0, "start")
	})
}

func TestRevokeRefusesRecoveredHost(t *testing.T) {
	d := installedDesk(t, 3, "")
	d.recoverFirst("")
	d.write("", "")
	says(t, d.run(1, "recover --revoke --yes").All(), "nothing was changed", "Choose a history")
}
