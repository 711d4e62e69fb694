package operators

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// An outcome says how a step ended.
type outcome int

const (
	done    outcome = iota
	refused         // the command ended with an error before it changed anything
	failed          // the command ended with an error after a change
)

func (o outcome) String() string { return [...]string{"done", "refused", "failed"}[o] }

// reach counts what the seeds have reached. It is safe for concurrent use.
type reach struct {
	mu     sync.Mutex
	steps  map[string][failed + 1]int
	checks map[string]int
	seeds  int
	failed []uint64
}

func newReach() *reach {
	return &reach{steps: make(map[string][failed + 1]int), checks: make(map[string]int)}
}

func (r *reach) step(kind string, o outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	counts := r.steps[kind]
	counts[o]++
	r.steps[kind] = counts
}

func (r *reach) checked(what string, n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.checks[what] += n
}

func (r *reach) ended(seed uint64, failed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.seeds++
	if failed {
		r.failed = append(r.failed, seed)
	}
}

// manySeeds is the number of seeds from which every kind of step must be done at least once. The steps of a migration,
// and those of the other further seeds, need a fifth as many.
const manySeeds = 100

// report logs the counts. A long run fails if a kind of step was never done.
func (r *reach) report(t *testing.T) {
	var b strings.Builder
	fmt.Fprintf(&b, "%7s %7s %7s\n", done, refused, failed)
	for _, kind := range slices.Sorted(maps.Keys(r.steps)) {
		n := r.steps[kind]
		fmt.Fprintf(&b, "%7d %7d %7d  %s\n", n[done], n[refused], n[failed], kind)
	}
	for _, what := range slices.Sorted(maps.Keys(r.checks)) {
		fmt.Fprintf(&b, "%23d  %s\n", r.checks[what], what)
	}
	slices.Sort(r.failed)
	t.Logf("%d seeds with %.1f s of CPU time each; %d failed: %v\n%s", r.seeds, cpuTime().Seconds()/float64(max(r.seeds, 1)), len(r.failed), r.failed, &b)
	var expected []kind
	if *seeds >= manySeeds {
		expected = slices.Concat(kinds(), migrationKinds(), secretKinds(), disasterKinds(), badDayKinds())
	}
	for _, k := range expected {
		if r.steps[k.name][done] == 0 {
			t.Errorf("no seed has done the step %q", k.name)
		}
	}
}

// cpuTime returns the time of this process and of the processes that it has waited for.
func cpuTime() (sum time.Duration) {
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
		var used syscall.Rusage
		if syscall.Getrusage(who, &used) == nil {
			sum += time.Duration(used.Utime.Nano() + used.Stime.Nano())
		}
	}
	return sum
}
