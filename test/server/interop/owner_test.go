package interop

import (
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil/gozk"
	"github.com/zkctl/zkctl/test/ensemble"
)

// A follower joins an Apache leader a second time. A connection that reads afterwards can write, too.
func TestWriteAfterRejoiningApache(t *testing.T) {
	const java = 3
	o := holding(longHold)
	o.Launch = launch(t, ours, ours, apache)
	e := ensemble.Start(t, o)
	lead(t, e, java)
	c := gozk.Client{Timeout: 40 * time.Second}.Dial(t, e.Addr(1))
	reads := func() bool { _, _, err := c.Exists("/"); return err == nil }
	terms := func() int { return strings.Count(e.Log(1), "serving clients") }
	ensemble.Eventually(t, "a session", reads)
	before := terms()
	e.Reset(1, java)
	ensemble.Eventually(t, "server 1 to serve the client again", func() bool { return terms() > before && reads() })
	if _, err := c.Set("/", nil, -1); err != nil {
		t.Errorf("the first write: %v", err)
	}
}
