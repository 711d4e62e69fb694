package operators

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"

	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

var (
	first    = flag.Uint64("operators.first", 1, "the first of the seeds that -operators.seeds counts")
	seeds    = flag.Uint64("operators.seeds", 0, "number of seeds; a fifth as many follow with sick hosts, with logins and with a migration")
	steps    = flag.Int("operators.steps", 15, "steps of a seed")
	parallel = flag.Int("operators.parallel", 4, "seeds that run at the same time")
)

// campaign is the number of usual seeds that take turns. Each other kind has a fifth as many.
const campaign = 10

func TestMain(m *testing.M) { os.Exit(ensemble.Main(m)) }

func TestOperators(t *testing.T) {
	testbed.Need(t)
	tools := newTools(t)
	total := newReach()
	slots := make(chan struct{}, max(*parallel, 1))
	var running sync.WaitGroup
	start := func(name string, seed uint64, always bool) {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(name, func(t *testing.T) {
				if always {
					sample.Case(t, true)
				} else {
					sample.Long(t) // a seed takes about 150 s of CPU time
				}
				play(t, seed, tools, total)
			})
		})
	}
	asked := slices.Concat(series(*first, *seeds), series(firstBadDay, *seeds/5), series(firstSecured, *seeds/5), series(firstAdopted, *seeds/5))
	for _, seed := range asked {
		start(fmt.Sprint("seed ", seed), seed, true)
	}
	if n := sample.Seed(); len(asked) == 0 { // the names stay the same, because the runner keeps a list of them
		start("a usual seed", *first+n%campaign, false)
		start("a bad day", firstBadDay+n%(campaign/5), false)
		start("a secured seed", firstSecured+n%(campaign/5), false)
		start("an adopted seed", firstAdopted+n%(campaign/5), false)
	}
	running.Wait()
	total.report(t)
}

func series(first, count uint64) (all []uint64) {
	for n := range count {
		all = append(all, first+n)
	}
	return all
}

// play runs one seed.
func play(t *testing.T, seed uint64, tools *tools, total *reach) {
	t.Log("seed", seed)
	tools.build(t)
	w := newWorld(t, seed, tools, total)
	defer w.report()
	w.setUp()
	for n := 1; n <= *steps; n++ {
		w.begin(n)
		w.takeStep()
	}
	w.begin(*steps + 1)
	w.repair()
}
