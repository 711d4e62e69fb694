// Package epoch chooses the epoch with which an ensemble continues after it has given up writes.
//
// The epoch is the upper half of a zxid. Clients refuse servers whose zxid is below one that they have seen, and lock
// tokens are zxids. So the new epoch must be above all earlier ones, including those of hosts that no longer exist. Only the
// clock can tell that: the epoch is the number of seconds since 2025. Elections add one each, which is slower.
package epoch

import (
	"context"
	"fmt"
	"math"
	"time"
)

const (
	// Max is the highest epoch to continue with. Apache ZooKeeper has 31 bits for it; the rest is left for elections.
	// The clock reaches it in 2092.
	Max = math.MaxInt32 - 1<<24

	start = 1735689600 // 2025-01-01 in Unix time
	least = 1 << 20    // for a clock that was never set

	// If a known epoch is more than skew ahead of the clock, a clock is or was wrong. Then margin covers the elections
	// that are not known. A margin in other cases would leave the epoch ahead of the clock for the next restore.
	skew   = 3600
	margin = 1000
)

// After returns the epoch for a time, given the highest one that is known to have been used.
func After(now time.Time, known int64) (int64, error) {
	clock := max(now.Unix()-start+1, least)
	next := max(clock, known+1)
	if known > clock+skew || known >= least && clock == least {
		next = known + margin
	}
	switch {
	case clock > Max:
		return 0, fmt.Errorf("choose a new epoch: the clock of this machine says %s; set it right", now.Format(time.DateOnly))
	case next > Max:
		return 0, fmt.Errorf("choose a new epoch: the data have epoch %d, and the highest possible one is %d", known, Max)
	}
	return next, nil
}

// Next is like After for the present time. It returns when the next second has begun, so that a later call on any data
// returns a higher epoch.
func Next(ctx context.Context, known int64) (int64, error) {
	now := time.Now()
	next, err := After(now, known)
	if err != nil {
		return 0, err
	}
	select {
	case <-time.After(time.Second - time.Duration(now.Nanosecond())):
		return next, nil
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
}

// Of returns the epoch of a zxid.
func Of(zxid int64) int64 { return zxid >> 32 }

// FirstZxid returns the zxid of the first transaction of an epoch.
func FirstZxid(epoch int64) int64 { return epoch<<32 | 1 }
