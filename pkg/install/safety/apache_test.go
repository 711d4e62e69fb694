package safety

import (
	"strings"
	"testing"
)

func TestEmptyApacheServersVote(t *testing.T) {
	for _, c := range []struct {
		name           string
		apache, serves bool
		start          []string
		refused        bool
	}{
		{"it and a server that may lag would be a quorum", true, false, []string{"b"}, true},
		{"zkctl's server would not vote", false, false, []string{"b"}, false},
		{"the servers with data are a quorum", true, false, []string{"a", "b"}, false},
		{"it follows a leader", true, true, []string{"b"}, false},
	} {
		servers := []Server{
			{Name: "a", ID: 1, Reached: true, Data: Held, Runs: c.serves, Serves: c.serves},
			{Name: "b", ID: 2, Reached: true, Data: Held},
			{Name: "c", ID: 3, Reached: true, Data: None, Runs: true, VotesEmpty: c.apache},
		}
		if a := Check(servers, Step{Kind: Start, Servers: c.start}); a.Safe() == c.refused || c.refused && !strings.Contains(a.Why, "c has no data") {
			t.Errorf("%s: %+v", c.name, a)
		}
	}
}
