package operations

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/sample"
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
		all = append(all, fault{name: "a host reboots in its turn", strike: (*scene).rebootInTurn, elections: 1},
			fault{name: "the new server does not start", strike: (*scene).breakNewServer, elections: 1})
	}
	if op.name == "migrate" {
		all = append(all, fault{name: logDamaged, strike: (*scene).damageLog})
	}
	return all
}

// meets reports whether one of its faults hits an operation with this seed. The common faults are dealt out to all operations
// in turn, and each seed begins with the next one. The others always hit.
func (op operation) meets(f fault) bool {
	i := slices.IndexFunc(allOperations(), func(other operation) bool { return other.name == op.name })
	common := faults()
	return f.strike != nil || f.name == common[(i+sample.Turn("faults", len(common)))%len(common)].name
}

// In a round of seeds, each operation meets one common fault with each seed, and so each of them once.
func TestRotation(t *testing.T) {
	met := make(map[[2]string]bool)
	for seed := range len(faults()) {
		t.Setenv(sample.SeedVariable, strconv.Itoa(seed))
		hits := make(map[string]int)
		for _, op := range allOperations() {
			now := lists.Filter(faults(), op.meets)
			if len(now) != 1 || met[[2]string{op.name, now[0].name}] {
				t.Fatalf("seed %d: %q meets %v, want one fault that it has not met yet", seed, op.name, now)
			}
			met[[2]string{op.name, now[0].name}] = true
			hits[now[0].name]++
		}
		if slices.ContainsFunc(faults(), func(f fault) bool { return hits[f.name] < 6 }) {
			t.Errorf("seed %d: the faults hit %v operations, want at least 6 each", seed, hits)
		}
	}
}

// faults returns the faults that are common to all operations.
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
