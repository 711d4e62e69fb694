package ui

import (
	"cmp"
	"fmt"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/install"
)

// A step that takes longer than slowStep is shown with its time. Without a terminal, a line about it is printed then and
// every repeatStep.
const (
	slowStep   = 2 * time.Second
	repeatStep = 15 * time.Second
)

// A runningStep is work that has begun and not ended.
type runningStep struct {
	begin   install.Event
	waits   string // what it waits for; may be empty
	percent int    // of an upload; -1 if nothing is uploaded
	shown   time.Time
}

// progress describes how far the step is, and for how long it has run. It is "" for a step that has just begun.
func (s runningStep) progress(now time.Time) string {
	text := ""
	if s.waits != "" {
		text += ": " + s.waits
	}
	if s.percent >= 0 {
		text += fmt.Sprintf(": %d%%", s.percent)
	}
	took := now.Sub(s.begin.Time).Truncate(time.Second)
	switch {
	case took < slowStep:
		return text
	case s.begin.Deadline.IsZero():
		return fmt.Sprintf("%s (%s)", text, humanize.Duration(took))
	}
	return fmt.Sprintf("%s (%s of at most %s)", text, humanize.Duration(took), humanize.Duration(s.begin.Deadline.Sub(s.begin.Time).Round(time.Second)))
}

// runningSteps has the steps of each host that have not ended. A step can contain others; the last one is the innermost.
type runningSteps struct {
	hosts []string
	steps map[string][]*runningStep
}

// hostOf returns the name under which an event is shown.
func hostOf(e install.Event) string { return cmp.Or(e.Host, "ensemble") }

// report updates the steps.
func (r *runningSteps) report(e install.Event) {
	host := hostOf(e)
	switch list := r.steps[host]; {
	case e.Kind == install.Begin:
		if r.steps == nil {
			r.steps = make(map[string][]*runningStep)
		}
		r.hosts = lists.Add(r.hosts, host)
		r.steps[host] = append(list, &runningStep{begin: e, percent: -1, shown: e.Time})
	case len(list) == 0:
	case e.Kind == install.Done || e.Kind == install.Failed:
		r.steps[host] = list[:len(list)-1]
	case e.Kind == install.Waiting:
		list[len(list)-1].waits = e.What
	case e.Kind == install.Progress:
		list[len(list)-1].percent = int(e.Sent * 100 / max(e.Size, 1))
	}
}

// of returns the innermost step of a host, or nil.
func (r *runningSteps) of(host string) *runningStep {
	list := r.steps[host]
	if len(list) == 0 {
		return nil
	}
	return list[len(list)-1]
}

// due returns the steps about which a line is to be printed now.
func (r *runningSteps) due(now time.Time) []*runningStep {
	var out []*runningStep
	for _, host := range r.hosts {
		s := r.of(host)
		if s == nil {
			continue
		}
		pause := repeatStep
		if s.shown.Equal(s.begin.Time) {
			pause = slowStep
		}
		if now.Sub(s.shown) >= pause {
			s.shown = now
			out = append(out, s)
		}
	}
	return out
}
