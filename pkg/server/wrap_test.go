package server

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

// nearWrap returns a data directory whose history ends at a zxid of epoch 1.
func nearWrap(t *testing.T, last int64, formerMember bool) string {
	dir := t.TempDir()
	store, err := storage.Open(storage.Options{DataDir: dir})
	testutil.Must(t, err)
	r, err := store.Recover(t.Context())
	testutil.Must(t, err)
	r.Tree.SetLastZxid(last)
	testutil.Must(t, store.Install(r.Tree.Snapshot(), nil))
	if formerMember {
		testutil.Must(t, store.WriteEpochs(storage.Epochs{Accepted: 1, Current: 1}))
	}
	testutil.Must(t, store.Close())
	return dir
}

// A standalone server counts on into the next epoch, and uses its counter 0. Its data must still found an ensemble.
func TestEnsembleAfterCounterWrap(t *testing.T) {
	const wrap, txns = 2 << 32, 3 // a session, a znode, and the end of the session
	for _, formerMember := range []bool{false, true} {
		for end := int64(wrap - 1); end < wrap+txns; end++ {
			t.Run(fmt.Sprintf("%#x, former member %t", end, formerMember), func(t *testing.T) {
				t.Parallel()
				dirs := []string{nearWrap(t, end-txns, formerMember), t.TempDir(), t.TempDir()}
				alone := run(t, dirs[0], freePort(t), "")
				c := alone.dial(t)
				_, err := c.Create("/alone", nil, 0, zk.WorldACL(zk.PermAll))
				testutil.Must(t, err)
				c.Close()
				eventually(t, "the session has ended", func() bool { return alone.pipeline.LastZxid() == end })
				testutil.Must(t, alone.stop())

				text := "initLimit=10\nsyncLimit=5\n"
				for i, dir := range dirs {
					text += fmt.Sprintf("server.%d=127.0.0.1:%d:%d\n", i+1, freePort(t), freePort(t))
					testutil.Must(t, os.WriteFile(filepath.Join(dir, "myid"), fmt.Appendln(nil, i+1), 0o600))
				}
				var members []*running
				for _, dir := range dirs {
					members = append(members, run(t, dir, freePort(t), text))
				}
				for _, m := range members {
					eventually(t, "all serve", m.pipeline.Serving)
					c := m.dial(t)
					stat, err := c.Set("/alone", nil, -1)
					if c.Close(); err != nil || stat.Mzxid>>32 <= end>>32 {
						t.Fatalf("a write: %+v, %v", stat, err)
					}
				}
			})
		}
	}
}
