package operations

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/sample"
)

// failConfigOnce makes the next write of zoo.cfg fail on a host.
const failConfigOnce = `cat >/usr/local/bin/mv <<'END' && chmod 755 /usr/local/bin/mv
#!/bin/sh
case "$*" in */zoo.cfg) rm "$0"; exit 1; esac
exec /bin/mv "$@"
END`

// TestUnlistedLeader makes the state that a leader's crash can leave during a shrink, and follows the advice of install.
func TestUnlistedLeader(t *testing.T) {
	sample.Long(t)
	t.Parallel()
	s := &scene{operation: operation{from: members{voters: []int{1, 2, 3, 4, 5}}, to: to(members{voters: []int{1, 2, 5}})}}
	s.Fixture = installed(t, 5, s.from)
	s.Healthy(t, inventory)
	s.SetUp().Expect(t, 0, line("leader move h5 --yes"))
	s.write(t, s.to(s))
	harness.Exec(t, s.Named(t, "h5"), failConfigOnce)
	s.Expect(t, 1, line("install --yes"), "restart server h2", "h5: its former files were put back")
	s.write(t, s.from)
	s.SetUp().Expect(t, 0, line("leader move h4 --yes"))
	s.write(t, s.to(s))
	s.removeUnlisted(t, s.Expect(t, 1, line("install --yes"), "seems to lead the ensemble").All())
	if n := len(s.Healthy(t, inventory).Servers); n != 3 {
		t.Errorf("the ensemble has %d servers, want 3", n)
	}
}

// removeUnlisted follows the advice of a refusal: a fault has made a server the leader that is no longer in the inventory.
func (s *scene) removeUnlisted(t *testing.T, refusal string) (last fixture.Result) {
	t.Helper()
	leaving := lists.Filter(s.from.voters, func(id int) bool { return !slices.Contains(s.to(s).voters, id) })
	s.write(t, s.from)
	leader := s.Status(t, inventory).Leader
	_, reason, _ := strings.Cut(refusal, "refused because")
	if !slices.ContainsFunc(leaving, func(id int) bool {
		return s.Servers[id-1].Name == leader && strings.Contains(reason, fmt.Sprint("server ", id))
	}) {
		t.Fatalf("%s leads, but install was refused because%s", leader, reason)
	}
	for _, id := range leaving {
		last = s.Expect(t, 0, line("remove "+s.Servers[id-1].Name+" --yes"))
		s.elects++
	}
	return last
}
