package smalldisk

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

// TestSweep writes several times the space that two snapshots leave. The tree is one transaction, or as large as the disk allows.
func TestSweep(t *testing.T) {
	for free := int64(16 * mib); free <= 1024*mib; free *= 2 {
		for _, value := range []int{small, large} {
			for name, tree := range map[string]int64{"tiny": 0, "half": (free - max(3*mib, free/48)) / 2} {
				t.Run(fmt.Sprintf("%dMiB/%dB/%s", free/mib, value, name), func(t *testing.T) {
					if sample.Case(t, free == 16*mib); free > 128*mib {
						sample.Rotate(t, int(min(tree, 1))+value/large, 2)
					}
					e := start(t, nil, oneDisk(t, "ext4", free))
					c, together := open(t, e.Addr(1)), 1
					if value == small {
						together = int(free / (16 * mib))
					}
					l := newLoad(t, c, tree, value, together)
					l.overwrite(t, c, min(2*free, 4*(free-2*tree)))
					l.survives(t, e)
					t.Logf("%d snapshots", strings.Count(e.Log(1), "snapshot written"))
				})
			}
		}
	}
}

func TestLayouts(t *testing.T) {
	for name, tt := range map[string]struct {
		data, log, tree int64 // a log of 0 shares the disk
		config          map[string]string
	}{
		"small disk for the log":       {data: 256 * mib, log: 16 * mib, tree: 30 * mib},
		"small disk for the snapshots": {data: 16 * mib, log: 64 * mib, tree: 6 * mib},
		"compression":                  {data: 32 * mib, tree: 10 * mib, config: map[string]string{"snapshot.compression.method": "snappy"}},
		"frequent snapshots":           {data: 32 * mib, tree: 10 * mib, config: map[string]string{"snapCount": "4"}},
		"no syncs":                     {data: 32 * mib, tree: 10 * mib, config: map[string]string{"forceSync": "no"}},
	} {
		t.Run(name, func(t *testing.T) {
			d := oneDisk(t, "tmpfs", tt.data)
			if tt.log > 0 {
				d.log = mount(t, "tmpfs", tt.log)
			}
			e := start(t, tt.config, d)
			c := open(t, e.Addr(1))
			l := newLoad(t, c, tt.tree, large, 1)
			l.overwrite(t, c, 128*mib)
			l.survives(t, e)
		})
	}
}

func TestOverlayFileSystem(t *testing.T) {
	e := start(t, nil, oneDisk(t, "overlay", 32*mib))
	c := open(t, e.Addr(1))
	l := newLoad(t, c, 0, large, 1)
	l.overwrite(t, c, 64*mib)
	l.survives(t, e)
}

func TestEnsembleOnSmallDisks(t *testing.T) {
	e := start(t, nil, oneDisk(t, "tmpfs", 24*mib), oneDisk(t, "tmpfs", 24*mib), oneDisk(t, "tmpfs", 24*mib))
	c := open(t, e.Addr(e.Follower()))
	l := newLoad(t, c, 8*mib, large, 1)
	l.overwrite(t, c, 96*mib)
	l.survives(t, e)
}

// The leader has a large disk, and so knows no reason to slow down.
func TestFollowerOnSmallDisk(t *testing.T) {
	e := start(t, nil, oneDisk(t, "tmpfs", 24*mib), disks{}, disks{})
	if e.Leader() != 3 {
		e.MoveLeader(3)
	}
	c := open(t, e.Addr(3))
	l := newLoad(t, c, 8*mib, large, 1)
	l.overwrite(t, c, 48*mib)
	for kind, missed := range map[string]int64{"DIFF": 27 * mib, "SNAP": 64 * mib} {
		e.Kill(2) // the leader now needs the small one for each write, so its log is complete
		l.overwrite(t, c, 64*mib)
		e.RestartAll()
		e.Kill(1)
		l.overwrite(t, c, missed)
		e.RestartAll()
		if syncs := e.Syncs(3, 1); syncs[len(syncs)-1] != kind {
			t.Errorf("the follower got %v, want %s at the end", syncs, kind)
		}
	}
	e.Kill(2)
	e.Pause(1) // more proposals than its disk can take arrive together
	resume := time.AfterFunc(300*time.Millisecond, func() { e.Resume(1) })
	defer resume.Stop()
	l.overwrite(t, c, 64*mib)
	e.Restart(2)
	l.survives(t, e)
}

