package acltree

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"

	"github.com/zkctl/zkctl/internal/acl"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/test/ensemble"
)

func TestMain(m *testing.M) { os.Exit(ensemble.Main(m)) }

var must = testutil.Must

func open(t *testing.T, address string) *client.Client {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), ensemble.Patience)
	defer cancel()
	c, err := client.Open(ctx, client.Config{Servers: []string{address}})
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// rootRule leaves all permissions to the clients of the test.
func rootRule(t *testing.T) []Rule {
	t.Helper()
	list, err := acl.Parse("ip:127.0.0.0/8:cdrwa")
	must(t, err)
	return []Rule{{Path: "/", ACL: list}}
}

func TestZnodesComeAndGo(t *testing.T) {
	c, rules := open(t, ensemble.Start(t, ensemble.Options{}).Addr(1)), rootRule(t)
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	for i := range 32 {
		parent := fmt.Sprint("/p", i)
		_, err := c.Create(ctx, parent, nil)
		must(t, err)
		wg.Go(func() {
			for ctx.Err() == nil { // an error only ends a round early
				_, _ = c.Create(ctx, parent+"/a", nil)
				_, _ = c.Create(ctx, parent+"/a/b", nil)
				_ = c.Delete(ctx, parent+"/a/b", -1)
				_ = c.Delete(ctx, parent+"/a", -1)
			}
		})
	}
	for range 20 {
		must(t, Apply(ctx, c, rules[0], rules))
		_, err := Compare(ctx, c, rules[0], rules)
		must(t, err)
	}
	for i := range 32 {
		if list, _, err := c.ACL(ctx, fmt.Sprint("/p", i)); err != nil || !slices.Equal(list, rules[0].ACL) {
			t.Errorf("/p%d: %v, %v", i, list, err)
		}
	}
}

// Both kinds of servers keep the ACLs of their own znodes, and agree on the digest of the tree.
func TestSystemZnodesWithApache(t *testing.T) {
	if testing.Short() {
		t.Skip("starts Java")
	}
	java := ensemble.Java(t)
	e := ensemble.Start(t, ensemble.Options{Servers: 3, Launch: func(sid int) ensemble.Launcher {
		return map[int]ensemble.Launcher{1: java}[sid]
	}})
	ctx, rules, c := t.Context(), rootRule(t), open(t, e.Addr(2))
	before, _, err := c.ACL(ctx, members)
	must(t, err)
	must(t, Apply(ctx, c, rules[0], rules))
	for round := range 2 {
		if round > 0 {
			e.RestartAll()
			e.WaitAll()
		}
		for sid := 1; sid <= e.Len(); sid++ {
			c := open(t, e.Addr(sid))
			_, err := c.Set(ctx, "/", nil, -1) // a write makes the servers compare their digests
			must(t, err)
			for znode, want := range map[string][]client.ACL{system: rules[0].aclOf(system), quotas: rules[0].aclOf(system), members: before} {
				if list, _, err := c.ACL(ctx, znode); err != nil || !same(list, want) || !acl.Everybody(list, client.PermRead) {
					t.Errorf("server %d, %s: %v, %v", sid, znode, list, err)
				}
			}
			answer, err := fourletter.Client{}.Ask(ctx, e.Addr(sid), fourletter.Mntr)
			must(t, err)
			mntr, err := fourletter.ParseMntr(answer)
			must(t, err)
			if n, ok := mntr.Int("digest_mismatches_count"); !ok || n > 0 {
				t.Errorf("server %d counts %d digest mismatches (told: %t)", sid, n, ok)
			}
			must(t, c.Close())
		}
	}
}
