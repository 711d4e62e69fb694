package install

import (
	"errors"
	"strconv"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

// The last of two servers begins a history of its own. The next run must complete the removal of the other one, wherever the
// first run has ended.
func TestShrinkToOneInterrupted(t *testing.T) {
	testutil.Repeating(t)
	need.Integration(t)
	for name, config := range map[string]string{"standalone": "", "only member": neverStandalone} {
		t.Run(name, func(t *testing.T) {
			sample.Omit(t)
			for changes, cut := 0, true; cut; changes++ {
				cut = false
				t.Run(strconv.Itoa(changes), func(t *testing.T) { cut = removeTwice(t, config, changes) })
			}
		})
	}
}

// removeTwice removes one of two servers, loses the connections after some changes, and removes it again. It reports whether
// the first run was cut off.
func removeTwice(t *testing.T, config string, changes int) (cut bool) {
	t.Helper()
	two := localInventory(t, t.TempDir(), 2, freePorts(t, 6), config)
	uninstallAtEnd(t, two)
	install(t, two, nil)
	one := without(two, "zk2")
	stays, written := serverOf(t, one, "zk1"), []string{"/before"}
	must(t, createZnode(t, stays, "/before"))

	connect, cutIn := cutAfter(1000, Connector{}.Connect)
	s := session(t, two, func(o *Options) { o.Connect, o.Owner.PID = connect, gonePID })
	c, err := s.PlanRemove(t.Context(), "zk2", one, Credentials{})
	must(t, err)
	cutIn(changes)
	_, err = c.Apply(t.Context())
	c.Close()
	s.Close()
	if cut = errors.Is(err, errCut); !cut {
		must(t, err)
	}
	if st := new(fourletter.Client).Status(t.Context(), spec.LocalEndpoint(stays)); st.Role == fourletter.ModeStandalone || !cut {
		must(t, createZnode(t, stays, "/alone"))
		written = append(written, "/alone")
	}

	c, err = session(t, two, nil).PlanRemove(t.Context(), "zk2", one, Credentials{})
	mustChange(t, c, err)
	for _, path := range written {
		mustHaveZnode(t, stays, path, "after the removal")
	}
	return cut
}
