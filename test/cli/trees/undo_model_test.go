package trees

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/sample"
)

// An application writes at random. Its model has the acknowledged writes, and knows nothing of a delete or a restore.
type application struct {
	mu      sync.Mutex
	clients []*undoer
	rnd     *rand.Rand
	items   []string
	model   map[string]modelZnode
	newest  map[string]string // the last name that each queue gave out
	budget  int               // of writes
}

type modelZnode struct {
	data    string
	version int32
}

// act makes a few writes.
func (a *application) act([]byte) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for n := a.rnd.IntN(4); n > 0 && a.budget > 0; n-- {
		a.budget--
		u := a.clients[a.rnd.IntN(len(a.clients))]
		if err := a.write(u); err != nil && !errors.Is(err, client.ErrNoNode) && !errors.Is(err, client.ErrNoAuth) {
			u.t.Error(err)
		}
	}
}

func (a *application) allow(writes int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.budget = writes
}

func (a *application) write(u *undoer) (err error) {
	data, item := fmt.Sprint(a.rnd.Int()), a.items[a.rnd.IntN(len(a.items))]
	switch a.rnd.IntN(5) {
	case 0:
		if err = u.c.Delete(u.ctx, item, a.model[item].version); err == nil {
			delete(a.model, item)
		}
	case 1, 2:
		item = []string{item, path.Dir(item)}[a.rnd.IntN(2)]
		if _, err = u.c.Set(u.ctx, item, []byte(data), a.model[item].version); err == nil {
			a.model[item] = modelZnode{data, a.model[item].version + 1}
		}
	default:
		if item, err = u.c.Create(u.ctx, path.Dir(item)+"/n-", []byte(data), client.Sequential); err == nil {
			err = a.created(item, data)
		}
	}
	return err
}

func (a *application) created(item, data string) error {
	if last := a.newest[path.Dir(item)]; item <= last {
		return fmt.Errorf("%s was given out after %s", item, last)
	}
	a.items, a.model[item], a.newest[path.Dir(item)] = append(a.items, item), modelZnode{data: data}, item
	return nil
}

// deleteAll repeats the command with new sessions until the tree is gone.
func (u *undoer) deleteAll(root string, cfg client.Config, options ...string) {
	u.t.Helper()
	for {
		operator := newUndoer(u.t, u.e, cfg)
		_, err := operator.typed("deleteall", root, options...)
		if u.check(operator.c.Close()); !errors.Is(err, client.ErrNotEmpty) {
			u.check(err)
			return
		}
	}
}

// undoBesideWriters lets an application write between the requests of a delete and of its undo.
func undoBesideWriters(u *undoer, seed uint64) {
	root := fmt.Sprint("/model", seed)
	a := &application{clients: []*undoer{u, newUndoer(u.t, u.e, client.Config{})}, rnd: rand.New(rand.NewPCG(seed, 46)),
		model: map[string]modelZnode{u.create(root): {}}, newest: map[string]string{}}
	for i := range 4 {
		queue := u.create(fmt.Sprint(root, "/q", i))
		a.model[queue] = modelZnode{}
		data := strings.Repeat("x", 20_000) // the restore needs several transactions
		results, err := u.c.Multi(u.ctx, slices.Repeat([]client.Op{create(queue+"/n-", data, client.Sequential)}, 10+a.rnd.IntN(30))...)
		u.check(err)
		for _, r := range results {
			u.check(a.created(r.Path, data))
		}
	}
	a.allow(120)
	u.deleteAll(root, spying(a.act), "b=7")
	operator := newUndoer(u.t, u.e, spying(a.act))
	a.allow(1000)
	operator.follow(u.typed("log", root, "R"))
	a.allow(0)
	for z := range u.now(root).All() {
		if want, ok := a.model[z.Path]; !ok || want != (modelZnode{string(z.Data), z.Stat.Version}) {
			u.t.Errorf("%s has %.20q in version %d; want it: %t, with %.20q in version %d", z.Path, z.Data, z.Stat.Version, ok, want.data, want.version)
		}
		if last := a.newest[z.Path]; last != "" && last != fmt.Sprintf("%s/n-%010d", z.Path, z.Counter-1) {
			u.t.Errorf("the counter after %s is %d", last, z.Counter)
		}
		delete(a.model, z.Path)
	}
	if len(a.model) > 0 {
		u.t.Errorf("missing: %q", slices.Sorted(maps.Keys(a.model)))
	}
}

func TestUndoBesideWriters(t *testing.T) {
	for seed := range sample.Or[uint64](3, 40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { undoBesideWriters(newUndoer(t, start(t, nil), client.Config{}), seed) })
	}
}
