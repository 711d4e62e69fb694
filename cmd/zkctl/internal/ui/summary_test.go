package ui

import (
	"errors"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/golden"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/install"
)

// TestSummary replays a run with two failures. Its error has the reason of one of them.
func TestSummary(t *testing.T) {
	apply := func(host string, kind install.Kind, what string) install.Event {
		return install.Event{Phase: install.PhaseApply, Host: host, Kind: kind, What: what}
	}
	full := apply("zk2", install.Failed, "write myid")
	full.Error = "no space left on device"
	events := []install.Event{
		{Phase: install.PhaseConnect, Host: "zk3", Kind: install.Failed, What: "connect", Error: "timed out"},
		{Phase: install.PhasePlan, Kind: install.Begin, What: "read the hosts"},
		apply("zk1", install.Done, "write zoo.cfg"), apply("zk2", install.Done, "write zoo.cfg"), apply("zk1", install.Done, "write myid"), full,
		{Phase: install.PhaseStart, Host: "zk1", Kind: install.Done, What: "start server zk1"},
		{Phase: install.PhaseApply, Host: "zk1", Kind: install.Done, What: "stop server zk1", Risk: install.RiskDisruption},
		apply("zk1", install.Done, "remove initialize"),
	}
	for name, verbose := range map[string]bool{"summary.txt": false, "summary-verbose.txt": true} {
		var out strings.Builder
		c := &Console{out: &out}
		c.Summarize(verbose)
		for _, e := range events {
			c.Report(e)
		}
		c.Explain(errors.New("id: no space left on device"))
		testutil.Must(t, c.Close())
		golden.Check(t, name, []byte(out.String()))
	}
}
