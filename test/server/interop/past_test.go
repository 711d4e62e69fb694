package interop

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/past"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

// Earlier states are read from the files of running Apache servers, after a change of the leader and after the old
// leader has caught up. They equal what clients read then.
func TestPastOfApache(t *testing.T) {
	for _, line := range []kind{apache34, apache, apache39} {
		t.Run(string(line), func(t *testing.T) {
			sample.Omit(t) // TestFilesOfApache of internal/past reads stored files of these servers
			e := newKinds(t, []kind{line, line, line}).start(t)
			states := map[past.Zxid]map[string]znode{}
			note := func() {
				state := sameTrees(t, e)
				states[lastChange(state)] = state
			}
			write := func(sid, round, count int) {
				c := dial(t, e.Addr(sid))
				top := c.create(fmt.Sprint("/round", round), "", 0)
				for i := range count {
					c.set(c.create(fmt.Sprint(top, "/", i), "old", 0), "new")
					if i%4 != 0 {
						wantErr(t, "delete", c.Delete(fmt.Sprint(top, "/", i), -1), nil)
					}
				}
			}
			leader := e.WaitLeader()
			write(leader, 1, 50)
			note()
			e.Kill(leader)
			next := e.WaitLeader(leader)
			write(next, 2, 200) // more than a leader keeps in memory
			e.Restart(leader)
			e.WaitAll()
			note()
			write(e.WaitLeader(), 3, 40)
			note()
			for zxid, want := range states {
				for first := range e.Len() {
					got := must(past.TreeAt(t.Context(), pastHosts(t, e, first), "/", past.AtZxid(zxid)))(t)
					comparePast(t, got, want)
				}
			}
			deletes := 0
			must(past.Changes(t.Context(), pastHosts(t, e, leader-1), "/round2", true, past.Point{}, past.Point{}, func(c past.Change) error {
				if c.Op == past.Delete {
					if deletes++; string(c.Old.Data) != "new" {
						return errors.New(c.Path + " had " + string(c.Old.Data))
					}
				}
				return nil
			}))(t)
			if deletes != 150 {
				t.Errorf("%d deletes, want 150", deletes)
			}
		})
	}
}

func lastChange(state map[string]znode) (zxid past.Zxid) {
	for _, z := range state {
		zxid = max(zxid, past.Zxid(z.stat.Mzxid), past.Zxid(z.stat.Pzxid))
	}
	return zxid
}

// pastHosts returns the servers, beginning with that of an index.
func pastHosts(t *testing.T, e *ensemble.Ensemble, first int) (hosts past.HostList) {
	e.WaitAll()
	for i := range e.Len() {
		sid := (first+i)%e.Len() + 1
		hosts = append(hosts, past.Host{Name: fmt.Sprint(sid), Serving: true, Applied: past.Zxid(e.Status(sid).Zxid),
			Stream: func(ctx context.Context, request []byte, w io.Writer) error {
				return past.Send(ctx, w, request, filepath.Join(e.Dir(sid), "zkdata"), filepath.Join(e.Dir(sid), "zkdatalog"))
			}})
	}
	return hosts
}

// comparePast compares the znodes of the rounds. Others may have expired meanwhile.
func comparePast(t *testing.T, got *past.Tree, want map[string]znode) {
	t.Helper()
	count := 0
	for path, w := range want {
		if !strings.HasPrefix(path, "/round") {
			continue
		}
		count++
		if z, ok := got.Get(path); !ok || string(z.Data) != w.data || fmt.Sprint(z.Stat) != fmt.Sprint(w.stat) {
			t.Errorf("%s at %v from %s is %+v, want %+v", path, got.Zxid, got.From, z, w)
		}
	}
	for z := range got.All() {
		if strings.HasPrefix(z.Path, "/round") {
			count--
		}
	}
	if count != 0 {
		t.Errorf("at %v, %s has %d znodes more than there were", got.Zxid, got.From, -count)
	}
}
