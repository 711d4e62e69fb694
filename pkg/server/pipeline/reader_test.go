package pipeline

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// TestPrepareWhileApplying lets clients change the same znodes at the same time, so that writes
// are prepared while others are applied. Each transaction has the digest that the preparer
// expects, and the fixture checks that the tree had it.
func TestPrepareWhileApplying(t *testing.T) {
	for _, quotas := range []bool{false, true} {
		t.Run(fmt.Sprintf("quotas=%v", quotas), func(t *testing.T) { prepareWhileApplying(t, quotas) })
	}
}

func prepareWhileApplying(t *testing.T, quotas bool) {
	f := leader(t, nil)
	if quotas {
		c := f.connect()
		for _, path := range []string{"/a", "/zookeeper/quota/a", "/zookeeper/quota/a/zookeeper_limits"} {
			c.send(proto.OpCreate, createData(path, "count=3,bytes=-1"))
			if got := c.next(); got.Err != proto.OK {
				t.Fatalf("create %s: %v", path, got.Err)
			}
		}
		f.p.View(func(tr *tree.Tree) {
			if !tr.HasQuotas() {
				t.Fatal("the tree has no quota")
			}
		})
	}
	var all sync.WaitGroup
	for seed := range uint64(4) {
		c := f.connect()
		all.Go(func() {
			r := rand.New(rand.NewPCG(seed, 1))
			for range 100 {
				n := 1 + r.IntN(50)
				for range n {
					switch a := randomAction(r); {
					case a.op == proto.OpCheck:
						c.send(proto.OpMulti, multi(a.part(), randomAction(r).part()))
					default:
						c.send(a.op, a.body())
					}
				}
				for range n {
					if got := c.next(); got.Xid <= 0 {
						t.Errorf("answer to request %d", got.Xid)
					}
				}
			}
		})
	}
	all.Wait()
}