// The old tree, its log and the leader's larger tree do not fit together.
func TestFollowerReceivesLargerTree(t *testing.T) {
	e := start(t, map[string]string{"commitLogCount": "1", "snapshotSizeFactor": "-1"}, oneDisk(t, "tmpfs", 64*mib), disks{}, disks{})
	if e.Leader() != 3 {
		e.MoveLeader(3)
	}
	c := open(t, e.Addr(3))
	l := newLoad(t, c, 20*mib, large, 1)
	l.overwrite(t, c, 100*mib)
	e.Kill(1)
	for range 10 {
		_, err := c.Create(t.Context(), "/more", l.value, client.Sequential)
		testutil.Must(t, err)
	}
	e.Restart(1)
	e.WaitServing(1)
	l.overwrite(t, c, 32*mib)
	l.survives(t, e)
}

// With so little room, nearly every kill meets a snapshot, a removal or a waiting write.
func TestKillsWhileMakingRoom(t *testing.T) {
	e := start(t, nil, oneDisk(t, "tmpfs", 16*mib), oneDisk(t, "tmpfs", 16*mib), oneDisk(t, "tmpfs", 16*mib))
	l := newLoad(t, open(t, e.Addr(1)), 6*mib, large, 1)
	for round := range 8 {
		c := open(t, e.Addr(1+round%3))
		ctx, cancel := context.WithCancel(t.Context())
		var writes atomic.Int64
		var wg sync.WaitGroup
		for group := range l.versions {
			wg.Go(func() {
				for st, err := c.Stat(ctx, l.path(group, 0)); err == nil; st, err = c.Set(ctx, l.path(group, 0), l.value, client.AnyVersion) {
					if st.Version < l.versions[group] {
						t.Errorf("round %d: %s has version %d, after %d", round, l.path(group, 0), st.Version, l.versions[group])
					}
					l.versions[group] = st.Version
					writes.Add(1)
				}
			})
		}
		ensemble.Eventually(t, "writes", func() bool { return writes.Load() > int64(15+round) })
		e.KillAll()
		cancel()
		wg.Wait()
		e.RestartAll()
		e.WaitAll()
	}
	for sid := 1; sid <= e.Len(); sid++ {
		testutil.Lacks(t, e.Log(sid), "no space left")
	}
}

// One host's trouble must not make the ensemble refuse writes.
func TestLeaderOnDiskThatAnotherProgramFills(t *testing.T) {
	d := oneDisk(t, "tmpfs", 256*mib)
	e := start(t, map[string]string{"preAllocSize": "1024"}, disks{}, disks{}, d)
	if e.Leader() != 3 {
		e.MoveLeader(3)
	}
	c := open(t, e.Addr(1))
	fill(t, d.data, 8*mib)
	for range 8 {
		time.Sleep(ensemble.TickTime) // the leader looks at its disk meanwhile
		if _, err := c.Create(t.Context(), "/n", make([]byte, large), client.Sequential); errors.Is(err, proto.ErrSystem) {
			t.Fatal(err)
		}
	}
}

func TestGrowthIsRefused(t *testing.T) {
	const free = 32 * mib
	e := start(t, nil, oneDisk(t, "tmpfs", free))
	c := open(t, e.Addr(1))
	l := newLoad(t, c, 0, large, 1)
	var made []string
	for {
		path, err := c.Create(t.Context(), "/more", l.value, client.Sequential)
		if errors.Is(err, proto.ErrSystem) {
			break
		}
		testutil.Must(t, err)
		made = append(made, path)
	}
	if size := (len(made) + 2) * large; 2*size < free-3*mib {
		t.Errorf("a tree of %d bytes was refused", size)
	}
	refuses := func() bool { n, _ := e.Status(1).Mntr.Int("condition_disk_too_small"); return n == 1 }
	ensemble.Eventually(t, "the condition", refuses)
	l.overwrite(t, c, free)
	for _, path := range made {
		testutil.Must(t, c.Delete(t.Context(), path, client.AnyVersion))
	}
	ensemble.Eventually(t, "the end of the condition", func() bool { return !refuses() })
	for range len(made) {
		_, err := c.Create(t.Context(), "/again", l.value, client.Sequential)
		testutil.Must(t, err)
	}
	l.survives(t, e)
}
