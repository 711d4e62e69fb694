package doctor

import (
	"slices"
	"testing"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

func TestServersThatWaitForReconfig(t *testing.T) {
	f := healthy()
	for _, s := range f.Servers {
		s.Host.Config.Reconfigures, s.Host.Config.DynamicFile, s.Host.MyID.Listed = true, "/etc/zkctl/zoo.cfg.dynamic.1", []int{1, 2}
	}
	f.Servers[0].Host.Config.Observes, f.Servers[2].Host.MyID.Want = true, 0
	got := Diagnose(f)
	if len(got) != 1 || got[0].What != "the member list differs from the inventory: zk1 is an observer in it, zk3 is not in it" ||
		!slices.Equal(got[0].Commands, []string{"zkctl reconfig -i hosts.yaml"}) {
		t.Errorf("%+v", got)
	}

	f.Servers[0].Host.Config.Observes, f.Servers[2].Host.MyID.Text = false, "9"
	got = Diagnose(f)
	if len(got) != 1 || got[0].Code != MyIDMissing || !slices.Contains(got[0].Commands, f.Servers[2].on("grep ^server /etc/zkctl/zoo.cfg.dynamic.1")) {
		t.Errorf("with a wrong myid: %+v", got)
	}
}

func TestNotesNameAHiddenMemberList(t *testing.T) {
	f := healthy()
	f.Servers[1].Members, f.Servers[1].MembersErr = "", fourletter.ErrNotWhitelisted
	if got := f.Notes(); !slices.Equal(got, []string{"the id and member list of zk2 were not checked: " + fourletter.ErrNotWhitelisted.Error()}) {
		t.Error(got)
	}
}
