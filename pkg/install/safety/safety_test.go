package safety_test

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// server returns a server with the given id. Each word sets one of its properties.
func server(id int, words string) safety.Server {
	s := safety.Server{Name: "zk" + string(rune('0'+id)), ID: id, Role: inventory.Participant, Reached: true, Data: safety.None}
	for _, word := range strings.Fields(words) {
		key, value, _ := strings.Cut(word, "=")
		switch key {
		case "away":
			s.Reached, s.Data = false, safety.Unknown
		case "held", "fresh":
			s.Data, s.Started = safety.Data(key), true
		case "started":
			s.Started = true
		case "founding":
			s.Founding = true
		case "runs":
			s.Runs = true
		case "leader", "follower", "standalone":
			s.Runs, s.Serves, s.Mode = s.Reached, true, key
		case "wrote":
			s.Zxid = 1<<32 + 5
		case "memory":
			s.Runs, s.InMemory, s.Zxid = true, true, 1<<32+5
		case "alone":
			s.Alone = true
		case "restored":
			s.Data, s.Alone, s.Restored = safety.Held, true, value
		case "history":
			s.History = uint64(value[0] - '0')
		case "observer":
			s.Role = inventory.Observer
		case "knows":
			for _, c := range value {
				s.Members = append(s.Members, int(c-'0'))
			}
		default:
			panic("no such word: " + word)
		}
	}
	return s
}

