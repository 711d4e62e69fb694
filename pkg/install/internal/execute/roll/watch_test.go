package roll

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// delayed is a world in which the check before the stop of zk2 takes long. If dies is set, zk3 dies in that time, after it has answered.
type delayed struct {
	*world
	dies bool
}

func (d delayed) Statuses(ctx context.Context) []fourletter.Status {
	statuses := d.world.Statuses(ctx)
	if slices.Equal(d.did, []string{"write zk2"}) {
		<-time.After(4 * time.Second)
		d.down["zk3"] = d.dies
	}
	return statuses
}

func TestOldAnswerAllowsNoStop(t *testing.T) {
	for _, dies := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := &world{down: make(map[string]bool)}
			err := w.restart(t.Context(), delayed{w, dies})
			if (err != nil) != dies || errors.Is(err, ErrOutage) != dies || slices.Contains(w.did, "stop old zk2") == dies {
				t.Errorf("zk3 dies: %t: %q: %v", dies, w.did, err)
			}
		})
	}
}
