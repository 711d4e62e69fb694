package doctor

import (
	"slices"
	"strings"
	"testing"
)

// The advice for adopted servers has only commands that work with them.
func TestAdviceForAdoptedServers(t *testing.T) {
	for name, tc := range map[string]struct {
		cause func(*Facts)
		code  Code
		want  string
	}{
		"stopped":       {func(f *Facts) { stopped(f) }, ServerStopped, "zkctl start -i hosts.yaml --only zk3"},
		"active unit":   {func(f *Facts) { stopped(f).Host.Unit.State = "active" }, ServerFailed, "zkctl start -i hosts.yaml --only zk3"},
		"no zoo.cfg":    {func(f *Facts) { stopped(f).Host.Config.Exists = false }, ConfigInvalid, "ssh -t zk3 sudo vi /etc/zkctl/zoo.cfg"},
		"failed purge":  {func(f *Facts) { f.Servers[0].Host.Purge = Purge{Unit: "p-purge", Failed: true} }, PurgeFails, "ssh zk1 sudo systemctl start p-purge"},
		"no purge":      {func(f *Facts) { f.Servers[0].Host.Purge = Purge{Snapshots: 50} }, NoPurge, "zkctl purge -i hosts.yaml"},
		"half migrated": {func(f *Facts) { f.Servers[0].Adopted, f.Servers[0].Status.Version = false, "3.9.3-zkctl-v1" }, MixedVersions, "zkctl migrate -i hosts.yaml"},
	} {
		f := healthy()
		for i := range f.Servers {
			s := &f.Servers[i]
			s.Adopted, s.Host.Apache, s.Status.Version = true, true, "3.8.0"
		}
		tc.cause(&f)
		found := Diagnose(f)
		if len(found) != 1 || found[0].Code != tc.code || !slices.Contains(found[0].Commands, tc.want) || strings.Contains(found[0].Advice, "install writes") {
			t.Errorf("%s: want %s with %q, got %+v", name, tc.code, tc.want, found)
		}
	}
}
