package simulation

import (
	"testing"
	"testing/synctest"

	"github.com/zkctl/zkctl/test/sample"
)

// TestFirstSeeds is the part of TestSimulation that the basic tier runs.
func TestFirstSeeds(t *testing.T) { simulateTenth(t, 0) }

// TestSeedsOfCommit is one of the other parts.
func TestSeedsOfCommit(t *testing.T) {
	sample.Omit(t)
	simulateTenth(t, 1+int64(sample.Seed()%9))
}

func simulateTenth(t *testing.T, part int64) {
	const size = defaultSeeds / 10
	for seed := part*size + 1; seed <= (part+1)*size; seed++ {
		synctest.Test(t, func(t *testing.T) {
			if err := simulate(seed, nil); err != nil {
				t.Fatalf("%v\n  replay: go test ./test/server/simulation -run TestSimulation -v -simulation.seed %d", err, seed)
			}
		})
	}
}
