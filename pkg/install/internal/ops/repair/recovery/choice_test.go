package recovery

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// survivorsOf returns servers zk1, zk2 and so on, each described by words. "3.7" is data in epoch 3 that end with
// transaction 7 of that epoch, and "4:3.7" are the same data after joining epoch 4.
func survivorsOf(described ...string) []Survivor {
	var all []Survivor
	var voters []int
	for i, words := range described {
		s := Survivor{Server: safety.Server{Name: fmt.Sprint("zk", i+1), ID: i + 1, Reached: true, Data: safety.None, History: 1}}
		for _, word := range strings.Fields(words) {
			var e, n int64
			switch word {
			case "lost":
				s.Reached, s.Data = false, safety.Unknown
			case "observer":
				s.Role = inventory.Observer
			case "follower", "standalone", "read-only":
				s.Serves, s.Mode = true, word
			case "damaged":
				s.Damage = "a checksum does not match"
			case "memory":
				s.InMemory = true
			case "foreign":
				s.History = 2
			case "recovered":
				s.Recovered = true
			case "chosen":
				s.Chosen = true
			case "empty":
			default:
				if _, err := fmt.Sscanf(word, "%d:%d.%d", &s.Epoch, &e, &n); err != nil {
					_, _ = fmt.Sscanf(word, "%d.%d", &e, &n)
					s.Epoch = e
				}
				s.Data, s.Zxid = safety.Held, e<<32|n
			}
		}
		if !s.observes() {
			voters = append(voters, s.ID)
		}
		all = append(all, s)
	}
	for i := range all {
		all[i].Members = voters
	}
	return all
}

func TestRecoveryChoice(t *testing.T) {
	for _, tc := range []struct{ name, servers, from, want string }{
		{"one of three", "lost, 1.5, lost", "", "zk2 []"},
		{"the longer log", "1.5, 1.9, lost, lost, lost", "", "zk2 []"},
		{"the later epoch before the longer log", "1.9, 2:1.5, lost, lost, lost", "", "zk2 []"},
		{"lost disks", "empty, empty, 1.5", "", "zk3 []"},
		{"a read-only server has no quorum", "1.5 read-only, lost, lost", "", "zk1 []"},
		{"damaged data are no part of a quorum", "1.9 damaged, 1.5, lost", "", "zk2 []"},
		{"nor is another history", "1.9 foreign, 2.5, lost", "zk2", "zk2 []"},
		{"the operator chooses a history", "7.9 foreign, 2.5, empty", "zk2", "zk2 []"},
		{"interrupted after the new history", "9.1 foreign chosen, 1.9, lost, lost, lost", "", "zk1 []"},
		{"the operator's choice", "1.5, 1.9, lost, lost, lost", "zk1", "zk1 []"},
		{"only an observer", "lost, lost, lost, 1.5 observer", "", "zk4 [zk4]"},
		{"an observer with more", "1.4, lost, lost, 1.5 observer", "", "zk4 [zk4]"},
		{"a single voter has no observers", "1.5 observer, 1.5, lost, lost", "", "zk2 [zk1]"},
		{"two voters keep theirs", "1.5 observer, 1.5, empty, lost", "", "zk2 []"},
		{"interrupted before the start", "9.1 foreign recovered, 1.9, lost, lost, lost", "", "zk1 []"},
		{"interrupted after the start", "9.1 standalone recovered, lost follower, lost follower", "", "zk1 [] serves"},

		{"a quorum serves", "1.5 follower, 1.5 follower, lost", "", "nothing to recover"},
		{"a quorum serves without a login", "1.5, lost follower, lost follower", "", "cannot log in to zk2 and zk3"},
		{"a quorum is stopped", "1.5, 1.4, lost", "", "zkctl start"},
		{"a part of a restore", "9.1 foreign, 1.5, 1.5", "", "restore, run that again; else zkctl start --only zk2 --only zk3,"},
		{"also with a choice", "1.5, 1.4, lost", "zk2", "zkctl start"},
		{"deleted files", "1.5, memory, lost", "", "--rescue"},
		{"two histories", "7.9 foreign, 2.5, empty", "", "zk1 has history 2 up to 0x700000009; zk2 has history 1"},
		{"also if one is damaged", "7.9 foreign, 2.5 damaged, empty", "", "--from"},
		{"no data", "empty, lost, lost", "", "zkctl restore"},
		{"only damaged data", "1.5 damaged, lost, lost", "", "zk1: a checksum"},
		{"a choice without data", "1.5, empty, lost", "zk2", "name one of these: zk1"},
	} {
		c, err := Choose(survivorsOf(strings.Split(tc.servers, ",")...), tc.from)
		got := fmt.Sprint(c.Source.Name, " ", c.Promote)
		if c.Serves {
			got += " serves"
		}
		if err != nil {
			got = err.Error() + problem.Remedy(err)
		}
		if refuses := !strings.Contains(tc.want, "["); refuses != (err != nil) || !strings.Contains(got, tc.want) || !refuses && got != tc.want {
			t.Errorf("%s: %s; want %s", tc.name, got, tc.want)
		}
	}
}

func TestRecoveryNotes(t *testing.T) {
	const split = "elect their own leader"
	for _, tc := range []struct{ servers, says, saysNot string }{
		{"1.5, lost, lost", split, "no data"},
		{"1.5, empty, lost", "zk2 has no data", split},
		{"1.5, 1.9 damaged, lost", "zk2 has a newer history", split},
		{"9.1 foreign chosen, 1.5, empty", "zk2 has data of another history than zk1", split},
		{"1.5, empty, empty", "writes after 0x100000005", "keeps"},
	} {
		all := survivorsOf(strings.Split(tc.servers, ",")...)
		c, err := Choose(all, "")
		if notes := strings.Join(Notes(all, c), "\n"); err != nil || !strings.Contains(notes, tc.says) || strings.Contains(notes, tc.saysNot) {
			t.Errorf("%s: %v\n%s", tc.servers, err, notes)
		}
	}
}

// Servers on reverted machines have data, but form no quorum.
func TestOutdatedServersAreNoQuorum(t *testing.T) {
	for outdated := range 4 {
		var all []Survivor
		for i, name := range []string{"a", "b", "c"} {
			all = append(all, Survivor{Outdated: i < outdated,
				Server: safety.Server{Name: name, ID: i + 1, Reached: true, Data: safety.Held, Zxid: int64(i), Members: []int{1, 2, 3}}})
		}
		if c, err := Choose(all, ""); (err == nil && c.Source.Name == "c") != (outdated >= 2) {
			t.Errorf("with %d outdated servers: source %q, %v", outdated, c.Source.Name, err)
		}
	}
}
