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
		rescue          = "zkctl restart --rescue -i hosts.yaml"
	)
	all := []string{status, install, first, second, move, login, rescue}
	for name, c := range map[string]struct {
		gate Gate
		want []string
	}{
		"admitted":      {Gate{}, all},
		"refused":       {Gate{Refusal: "outdated"}, nil},
		"outdated":      {Gate{Undone: []string{"revision 2"}}, []string{status, first, second, move, login, rescue}},
		"two histories": {Gate{OtherHistory: map[string]string{"zk1": "another"}}, []string{status, second, move, login, rescue}},
		"missing data":  {Gate{Missing: map[string]string{"zk1": "gone"}}, []string{status, second, move, login, rescue}},
	} {
		for _, command := range all {
			// The other command is only safe after the first one.
			commands := []string{command, "ssh zk1 mv version-2 version-2.alone"}
			got := Facts{Inventory: "-i hosts.yaml", Gate: c.gate}.admitted(Finding{Advice: "start it", Commands: commands})
			kept := slices.Contains(c.want, command)
			if kept != slices.Equal(got.Commands, commands) || kept != (got.Advice == "start it") || !kept && got.Commands != nil {
				t.Errorf("%s: %s: got %s: %q", name, command, got.Advice, got.Commands)
			}
		}
	}
}
