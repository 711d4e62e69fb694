package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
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
	type kind struct {
		name  string
		cells func(context.Context, halfdead.Fault) (string, error)
	}
	var kinds []kind
	head := "| fault |"
	method := fmt.Sprintf(faultMethod, faultsAtOnce, faultLasts.Seconds(), halfdead.WriteSize, halfdead.WriteEvery.Milliseconds(), halfdead.SessionTimeout.Seconds())
	for _, l := range s.launchers {
		kinds = append(kinds, kind{l.name, l.launch.faultCells})
		head += " pause of writes, " + l.name + " | sessions lost |"
	}
	if s.o.etcd != "" {
		kinds = append(kinds, kind{"etcd", etcdBinary(s.o.etcd).faultCells})
		head += " pause of writes, etcd |"
		method += fmt.Sprintf(etcdFaultMethod, s.figures.Origin.Etcd, etcdResend.Milliseconds())
	}
	faults := shownFaults()
	cells, errs := make([][]string, len(faults)), make([]error, len(faults))
	for _, l := range kinds { // one kind at a time, because JVMs that start slow down the others
		var running sync.WaitGroup
		slots := make(chan struct{}, faultsAtOnce)
		for i, f := range faults {
			slots <- struct{}{}
			s.progress("%s: %s", l.name, f.Text)
			running.Go(func() {
				defer func() { <-slots }()
				text, err := l.cells(ctx, f)
				if err != nil {
					errs[i] = fmt.Errorf("%s, %s: %w", l.name, f.Text, err)
				}
				cells[i] = append(cells[i], text)
			})
		}
		running.Wait()
		if err := errors.Join(errs...); err != nil {
			return err
		}
	}
	text := head + "\n" + strings.Repeat("|---", strings.Count(head, "|")-1) + "|\n"
	for i, f := range faults {
		text += fmt.Sprintf("| %s | %s |\n", f.Text, strings.Join(cells[i], " | "))
	}
	s.addSection("Partial failures", text+method)
	return nil
}

const faultMethod = `
Each figure is from one run on three new servers, and %d such ensembles run at once. The ZooKeeper servers use the timing that
` + "`zkctl init`" + ` sets. Each server has its own network namespace, and a file system in memory for its data and log messages.
` + "`fsfreeze`" + ` makes a disk hang. Link faults affect only the traffic between servers. A fault is repaired after %.0f s unless
its row says otherwise, so a pause of that length or more ended only because of the repair.

Each server has a writer that writes %d bytes every %d ms. The pause is the longest time that the writer of a healthy server went
without a successful write. Each ZooKeeper server also has an idle client that holds a lock, with a session timeout of %.0f s. This client
may move to another server. Its session is lost if it expires, or if the client has no connection for longer than the session timeout.
The ZooKeeper clients use zkctl's Go library.
`

// faultCells returns the pause and the lost sessions for a fault.
func (launch launcher) faultCells(ctx context.Context, f halfdead.Fault) (string, error) {
	e, err := halfdead.Start(ctx, f.Options(halfdead.Options{Servers: faultServers, Launch: launch}))
	if err != nil {
		return "", err
	}
	r, err := e.Inflict(ctx, f, faultLasts, nil)
	return fmt.Sprintf("%.1f s | %d of %d", r.Pause.Seconds(), len(r.Lost), faultServers), errors.Join(err, e.Close())
}
