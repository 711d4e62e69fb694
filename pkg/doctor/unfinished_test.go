package doctor

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// halfway returns an ensemble in which zk3 is stopped, and the others differ in their member lists and versions.
func halfway() Facts {
	f := healthy()
	stopped(&f).Status = fourletter.Unasked("zk3:2181", syscall.ECONNREFUSED)
	f.Servers[0].Members = strings.Replace(members, "server.3=c:2888:3888:participant\n", "", 1)
	f.Servers[0].Status.Version = "3.9.3-zkctl-v2, built on x"
	return f
}

func TestUnfinishedCommandComesFirst(t *testing.T) {
	const all, history = "install start upgrade", "zkctl history -i hosts.yaml -n 5"
	for command, want := range map[string]struct {
		first, never string // never has operations that no other finding advises
		same         bool
	}{
		"remove zk3 -i /home/ann/a.yaml --yes":        {first: "zkctl remove zk3 -i hosts.yaml", never: all},
		"remove zk3":                                  {first: "zkctl install -i hosts.yaml", same: true},
		"replace -y --inventory=a.yaml zk3":           {first: "zkctl replace zk3 -i hosts.yaml", never: all, same: true},
		"replace zk3 --address d -o json":             {first: "zkctl replace zk3 -i hosts.yaml --address d", never: all},
		"rename zk3 zk9":                              {first: "zkctl rename zk3 zk9 -i hosts.yaml", never: all},
		"restore 'my backup' --break-lock":            {first: "zkctl restore 'my backup' -i hosts.yaml", never: all, same: true},
		"recover --from zk1":                          {first: "zkctl recover -i hosts.yaml --from zk1", never: all},
		"migrate --back":                              {first: "zkctl migrate -i hosts.yaml --back", never: all, same: true},
		"upgrade --binary ./new":                      {first: "zkctl upgrade -i hosts.yaml --binary ./new", never: "install upgrade", same: true},
		"rollback":                                    {first: "zkctl rollback -i hosts.yaml", never: "install upgrade", same: true},
		`restart --start-over --run 'echo '\''a; -y'`: {first: `zkctl restart -i hosts.yaml --run 'echo '\''a; -y'`, same: true},
		"install --only zk3":                          {first: "zkctl install -i hosts.yaml --only zk3", same: true},
		"install":                                     {first: "zkctl inventory pull zk1", never: "install"},
		"tls enable":                                  {first: "zkctl tls enable -i hosts.yaml", never: "install"},
		"restart; reboot":                             {first: history},
	} {
		f := halfway()
		f.Gate = Gate{Unfinished: "that", UnfinishedCommand: "zkctl " + command, SameInventory: want.same, Pull: "zkctl inventory pull zk1"}
		found := Diagnose(f)
		if x := found[0]; x.Code != RunUnfinished || !slices.Equal(x.Commands, []string{want.first}) || x.Severity != found[1].Severity {
			t.Errorf("%s: the first finding is %+v", command, x)
		}
		for _, x := range found[1:] {
			if slices.ContainsFunc(x.Commands, func(c string) bool { return slices.Contains(strings.Fields(want.never), operationOf(c)) }) {
				t.Errorf("%s: %s advises %q", command, x.Code, x.Commands)
			}
		}
	}
}

func TestInterruptionWithoutHosts(t *testing.T) {
	f := halfway()
	for i := range f.Servers {
		f.Servers[i].Host = nil
	}
	if got := Assess(f).Remedies; len(got) < 2 || !strings.Contains(got[0], "was interrupted, repeat it first") {
		t.Errorf("the remedies are %q", got)
	}
}
