package limits

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/need"
)

var check = testutil.Must

func open(t *testing.T, address string) *client.Client {
	t.Helper()
	return zkclient.Visit(t, client.Config{Servers: []string{address}, Timeout: time.Minute})
}

// An outcome is what a command printed.
type outcome struct {
	out, err string
	status   int
}

func (o outcome) String() string {
	return fmt.Sprintf("status %d\n%.600s\n%.600s", o.status, o.out, o.err)
}

// zkctl runs a command with some servers.
func zkctl(t *testing.T, servers string, args ...string) outcome {
	t.Helper()
	r := cli.Zkctl{Context: t.Context(), Split: true}.Run(t, append(args, "--servers", servers, "--timeout", "30s")...)
	return outcome{r.Out, r.Stderr, r.Status}
}

// expect checks the exit status, and that the output has some texts, whatever spaces are between their words.
func (o outcome) expect(t *testing.T, status int, texts ...string) {
	t.Helper()
	all := strings.Join(strings.Fields(o.out+" "+o.err), " ")
	for _, text := range texts {
		if o.status != status || !strings.Contains(all, text) {
			t.Errorf("want status %d and %q, got %v", status, text, o)
		}
	}
}

func TestLongListOfChildren(t *testing.T) {
	need.Integration(t)
	const children, nameSize, batch = 1120, 60_000, 16 // more than 64 MiB
	e := ensemble.Start(t, ensemble.Options{Config: map[string]string{"forceSync": "no", "maxSessionTimeout": "60000"}})
	c := open(t, e.Addr(1))
	_, err := c.Create(t.Context(), "/p", nil)
	check(t, err)
	for range children / batch {
		ops := make([]client.Op, batch)
		for i := range ops {
			ops[i] = client.CreateOp("/p/"+strings.Repeat("n", nameSize), []byte("x"), client.Sequential)
		}
		_, err := c.Multi(t.Context(), ops...)
		check(t, err)
	}
	if o := zkctl(t, e.Addr(1), "znode", "ls", "/p"); o.status != 0 || strings.Count(o.out, ",") != children-1 {
		t.Errorf("ls: %v", o)
	}
	zkctl(t, e.Addr(1), "znode", "du", "-d", "0", "/p").expect(t, 0, "1121 /p")
	if o := zkctl(t, e.Addr(1), "doctor"); !strings.Contains(o.out, "large-data") {
		t.Errorf("doctor: %v", o)
	}
	zkctl(t, e.Addr(1), "znode", "deleteall", "/p").expect(t, 0, "deleting 1121 znodes", "deleted 1121 znodes")
	zkctl(t, e.Addr(1), "znode", "stat", "/p").expect(t, 5, "does not exist")
}

// TestSequenceCounters reads a high counter from the log and from a snapshot, and lets it reach its end.
func TestSequenceCounters(t *testing.T) {
	e := ensemble.Start(t, ensemble.Options{Idle: true, Config: map[string]string{"snapCount": "2"}})
	e.StartWithCounter("/queue", math.MaxInt32-9)
	says := func(text string) {
		t.Helper()
		if o := zkctl(t, e.Addr(1), "doctor", "-o", "json"); text == "" && strings.Contains(o.out, "sequence-limit") || !strings.Contains(o.out, text) {
			t.Errorf("want %q, got %v", text, o)
		}
	}
	says("/queue is at 2147483638")
	c := open(t, e.Addr(1))
	for range 9 {
		made, err := c.Create(t.Context(), "/queue/n-", nil, client.Sequential)
		check(t, err)
		check(t, c.Delete(t.Context(), made, client.AnyVersion))
	}
	e.Stop(1)
	e.Restart(1)
	e.WaitAll()
	says("/queue has reached its limit")
	c = open(t, e.Addr(1))
	check(t, c.Delete(t.Context(), "/queue", client.AnyVersion))
	_, err := c.Create(t.Context(), "/queue", nil)
	check(t, err)
	says("")
}
