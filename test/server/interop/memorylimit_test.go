package interop

import (
	"slices"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/test/ensemble"
)

// Each client writes until the server refuses it for lack of memory, and must keep its connection and its session.
func TestMemoryLimit(t *testing.T) {
	for name, prepare := range map[string]func(*testing.T) program{
		"Java":  func(t *testing.T) program { return javaClient(t, "FullClient") },
		"C":     func(t *testing.T) program { return compileC(t, "full.c") },
		"kazoo": func(t *testing.T) program { return kazoo(t, "full") },
	} {
		t.Run(name, func(t *testing.T) {
			p := prepare(t)
			e := setup{config: settings{"memoryLimitInMb": "64", "forceSync": "no"}}.start(t, ours)
			c := openClient(t, e.Addr(1))
			if out, want := p.output(t, e.Addr(1)), "create -1\nmulti -1\nsession kept\n"; out != want {
				t.Fatalf("got:\n%swant:\n%s", out, want)
			}
			reported := func(code condition.Code) bool {
				return slices.ContainsFunc(e.Status(1).Conditions, func(c condition.Condition) bool { return c.Code == code })
			}
			ensemble.Eventually(t, "memory-full", func() bool { return reported(condition.MemoryFull) })
			if name != "kazoo" { // the rest does not depend on the client
				return
			}
			names, _, err := c.Children(t.Context(), "/")
			for _, name := range names[:len(names)/2] {
				if err == nil {
					err = c.Delete(t.Context(), "/"+name, client.AnyVersion)
				}
			}
			testutil.Must(t, err)
			ensemble.Eventually(t, "the end of the conditions", func() bool { return !reported(condition.MemoryFull) && !reported(condition.MemoryLow) })
			if _, err := c.Create(t.Context(), "/again", nil); err != nil {
				t.Error(err)
			}
		})
	}
}