func TestCheck(t *testing.T) {
	for _, tc := range []struct {
		name    string
		servers string // separated by semicolons
		kind    safety.Kind
		chosen  string // ids; empty means all
		want    string // part of the reason or of the advice; empty if the step is safe
	}{
		{"three empty hosts", "; ;", safety.Found, "", ""},
		{"one host cannot be checked", ";away;", safety.Found, "", "zk2 could not be checked"},
		{"one has data", ";held;", safety.Found, "", "zk2 has data"},
		{"one serves, and its host cannot be checked", ";away leader;", safety.Found, "", "zk2 already serves"},
		{"a first installation ended between the starts", "fresh runs;founding started;founding", safety.Found, "", ""},
		{"one of them already serves", "fresh standalone;founding;founding", safety.Found, "", "zk1 already serves"},
		{"the data of all is gone", "started;started;started", safety.Found, "", "their data is gone"},
		{"the data of one is gone", "started;;", safety.Found, "", "zk1 was started before"},

		{"founders start", "founding;founding;founding", safety.Start, "", ""},
		{"all have data", "held;held;held", safety.Start, "", ""},
		{"one with data starts alone", "held;held;held", safety.Start, "1", ""},
		{"an empty one joins those that serve", "held leader;held follower;started", safety.Start, "3", ""},
		{"it joins servers that serve on hosts that cannot be checked", "away leader;away;started", safety.Start, "3", ""},
		{"it starts with the others", "held;started;held", safety.Start, "", ""},
		{"case 2: the one with the writes is down", "held;started;held runs", safety.Start, "2", "start zk1 first"},
		{"the same, and its host is away", "away;started;held runs", safety.Start, "2", "make zk1 reachable first"},
		{"no server is known to have data", "away;started;started", safety.Start, "23", "no running server has data"},
		{"all were started before and are empty", "started;started;started", safety.Start, "", "--start-empty"},
		{"empty servers join one that was standalone", "held alone standalone knows=1;;", safety.Start, "23", ""},
		{"the same while it is down", "held alone;;", safety.Start, "", ""},
		{"one of them is left out", "held alone;;", safety.Start, "12", "run the command without --only"},
		{"an interrupted extension continues", "held alone runs knows=123;runs started;started", safety.Start, "3", ""},
		{"two of three lost their disks", "held;started;started", safety.Start, "", "force-new-ensemble"},
		{"one of two lost its disk", "held;started", safety.Start, "", "a leader needs 2"},
		{"servers with data of an old ensemble join one that was standalone", "held alone standalone knows=1;held;held", safety.Start, "23", "zk2 and zk3 have data of another history than zk1"},
		{"the same while it is down", "held;held alone;held", safety.Start, "", "zk1 and zk3 have data of another history than zk2"},
		{"data of another ensemble", "held leader history=5;held history=5;held history=6", safety.Start, "23", "zk3 has data of another history than zk1"},
		{"data without a number", "held leader history=5;held;held history=5", safety.Start, "23", ""},
		{"one snapshot restored on all", "restored=a;restored=a;restored=a", safety.Start, "", ""},
		{"one snapshot restored on a majority", "restored=a;restored=a;", safety.Start, "", ""},
		{"the same, and the third stays down", "restored=a;restored=a;", safety.Start, "12", ""},
		{"the same, one after another", "restored=a runs;restored=a;", safety.Start, "2", ""},
		{"one snapshot restored on less than a majority", "restored=a;restored=a;;;", safety.Start, "", "they are only 2 of 5 voters"},
		{"observers do not count", "restored=a;restored=a observer;restored=a observer;;", safety.Start, "", "only 1 of 3 voters"},
		{"different snapshots", "restored=a;restored=b;", safety.Start, "", "zk2 has data of another history than zk1"},
		{"a different snapshot beside a majority", "restored=a;restored=a;restored=b", safety.Start, "", "zk3 has data of another history than zk1"},
		{"the third may have later writes", "restored=a;restored=a;away", safety.Start, "12", "zk3 could not be checked"},
		{"the third has other data", "restored=a;restored=a;held", safety.Start, "12", "zk3 has other data"},
		{"the third serves data that is only in memory", "restored=a;restored=a;standalone", safety.Start, "12", "zk3 serves and may have later writes"},
		{"one of them may already get writes", "restored=a standalone knows=1;restored=a;restored=a", safety.Start, "23", "zk1 serves and may have later writes"},
		{"an empty observer starts while there is a leader", "held leader;held;held follower;observer", safety.Start, "4", ""},
		{"an empty observer starts while no other server runs", "held;held;held;observer", safety.Start, "4", "start zk1, zk2 and zk3 first"},

		{"stop one", "held leader;held follower;held follower", safety.Stop, "1", ""},
		{"stop all", "held leader;held follower;held follower", safety.Stop, "", ""},
		{"the data is only in memory", "standalone wrote started", safety.Restart, "", "only in memory"},
		{"the others have the data", "leader wrote started;held follower;held follower", safety.Restart, "1", ""},
		{"the others stop as well", "leader wrote started;held follower;held follower", safety.Stop, "", "only in memory"},
		{"an observer that keeps nothing on disk", "held leader;held follower;held follower;observer wrote follower", safety.Stop, "", ""},
		{"an ensemble that has never had a write", "leader;follower;follower", safety.Stop, "", ""},
		{"the files of all are gone", "memory;memory;memory", safety.Stop, "1", "zkctl restart --rescue"},
		{"the logs of two are gone", "held memory;held memory;held runs", safety.Stop, "1", "only in memory"},
		{"the files of one are gone, and it stops", "held memory;held leader;held follower", safety.Stop, "1", ""},
		{"it would start with incomplete files", "held memory;held leader;held follower", safety.Restart, "1", "zkctl restart --rescue"},
		{"it would start empty", "memory;held leader;held follower", safety.Restart, "1", ""},
		{"an observer has the last copy", "started;started;started;observer memory", safety.Stop, "4", "only in memory"},
		{"no new ensemble beside data in memory", "memory;;", safety.Found, "", "zk1 has data"},
		{"a rescue starts them", "memory;memory;memory", safety.Start, "", ""},
		{"an empty one waits for the rescue", "held memory;held memory;started", safety.Start, "3", "zkctl restart --rescue"},
		{"incomplete files are no copy", "held runs knows=123;held memory;held memory", safety.Delete, "1", "no other server is known to have data"},
		{"move the data of one", "held leader;held follower;held follower", safety.Move, "1", ""},
		{"remove a server without data", "held leader;started runs;held follower", safety.Uninstall, "2", ""},

		{"case 1: from one to three", "held alone standalone knows=1;;", safety.Members, "", ""},
		{"from one to three, one at a time", "held alone standalone knows=1;;", safety.Members, "1", "would wait for zk2 and zk3"},
		{"from one to three, when the others run", "held alone standalone knows=1;runs;runs", safety.Members, "1", ""},
		{"from three to five", "held leader knows=123;held follower knows=123;held follower knows=123;;", safety.Members, "", ""},
		{"from three to two", "held leader knows=123;held follower knows=123", safety.Members, "", ""},
		{"from three to one", "held leader knows=123", safety.Members, "", "server 2 and server 3 would leave it at once"},
		{"from five to three", "held leader knows=12345;held follower knows=12345;held follower knows=12345", safety.Members, "", ""},
		{"from five to two", "held leader knows=12345;held follower knows=12345", safety.Members, "", "keep all but 2 of them"},
		{"two replaced at once", "held leader knows=189;;", safety.Members, "", "keep all but 1 of them"},
		{"one replaced", "held leader knows=129;held follower knows=129;", safety.Members, "", ""},
		{"one replaced while another lost its data", "held runs knows=129;started;", safety.Members, "", "zk2 has no data"},
		{"one replaced while another is away", "held leader knows=129;away;", safety.Members, "", ""},
		{"voters become observers", "held leader knows=123;held observer follower knows=123;held observer follower knows=123", safety.Members, "", "server 2 and server 3"},
		{"one of two unlisted servers leads", "held follower knows=123;held follower knows=12389;held follower knows=12389", safety.Members, "",
			"server 8 and server 9 are not in the inventory, and one of them seems to lead"},
		{"the leader is not in the inventory", "held follower knows=129;held follower knows=129", safety.Members, "", "server 9, which is not in the inventory, seems to lead"},

		{"a joiner follows", "held leader;held follower", safety.Join, "2", ""},
		{"a joiner does not run", "held leader;held", safety.Join, "2", "does not serve"},

		{"delete everything", "held leader knows=123;held follower;held", safety.Delete, "", ""},
		{"delete one of three", "held leader knows=123;held follower;held follower", safety.Delete, "3", ""},
		{"delete two of three", "held leader knows=123;held follower;held follower", safety.Delete, "23", "no other server has"},
		{"delete one while another is away", "held knows=123;away;held", safety.Delete, "3", "only zk1 of the 3 voters"},
		{"delete one while another is empty", "held knows=123;started;held", safety.Delete, "3", "only zk1 of the 3 voters"},
		{"delete an empty one", "held knows=123;started;away", safety.Delete, "2", ""},
		{"delete one that left the ensemble", "held leader knows=12;held follower knows=12;held runs", safety.Delete, "3", ""},

		{"an unknown step", "held", "dance", "", "no step"},
	} {
		t.Run(string(tc.kind)+"/"+tc.name, func(t *testing.T) {
			var servers []safety.Server
			step := safety.Step{Kind: tc.kind}
			for i, words := range strings.Split(tc.servers, ";") {
				s := server(i+1, words)
				servers = append(servers, s)
				if tc.chosen == "" || strings.Contains(tc.chosen, s.Name[2:]) {
					step.Servers = append(step.Servers, s.Name)
				}
			}
			got := safety.Check(servers, step)
			switch {
			case tc.want == "" && !got.Safe():
				t.Errorf("refused: %s; do: %s", got.Why, got.Do)
			case tc.want != "" && (got.Safe() || !strings.Contains(got.Why+"; "+got.Do, tc.want)):
				t.Errorf("got %q, to do %q; want %q", got.Why, got.Do, tc.want)
			}
		})
	}
}

// A host that cannot be checked counts as neither empty nor full. A step that is allowed with such a host must also be
// allowed if the host has data, and if it has none.
func TestAwayIsNeitherEmptyNorFull(t *testing.T) {
	states := []string{"", "started", "held", "held runs", "restored=a", "restored=a runs", "away"}
	for _, kind := range []safety.Kind{safety.Found, safety.Start, safety.Delete, safety.Members, safety.Stop} {
		for _, one := range states {
			for _, two := range states {
				for _, chosen := range [][]string{{"zk1"}, {"zk1", "zk2"}} {
					if strings.Contains(one, "away") || len(chosen) == 2 && two == "away" {
						continue // no step is planned for an unreachable host
					}
					allowed := func(third string) bool {
						return safety.Check([]safety.Server{server(1, one+" knows=123"), server(2, two), server(3, third)}, safety.Step{Kind: kind, Servers: chosen}).Safe()
					}
					if allowed("away") && !(allowed("held") && allowed("started")) {
						t.Errorf("%s of %s with zk1 %q, zk2 %q: allowed while zk3 is away, and not for all that it may have", kind, chosen, one, two)
					}
				}
			}
		}
	}
}
