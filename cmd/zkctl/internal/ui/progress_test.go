package ui

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/golden"
	"github.com/zkctl/zkctl/pkg/install"
)

// TestSlowStepsAreShown replays events and ticks without a terminal, and on one.
func TestSlowStepsAreShown(t *testing.T) {
	began := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	at := func(seconds float64) time.Time { return began.Add(time.Duration(seconds * float64(time.Second))) }
	upload := "install /usr/local/bin/zkctl"
	events := []install.Event{ // an event without a kind is a tick
		{Time: at(0), Phase: install.PhaseConnect, Host: "zk1", Kind: install.Begin, What: "connect"},
		{Time: at(0), Phase: install.PhaseConnect, Host: "zk2", Kind: install.Begin, What: "connect"},
		{Time: at(1), Phase: install.PhaseConnect, Host: "zk1", Kind: install.Done, What: "connected"},
		{Time: at(1)}, {Time: at(2.5)}, {Time: at(3.5)},
		{Time: at(10), Phase: install.PhaseConnect, Host: "zk2", Kind: install.Failed, What: "connect", Error: "timed out"},
		{Time: at(11), Phase: install.PhasePlan, Kind: install.Begin, What: "read the hosts"},
		{Time: at(11.5), Phase: install.PhasePlan, Kind: install.Done},
		{Time: at(12), Phase: install.PhaseApply, Host: "zk1", Kind: install.Begin, What: upload},
		{Time: at(13), Phase: install.PhaseApply, Host: "zk1", Kind: install.Progress, What: "upload zkctl", Sent: 1, Size: 4},
		{Time: at(14)}, {Time: at(20)},
		{Time: at(21), Phase: install.PhaseApply, Host: "zk1", Kind: install.Progress, What: "upload zkctl", Sent: 3, Size: 4},
		{Time: at(29)},
		{Time: at(30), Phase: install.PhaseApply, Host: "zk1", Kind: install.Done, What: upload},
		{Time: at(30), Phase: install.PhaseVerify, Kind: install.Begin, What: "wait until every server serves", Deadline: at(150)},
		{Time: at(31), Phase: install.PhaseVerify, Kind: install.Waiting, What: "zk2 does not answer"},
		{Time: at(33)},
		{Time: at(35), Phase: install.PhaseVerify, Kind: install.Done, What: "every server serves"},
		{Time: at(60)},
	}
	replay := func(live bool) string {
		var out bytes.Buffer
		c := &Console{out: &out}
		if live {
			c.live = &liveLines{out: &out, screen: Screen{Width: 60}, steps: &c.steps, state: make(map[string]liveLine)}
		}
		for _, e := range events {
			if e.Kind == "" {
				c.showSlow(e.Time)
			} else {
				c.Report(e)
			}
		}
		return strings.ReplaceAll(out.String(), "\x1b", "^[")
	}
	golden.Check(t, "progress-plain.txt", []byte(replay(false)))
	golden.Check(t, "progress-live.txt", []byte(replay(true)))
}
