package simulation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"path/filepath"
	"slices"

	"github.com/zkctl/zkctl/internal/past"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// pastIsCommitted reads earlier states from the disks as they are, as zkctl znode does with --at. A state must equal
// that of the committed transactions, and no other proposal may have one. It does not use the random numbers of the
// run, so that known seeds keep their meaning.
func (w *world) pastIsCommitted(seed int64) {
	rnd, order := rand.New(rand.NewSource(seed)), w.history.order
	var hosts past.HostList
	for _, i := range rnd.Perm(len(w.servers)) {
		if s := w.servers[i]; s.pipe != nil && s.place.Serving {
			hosts = append(hosts, past.Host{Name: fmt.Sprint(s.sid), Serving: true, Applied: past.Zxid(s.pipe.LastZxid()),
				Stream: func(ctx context.Context, request []byte, out io.Writer) error {
					return past.SendFrom(ctx, s.fd, out, request, dataDir)
				}})
		}
	}
	if len(hosts) == 0 || len(order) == 0 {
		return
	}
	n := rnd.Intn(len(order))
	got, err := past.TreeAt(context.Background(), hosts, "/", past.AtZxid(past.Zxid(order[n].Zxid)))
	switch {
	case err == nil:
		w.saw("past: read")
		w.demand(sameAsHistory(got, order[:n+1]))
	case errors.As(err, new(*past.TooEarlyError)):
		w.saw("past: too early")
	case w.reached["fault: files damaged"] == 0 && order[n].Zxid <= zab.Zxid(hosts[0].Applied):
		w.fault("the state at %s: %v", order[n].Zxid, err)
	}
	var lost []zab.Zxid
	for z := range w.history.proposed {
		if !slices.ContainsFunc(order, func(p zab.Proposal) bool { return p.Zxid == z }) {
			lost = append(lost, z)
		}
	}
	if slices.Sort(lost); len(lost) > 0 {
		z := lost[rnd.Intn(len(lost))]
		if got, err := past.TreeAt(context.Background(), hosts, "/", past.AtZxid(past.Zxid(z))); err == nil {
			w.fault("%s has a state at %s, which was not committed", got.From, z)
		}
		w.saw("past: not committed")
	}
}

// logsAreCommitted checks what the servers have kept through all truncations and snapshots: each record that one of them
// has passed is of the history, and so is each end of an epoch that it would tell a learner.
func (w *world) logsAreCommitted() {
	if w.reached["fault: files damaged"] > 0 {
		return
	}
	next := map[int64]int64{} // by the committed zxids
	for i, p := range w.history.order {
		next[int64(p.Zxid)] = int64(w.history.order[min(i+1, len(w.history.order)-1)].Zxid)
	}
	for _, s := range w.servers {
		if s.pipe == nil || !s.place.Serving {
			continue
		}
		for _, zxid := range s.logged() {
			if zxid <= s.pipe.LastZxid() && next[zxid] == 0 {
				w.fault("%d has kept %#x, which was not committed", s.sid, zxid)
			}
		}
		for _, end := range s.store.EpochEnds() {
			if next[end] == 0 || next[end] == end+1 {
				w.fault("%d says that an epoch has ended with %#x", s.sid, end)
			}
		}
	}
}

// logged returns the zxids in the logs.
func (s *server) logged() (zxids []int64) {
	fsys, dir := s.diskCopy(), filepath.Join(dataDir, storage.VersionDir)
	_, logs, _ := storage.List(fsys, dir) // the server has just used them
	for _, f := range logs {
		l, err := storage.OpenLogOn(fsys, filepath.Join(dir, f.Name))
		if err != nil {
			s.fault("%d: %v", s.sid, err)
			continue
		}
		for rec, err := l.Next(); err == nil; rec, err = l.Next() {
			zxids = append(zxids, rec.Zxid)
		}
		l.Close()
	}
	return zxids
}

func sameAsHistory(got *past.Tree, history []zab.Proposal) (err error) {
	want := tree.New(tree.Options{})
	for _, p := range history {
		x, err := txn.Decode(p.Data)
		if err != nil {
			return err
		}
		want.Apply(x)
	}
	count := 0
	for z := range got.All() {
		count++
		n, ok := want.Get(z.Path)
		if !ok || z.Path != tree.ConfigPath && (z.Stat != n.Stat() || string(z.Data) != string(n.Data()) || !slices.Equal(z.ACL, n.ACL())) {
			return fmt.Errorf("at %v, %s has %+v, which the history does not", got.Zxid, got.From, z)
		}
	}
	if count != want.NodeCount()-1 || zab.Zxid(got.Zxid) != lastOf(history) {
		return fmt.Errorf("at %v, %s has %d znodes; the history has %d at %s", got.Zxid, got.From, count, want.NodeCount()-1, lastOf(history))
	}
	return nil
}
