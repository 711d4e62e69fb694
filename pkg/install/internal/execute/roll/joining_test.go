package roll

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// latecomer is a world whose last server connects to the leader, and then serves, after the given times. Its waits take time.
type latecomer struct {
	*world
	began            time.Time
	connects, serves time.Duration
}

func (l *latecomer) Statuses(ctx context.Context) []fourletter.Status {
	all := l.world.Statuses(ctx)
	last := len(all) - 1
	if all[0].Followers = int64(last); time.Since(l.began) < l.connects {
		all[0].Followers--
	}
	if time.Since(l.began) < l.serves {
		all[last] = fourletter.Status{State: fourletter.NotServing}
	}
	return all
}

func (*latecomer) Wait(_ context.Context, limit time.Duration, _, _ string, look func() (string, bool)) error {
	for end := time.Now().Add(limit); ; time.Sleep(time.Second) {
		if _, ok := look(); ok {
			return nil
		} else if !time.Now().Before(end) {
			return errors.New("timed out")
		}
	}
}

func TestRestartWaitsForJoiningVoter(t *testing.T) {
	const never = time.Hour
	for name, tc := range map[string]struct {
		servers          int
		last             string // what the roll knows about the last server
		connects, serves time.Duration
		want             string // the times of the turns
	}{
		"it is admitted":              {3, "readdressed", 4 * time.Second, 5 * time.Second, "zk2 5s, zk1 5s"},
		"it copies a large tree":      {3, "readdressed", 4 * time.Second, 50 * time.Second, "zk2 50s, zk1 50s"},
		"its copy does not end":       {3, "readdressed", 0, never, "zk2 1m0s, zk1 2m0s"},
		"it cannot reach the leader":  {3, "readdressed", never, never, "zk2 20s, zk1 40s"},
		"it is new":                   {3, "started", 0, 50 * time.Second, "zk2 50s, zk1 50s"},
		"the leader refuses it":       {3, "stranger", never, never, "zk2 0s, zk1 0s"},
		"the roll has not started it": {3, "", 0, never, "zk2 0s, zk1 0s"},
		"four voters need it":         {4, "readdressed", 0, 5 * time.Second, "zk2 5s, zk3 5s, zk1 5s"},
		"five voters do not":          {5, "readdressed", 0, never, "zk2 0s, zk3 0s, zk4 0s, zk1 0s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := &latecomer{world: &world{}, began: time.Now(), connects: tc.connects, serves: tc.serves}
			r := &Roll{Ensemble: l, Timeout: time.Minute, MayInterrupt: true}
			var turns []*Turn
			for id := 1; id <= tc.servers; id++ {
				v := inventory.Server{Name: fmt.Sprint("zk", id), ID: id, Role: inventory.Participant}
				turns = append(turns, &Turn{Servers: []inventory.Server{v}, Order: ByRole, Runs: true, Done: func(error) {
					l.did = append(l.did, fmt.Sprint(v.Name, " ", time.Since(l.began)))
				}})
				l.servers = append(l.servers, v)
			}
			last := turns[tc.servers-1]
			r.Servers, r.Base, turns = l.servers, l.servers[:tc.servers-1], turns[:tc.servers-1]
			switch tc.last {
			case "started":
				turns = append(turns, &Turn{Servers: last.Servers, Order: AtOnce, Empty: true})
			case "stranger":
				r.Readdressed, r.Strangers = last.names(), last.names()
			case "readdressed":
				r.Readdressed = last.names()
			}
			r.Take(t.Context(), turns)
			if got := strings.Join(l.did, ", "); got != tc.want {
				t.Errorf("%s: got %s, want %s", name, got, tc.want)
			}
		})
	}
}
