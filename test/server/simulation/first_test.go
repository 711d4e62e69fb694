package simulation

import (
	"testing"
	"testing/synctest"
)

// TestFirstSeeds is the part of TestSimulation that the basic tier runs.
func TestFirstSeeds(t *testing.T) {
	for seed := int64(1); seed <= defaultSeeds/10; seed++ {
		synctest.Test(t, func(t *testing.T) {
			if err := simulate(seed, nil); err != nil {
				t.Fatalf("%v\n  replay: go test ./test/server/simulation -run TestSimulation -v -simulation.seed %d", err, seed)
			}
		})
	}
}
