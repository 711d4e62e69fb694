package top

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/pkg/doctor"
)

// Without its end, this command would stop all servers.
func TestCommandIsWholeOrLeftOut(t *testing.T) {
	f := doctor.Finding{Commands: []string{"zkctl stop -i inventories/production.yaml --only zk3"}}
	for columns, want := range map[int]string{60: f.Commands[0], 59: "(zkctl doctor shows this command)"} {
		lines := new(model).findingText(f, columns)
		if got := lines[len(lines)-1].clip(columns).String(); !strings.HasSuffix(got, want) {
			t.Errorf("in %d columns: %s", columns, got)
		}
	}
}
