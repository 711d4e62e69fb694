package install

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/inventory"
)

// The directory of another ensemble's log is refused. If two ensembles share one already, its files are not deleted.
func TestLogsOfAnotherEnsemble(t *testing.T) {
	f := installedFakes(t, 1)
	second := func(logDir string) *inventory.Inventory {
		return parse(t, fmt.Sprintf("name: second\npaths: {baseDir: /srv/zk, logDir: %s}\n"+
			"hosts: [{name: zk1, address: 127.0.0.1, ssh: {address: host1}, ports: {client: 20, quorum: 21, election: 22}}]\n", logDir))
	}
	_, err := Open(t.Context(), Options{Inventory: second("/var/log/zkctl"), Connect: f.connect})
	if !errors.Is(err, ErrMismatch) || !strings.Contains(err.Error(), "has the log of server zk1 of ensemble test") {
		t.Errorf("got %v", err)
	}

	s := f.session(t, second("/srv/log"), nil)
	applyAll(t, s)
	for _, file := range f["zk1"].files {
		file.data = strings.ReplaceAll(file.data, "/srv/log", "/var/log/zkctl")
	}
	const log = "/var/log/zkctl/zookeeper.log"
	f["zk1"].files[log] = &fakeFile{}
	s = f.session(t, second("/var/log/zkctl"), nil)
	plan, err := s.PlanUninstall(t.Context(), true)
	must(t, err)
	if mustApply(t, s, plan); f["zk1"].files[log] == nil {
		t.Errorf("the log is gone after %q", lines(plan))
	}
}
