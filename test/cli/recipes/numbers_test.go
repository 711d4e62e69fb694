package recipes

import (
	"context"
	"errors"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/zkctl/zkctl/pkg/recipes"
	"github.com/zkctl/zkctl/test/ensemble"
)

// TestLastSequenceNumbers lets clients compete for a lock until its counter has reached 2^31.
func TestLastSequenceNumbers(t *testing.T) {
	t.Parallel()
	for name, launcher := range map[string]func(testing.TB) ensemble.Launcher{"zkctl": ensemble.Zkctl, "Apache": ensemble.Java} {
		t.Run(name, func(t *testing.T) {
			launch := launcher(t)
			e := ensemble.Start(t, ensemble.Options{Idle: true, Config: map[string]string{"tickTime": "2000", "forceSync": "no"}, Launch: func(int) ensemble.Launcher { return launch }})
			e.StartWithCounter("/lock", math.MaxInt32-61)
			ctx, cancel := context.WithTimeout(t.Context(), ensemble.Patience)
			defer cancel()
			var holders, turns atomic.Int32
			var all sync.WaitGroup
			for range 6 {
				c := open(t, e)
				all.Go(func() {
					for refusals := 0; refusals < 5; {
						h, err := recipes.Lock(ctx, c, "/lock", recipes.Options{})
						if errors.Is(err, recipes.ErrNumbersUsedUp) {
							refusals++
							continue
						}
						if err != nil {
							t.Error(err)
							return
						}
						if turns.Add(1); holders.Add(1) > 1 {
							t.Errorf("%s is a second holder", h.Node())
						}
						err = c.Sync(ctx, "/") // the others go on meanwhile
						holders.Add(-1)
						if err := errors.Join(err, h.Release()); err != nil {
							t.Error(err)
						}
					}
				})
			}
			if all.Wait(); turns.Load() != 20 { // a request takes three numbers
				t.Errorf("%d holders", turns.Load())
			}
			for _, command := range []string{"lock", "elect"} {
				out, err := zkctl(t, command, "/lock", "--servers", e.ConnectString(), "--", "echo", "held").CombinedOutput()
				if err == nil || !strings.HasPrefix(string(out), "zkctl: /lock: its sequence numbers are used up\n  try: use another path") {
					t.Errorf("%s: %v\n%s", command, err, out)
				}
			}
		})
	}
}
