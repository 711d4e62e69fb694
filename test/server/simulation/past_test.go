package simulation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"slices"

	"github.com/zkctl/zkctl/internal/past"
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
