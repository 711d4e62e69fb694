package doctor

import (
	"slices"
	"testing"
)

func TestAdviceLeavesOutRefusedCommands(t *testing.T) {
	const (
		status, install = "zkctl status -i hosts.yaml", "zkctl install -i hosts.yaml"
		first, second   = "zkctl start -i hosts.yaml --only zk1", "zkctl start -i hosts.yaml --only zk2"
		move, login     = "zkctl leader move -i hosts.yaml", "ssh zk1"
	)
	all := []string{status, install, first, second, move, login}
	for name, c := range map[string]struct {
		gate Gate
		want []string
	}{
		"admitted":     {Gate{}, all},
		"refused":      {Gate{Refusal: "outdated"}, []string{status, login}},
		"outdated":     {Gate{Undone: []string{"revision 2"}}, []string{status, first, second, move, login}},
		"missing data": {Gate{Missing: map[string]string{"zk1": "gone"}}, []string{status, second, move, login}},
	} {
		got := Facts{Inventory: "-i hosts.yaml", Gate: c.gate}.admitted(Finding{Advice: "start it", Commands: all})
		if !slices.Equal(got.Commands, c.want) || (got.Advice == "start it") != (name == "admitted") {
			t.Errorf("%s: %s: %q, want %q", name, got.Advice, got.Commands, c.want)
		}
	}
}
