package recipes_test

import (
	"context"
	"errors"
	"path"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/recipes"
)

type locker = func(context.Context, *client.Client, string, recipes.Options) (*recipes.Hold, error)

func slots(n int) locker {
	return func(ctx context.Context, c *client.Client, path string, o recipes.Options) (*recipes.Hold, error) {
		return recipes.Semaphore(ctx, c, path, n, o)
	}
}

func lockers() map[string]locker {
	return map[string]locker{"lock": recipes.Lock, "shared": recipes.SharedLock, "lead": recipes.Lead, "slots": slots(5)}
}

// makeDirs creates a persistent znode with its parents.
func makeDirs(t *testing.T, c *client.Client, node string) {
	t.Helper()
	if node == "/" {
		return
	}
	makeDirs(t, c, path.Dir(node))
	if _, err := c.Create(t.Context(), node, nil); !errors.Is(err, client.ErrNodeExists) {
		testutil.Must(t, err)
	}
}

func makeEphemeral(t *testing.T, c *client.Client, node string) {
	t.Helper()
	makeDirs(t, c, path.Dir(node))
	_, err := c.Create(t.Context(), node, nil, client.Ephemeral)
	testutil.Must(t, err)
}

func TestNobodyRunsBesideAnUnknownHolder(t *testing.T) {
	c, other := session(t), session(t)
	for name, lock := range lockers() {
		for _, holder := range []string{"7205-host:8983_solr-n_0000000001", "ActiveStandbyElectorLock", "leases/_c_0123-lease-0000000000"} {
			dir := "/" + t.Name() + "/" + name + "/" + holder[:4]
			makeEphemeral(t, other, dir+"/"+holder)
			if _, err := lock(t.Context(), c, dir, recipes.Options{Try: true}); !errors.Is(err, recipes.ErrTaken) {
				t.Fatalf("%s beside %s: %v", name, holder, err)
			}
			waiting := make(chan result, 1)
			go func() {
				h, err := lock(t.Context(), c, dir, recipes.Options{})
				waiting <- result{h, err}
			}()
			testutil.Must(t, other.Delete(t.Context(), dir+"/"+holder, client.AnyVersion))
			release(t, got(t, waiting))
		}
	}
}

// A stranger that comes later may wait for the request, which therefore leaves the queue.
func TestRequestGivesWayToALaterStranger(t *testing.T) {
	c, other, dir := session(t), session(t), "/"+t.Name()
	first, err := recipes.Lock(t.Context(), c, dir, recipes.Options{})
	testutil.Must(t, err)
	second := ask(t, dir, recipes.Lock)
	makeEphemeral(t, other, dir+"/n_0000000009")
	release(t, first)
	testutil.Waiter{Limit: patience}.Until(t, "the queue is empty", func() bool { return length(t, c, dir) == 0 })
	testutil.Must(t, other.Delete(t.Context(), dir+"/n_0000000009", client.AnyVersion))
	release(t, got(t, second))
}

func TestLockAndSemaphoreExcludeEachOther(t *testing.T) {
	c, other, dir := session(t), session(t), "/"+t.Name()
	for _, pair := range [][2]locker{{slots(5), recipes.Lock}, {recipes.Lock, slots(5)}} {
		h, err := pair[0](t.Context(), c, dir, recipes.Options{})
		testutil.Must(t, err)
		if _, err := pair[1](t.Context(), other, dir, recipes.Options{Try: true}); !errors.Is(err, recipes.ErrTaken) {
			t.Fatalf("the second got %v", err)
		}
		release(t, h)
	}
}

func TestNestedLocksBlockNobody(t *testing.T) {
	c, other := session(t), session(t)
	all := lockers()
	all["slots"] = slots(1)
	for name, lock := range all {
		dir := "/" + t.Name() + "/" + name
		for _, nested := range []string{"job-0000000001", "leases", "00112233445566778899aabbccddeeff"} {
			_, err := recipes.Lock(t.Context(), other, dir+"/"+nested, recipes.Options{})
			testutil.Must(t, err)
		}
		makeEphemeral(t, c, dir+"/of-the-same-session")
		h, err := lock(t.Context(), c, dir, recipes.Options{Try: true})
		testutil.Must(t, err)
		release(t, h)
	}
}
