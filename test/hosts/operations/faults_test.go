package operations

import (
	"math/rand/v2"
	"testing"

	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/testbed"
)

// A fault hits an operation halfway. [harness.Repair] ends it.
type fault struct {
	name  string
	begin func(t *testing.T, f *fixture.Fixture, victim *testbed.Host) // victim is a host of the ensemble
	// strike runs the command itself, and takes the place of begin. It may be nil.
	strike func(s *scene, t *testing.T, command string, r *rand.Rand)
	// elections is how many leaders the fault can cost, directly or because the
	// repeated command restarts the new leader as well.
	elections int64
}

const (
	operatorDies = "the operator dies"
	operatorCut  = "the operator is cut off"
	hostDies     = "a host dies"
	hostCut      = "a host is cut off"
	diskFull     = "a disk is full"
	logDamaged   = "an old log is damaged"
)

// faults returns the faults that can hit an operation.
func (op operation) faults() []fault {
	all := faults()
	if op.engine != "" && hasTurns(op.run(nil)[0]) {
		all = append(all, turnFaults()...)
	}
	if op.name == "migrate" {
		all = append(all, fault{name: logDamaged, strike: (*scene).damageLog})
	}
	return all
}

func faults() []fault {
	return []fault{
		{name: operatorDies, begin: func(t *testing.T, f *fixture.Fixture, _ *testbed.Host) { harness.Must(t, f.Operator.Kill(t.Context())) }},
		{name: operatorCut, begin: func(t *testing.T, f *fixture.Fixture, _ *testbed.Host) {
			for _, h := range f.Servers {
				harness.Must(t, f.Cut(t.Context(), f.Operator.Name, h.Name))
			}
		}},
		{name: hostDies, begin: func(t *testing.T, _ *fixture.Fixture, victim *testbed.Host) {
			harness.Must(t, victim.Kill(t.Context()))
		}, elections: 1},
		{name: hostCut, begin: func(t *testing.T, _ *fixture.Fixture, victim *testbed.Host) {
			harness.Must(t, victim.Unplug(t.Context()))
		}, elections: 1},
		{name: diskFull, begin: func(t *testing.T, _ *fixture.Fixture, victim *testbed.Host) {
			// A server may free space at the same time.
			fixture.Eventually(t, "a full disk", func() error { return victim.FillDisk(t.Context(), "/var/lib") })
		}, elections: 1},
	}
}
