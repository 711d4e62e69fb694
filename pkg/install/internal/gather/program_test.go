package gather

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/pkg/program"
)

func TestGoBack(t *testing.T) {
	infos := map[string]program.Info{"1": {Version: "v1.0.0"}, "2": {Version: "v2.0.0"}, "3": {Version: "v3.0.0"}, "dev": {Version: "dev"}, "dev2": {Version: "dev"}}
	for _, c := range []struct {
		name  string
		hosts string // installed/previous
		want  string
	}{
		{"after an upgrade", "2/1 2/1 2/1", "1"},
		{"after a rollback", "1/ 1/ 1/", ""},
		{"after an interrupted upgrade", "3/2 2/1 2/1", "2"},
		{"after an upgrade that was put back", "2/2 2/1 2/1", "2"},
		{"after an interrupted first upgrade", "2/1 1/ 1/", "1"},
		{"after an interrupted rollback", "1/ 2/1 2/1", "1"},
		{"after a downgrade", "1/2 1/2", ""},
		{"interrupted between the same two versions", "1/2 2/1", "1"},
		{"the same with unknown versions", "dev/dev2 dev2/dev", "error"},
		{"a host that is new", "2/1 2/1 2/", "error"},
		{"different earlier versions", "3/2 3/1", "error"},
	} {
		var programs []HostProgram
		for i, h := range strings.Fields(c.hosts) {
			has, kept, _ := strings.Cut(h, "/")
			p := HostProgram{Host: fmt.Sprintf("zk%d", i+1), Installed: infos[has], sum: has, previous: kept}
			if kept != "" {
				p.Previous = new(infos[kept])
			}
			programs = append(programs, p)
		}
		got, err := GoBack(programs)
		if err != nil {
			got = "error"
		}
		if got != c.want {
			t.Errorf("%s (%s): back to %q (%v), want %q", c.name, c.hosts, got, err, c.want)
		}
	}
}
