package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/zkctl/zkctl/test/hosts/halfdead"
	"github.com/zkctl/zkctl/test/testbed"
)

// The measurement of partial failures.
const (
	faultServers = 3
	faultLasts   = 20 * time.Second
	faultsAtOnce = 3 // they mostly wait
)

// shownFaults returns one fault of each kind. The part failover has the leader that is killed.
func shownFaults() []halfdead.Fault {
	shown := []string{"power", "frozen", "deaf", "flapping", "large-packets", "lossy", "leader-disk", "follower-disk", "descriptors"}
	return slices.DeleteFunc(halfdead.Faults(), func(f halfdead.Fault) bool { return !slices.Contains(shown, f.Name) })
}

// measureFaults measures what clients notice when one server fails partly.
func (s *suite) measureFaults(ctx context.Context) error {
	if err := testbed.Check(); err != nil {
		s.progress("faults are not measured: %v", err)
		return nil
	}
	faults := shownFaults()
	cells, errs := make([][2]string, len(faults)), make([]error, len(faults))
	for column, l := range s.launchers { // one kind at a time, because JVMs that start slow down the others
		var running sync.WaitGroup
		slots := make(chan struct{}, faultsAtOnce)
		for i, f := range faults {
			slots <- struct{}{}
			s.progress("%s: %s", l.name, f.Text)
			running.Go(func() {
				defer func() { <-slots }()
				if cells[i][column], errs[i] = faultCells(ctx, l.launch, f); errs[i] != nil {
					errs[i] = fmt.Errorf("%s, %s: %w", l.name, f.Text, errs[i])
				}
			})
		}
		running.Wait()
		if err := errors.Join(errs...); err != nil {
			return err
		}
	}
	text := "| fault | pause of writes, zkctl | sessions lost | pause of writes, Apache | sessions lost |\n|---|---|---|---|---|\n"
	for i, f := range faults {
		text += fmt.Sprintf("| %s | %s | %s |\n", f.Text, cells[i][0], cmp.Or(cells[i][1], none+" | "+none))
	}
	s.addSection("Partial failures", text+fmt.Sprintf(faultMethod, faultLasts.Seconds(), halfdead.WriteSize, halfdead.WriteEvery.Milliseconds(),
		halfdead.SessionTimeout.Seconds(), faultsAtOnce))
	return nil
}

const faultMethod = `
Each figure is from one run on three new servers with the timing of ` + "`zkctl init`" + `. Each server has a network namespace, and a file
system in memory for its data and log messages. A disk hangs by ` + "`fsfreeze`" + `. Faults of a link affect only the traffic between servers.
A fault is repaired after %.0f s unless its row says otherwise, so a longer pause ended only with the repair.

Each server has a client that writes %d bytes every %d ms. The pause is the longest time without a write for one such client
of a healthy server. Each server also has an idle client that holds a lock with a session of %.0f s, and may move. Its session is lost if it
expires, or if the client has no connection for that long. All clients use zkctl's Go library. %d ensembles ran at once.
`

// faultCells returns the pause and the lost sessions for a fault.
func faultCells(ctx context.Context, launch launcher, f halfdead.Fault) (string, error) {
	e, err := halfdead.Start(ctx, f.Options(halfdead.Options{Servers: faultServers, Launch: launch}))
	if err != nil {
		return "", err
	}
	r, err := e.Inflict(ctx, f, faultLasts, nil)
	return fmt.Sprintf("%.1f s | %d of %d", r.Pause.Seconds(), len(r.Lost), faultServers), errors.Join(err, e.Close())
}
