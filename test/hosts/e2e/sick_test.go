package e2e

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/testbed"
)

// TestSickHosts covers hosts that answer, but cannot write to their disks.
func TestSickHosts(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		flavour testbed.Flavour
		says    string
		infect  func(*testbed.Host) error
	}{
		{"full", testbed.Systemd, "No space left on device", func(h *testbed.Host) error { return h.FillDisk(t.Context(), "/var") }},
		{"read-only", testbed.Plain, "Read-only file system", func(h *testbed.Host) error { return h.MakeReadOnly(t.Context(), "/etc", "/var") }},
		{"hung", testbed.Systemd, "has not answered", (*testbed.Host).FreezeDisk},
		{"hung without systemd", testbed.Plain, "has not answered", (*testbed.Host).FreezeDisk},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := boot(t, c.flavour, 5)
			h := w.Servers
			inv := w.install(t, inventorySpec{hosts: h[:4]})
			k := w.keep(t, h[:4])
			t.Cleanup(func() { harness.Each(t, w.Servers, (*testbed.Host).ThawDisk) })
			// A process that waits for its disk cannot end. It must do so once the disk answers.
			stopped := func(sick *testbed.Host) {
				t.Helper()
				must(t, sick.ThawDisk())
				awaitIn(t, sick, "! pgrep -af 'start-[f]oreground'")
			}

			must(t, c.infect(h[3]))
			says(t, w.Exits(t, 1, "replace", "h4", "-i", inv, "--yes").All(), c.says, "--address")
			says(t, w.OK(t, "remove", "h4", "-i", inv, "--yes").All(), c.says, "h4 stays installed")
			stopped(h[3])
			w.verify(t, k, inv, h[:3]...)

			must(t, c.infect(h[0]))
			says(t, w.OK(t, "replace", "h1", "--address", h[4].Addr.String(), "-i", inv, "--yes").All(), c.says, "h1 stays installed")
			stopped(h[0])
			w.verify(t, k, inv, h[4], h[1], h[2])

			must(t, c.infect(h[1]))
			if r := w.Zkctl(t, "stop", "--only", "h2", "-i", inv, "--yes"); r.Code != 0 && !strings.HasPrefix(c.name, "hung") {
				t.Errorf("zkctl stop has exit status %d:\n%s", r.Code, r.All())
			}
			stopped(h[1])
			w.Verify(t, k, h[2])
		})
	}
}
