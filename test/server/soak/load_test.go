package soak

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
)

// A load changes the tree in rounds. Each round uses new names, so whatever a server keeps for a name adds up.
type load struct {
	t     *testing.T
	e     *ensemble.Ensemble
	scale int
	c     *client.Client // its session lasts for the whole test
	data  []byte
}

func newLoad(t *testing.T, e *ensemble.Ensemble, scale int) *load {
	l := &load{t: t, e: e, scale: scale, data: make([]byte, 500<<10)}
	var err error
	l.c, err = l.open(time.Minute)
	must(t, err)
	t.Cleanup(l.c.Leave)
	ops := []client.Op{client.CreateOp("/values", nil), client.CreateOp("/large", nil), client.CreateOp("/sessions", nil)}
	for i := range 200 * scale {
		ops = append(ops, client.CreateOp(fmt.Sprint("/values/", i), nil))
	}
	must(t, l.write(l.c, ops))
	return l
}

func (l *load) open(timeout time.Duration) (*client.Client, error) {
	return client.Open(l.t.Context(), client.Config{Servers: l.e.Addrs(), Timeout: timeout})
}

// write sends operations, some in each multi.
func (l *load) write(c *client.Client, ops []client.Op) error {
	for some := range slices.Chunk(ops, 20) {
		if _, err := c.Multi(l.t.Context(), some...); err != nil {
			return err
		}
	}
	return nil
}

// round runs all kinds of load at the same time.
func (l *load) round(round int) {
	kinds := []func(int, *rand.Rand) error{l.values, l.wave, l.sessions}
	errs := make([]error, len(kinds))
	var wg sync.WaitGroup
	for i, run := range kinds {
		wg.Go(func() { errs[i] = run(round, rand.New(rand.NewPCG(uint64(round), uint64(i)))) })
	}
	wg.Wait()
	must(l.t, errors.Join(errs...))
}

// values sets most values to another size, and writes and reads large ones.
func (l *load) values(round int, r *rand.Rand) error {
	size := []int{100, 1200, 3000}[round%3]
	var ops []client.Op
	for i := range 200 * l.scale {
		if r.IntN(10) > 0 {
			ops = append(ops, client.SetOp(fmt.Sprint("/values/", i), l.data[:size/2+r.IntN(size)], -1))
		}
	}
	err := l.write(l.c, ops)
	for i := 0; i < l.scale && err == nil; i++ {
		if _, err = l.c.Set(l.t.Context(), "/large", l.data[:r.IntN(len(l.data))], -1); err == nil {
			_, _, err = l.c.Get(l.t.Context(), "/large")
		}
	}
	return err
}

// wave creates many znodes below a container, with an ACL of their own, and deletes them in random order.
func (l *load) wave(round int, r *rand.Rand) error {
	parent := fmt.Sprint("/wave-", round)
	acl := client.WithACL(append(client.WorldACL(), client.ACL{Perms: 1, ID: client.ID{Scheme: "digest", ID: fmt.Sprint("user:", round)}})...)
	ops := []client.Op{client.CreateOp(parent, nil, client.Container)}
	for range 1000 * l.scale {
		ops = append(ops, client.CreateOp(parent+"/"+strings.Repeat("n", r.IntN(100)), l.data[:r.IntN(1000)], client.Sequential, acl))
	}
	if err := l.write(l.c, ops); err != nil {
		return err
	}
	names, _, err := l.c.Children(l.t.Context(), parent)
	if err != nil {
		return err
	}
	ops = ops[:0]
	for _, i := range r.Perm(len(names)) {
		ops = append(ops, client.DeleteOp(parent+"/"+names[i], -1))
	}
	return l.write(l.c, ops)
}

// sessions opens sessions with ephemerals and watches. Half of them are closed, and the others expire.
func (l *load) sessions(round int, r *rand.Rand) error {
	for group := range l.scale {
		for i := range 10 {
			c, err := l.open(4 * time.Second)
			if err != nil {
				return err
			}
			// On a busy machine, such a short session can expire early. That is a load, too.
			err = l.useSession(c, fmt.Sprintf("/sessions/%d-%d-%d", round, group, i), 1+r.IntN(20))
			if i%2 == 0 {
				_ = c.Close() // if it fails, the session expires
			}
			c.Leave()
			if err != nil && !errors.Is(err, client.ErrSessionExpired) && !errors.Is(err, client.ErrConnectionLost) {
				return err
			}
		}
	}
	return nil
}

func (l *load) useSession(c *client.Client, prefix string, n int) error {
	ctx := l.t.Context()
	_, _, _, listErr := c.ChildrenW(ctx, "/sessions")
	_, watchErr := c.AddWatch(ctx, "/values", true)
	errs := []error{listErr, watchErr, c.AddAuth(ctx, "digest", []byte(prefix+":secret"))}
	var ops []client.Op
	for i := range n {
		_, err := c.AddWatch(ctx, fmt.Sprint(prefix, "/missing-", i), false)
		errs, ops = append(errs, err), append(ops, client.CreateOp(fmt.Sprint(prefix, "-", i), nil, client.Ephemeral))
	}
	return errors.Join(append(errs, l.write(c, ops))...)
}

// settle waits until the watches of a round are gone, and in a long run also its sessions.
func (l *load) settle() {
	for sid := 1; sid <= 3; sid++ {
		if *duration > 0 {
			ensemble.Eventually(l.t, "the end of the sessions", func() bool { return gauge("global_sessions")(l.t, l.e, sid) == 1 })
		}
		ensemble.Eventually(l.t, "the end of the watches", func() bool { return gauge("watch_count")(l.t, l.e, sid) == 0 })
	}
	ensemble.Eventually(l.t, "an answer to the lasting session", func() bool { return l.c.Sync(l.t.Context(), "/") == nil })
}
