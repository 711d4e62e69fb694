package safety_test

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/pkg/install/safety"
)

func TestCheckRestore(t *testing.T) {
	for _, tc := range []struct {
		name, servers, want string // servers as in TestCheck
	}{
		{"a running ensemble", "held leader;held follower;held follower", ""},
		{"a new one", "fresh leader;fresh follower;fresh follower", ""},
		{"a stopped one, partly restored", "held history=1;held history=2;held history=2", ""},
		{"emptied disks", ";;", ""},
		{"one host is away", "held leader;held follower;away", ""},
		{"one is away and serves", "held leader;held follower;away follower", ""},
		{"two are away", "held leader;away follower;away", "zk2 and zk3 would keep the present data"},
		{"an observer does not count", "held leader;away;away observer", "zk2 would keep the present data"},
		{"data only in memory", "leader wrote;leader wrote;", "the data is only in memory"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var all []safety.Server
			var names []string
			for i, words := range strings.Split(tc.servers, ";") {
				s := server(i+1, words)
				all, names = append(all, s), append(names, s.Name)
			}
			got := safety.Check(all, safety.Step{Kind: safety.Restore, Servers: names})
			if tc.want == "" && !got.Safe() || tc.want != "" && !strings.Contains(got.Why, tc.want) {
				t.Errorf("%+v, want %q", got, tc.want)
			}
		})
	}
}

// After an interrupted restore, the server that has the backup is the odd one.
func TestStartAfterPartOfRestore(t *testing.T) {
	all := []safety.Server{server(1, "held history=7"), server(2, "held history=5"), server(3, "held history=5")}
	got := safety.Check(all, safety.Step{Kind: safety.Start, Servers: []string{"zk1", "zk2", "zk3"}})
	if !strings.HasPrefix(got.Why, "zk1 has data of another history than zk2") || !strings.HasPrefix(got.Do, "after an interrupted zkctl restore, run that again") {
		t.Errorf("%+v", got)
	}
}
