package halfdead

import (
	"bytes"
	"flag"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

var reopenings = flag.Int("ports.trials", 3, "how often TestPortsOpenAgain closes the quorum ports")

// TestPortsOpenAgain closes all quorum ports for 4 to 30 s, and opens those of a quorum. It logs how soon that serves.
func TestPortsOpenAgain(t *testing.T) {
	testbed.Need(t)
	sample.Omit(t)
	t.Parallel()
	e, ctx := start(t, Options{Servers: 3}), t.Context()
	const closed = " ipproto tcp sport 2888 blackhole"
	var took []time.Duration
	for trial := range *reopenings {
		before, err := e.awaitLeader(ctx, 0)
		must(t, err)
		for sid := range e.servers {
			rule(t, e, sid, "add"+closed)
		}
		time.Sleep(4*time.Second + time.Duration(trial)*3700*time.Millisecond%(26*time.Second)) // the length of the fault
		last := 1 + trial%3
		quorum := slices.DeleteFunc([]int{1, 2, 3}, func(sid int) bool { return sid == last })
		for _, sid := range quorum {
			rule(t, e, sid, "del"+closed)
		}
		began := time.Now()
		serveAfter(t, e, before, quorum)
		took = append(took, time.Since(began).Round(100*time.Millisecond))
		rule(t, e, last, "del"+closed)
	}
	slices.Sort(took)
	t.Logf("they serve after %v", took)
}

// TestFavoriteWithoutLink: a follower has no connection at all to the favorite, so it cannot even try its quorum port.
func TestFavoriteWithoutLink(t *testing.T) {
	testbed.Need(t)
	sample.Omit(t)
	t.Parallel()
	e, ctx := start(t, Options{Servers: 3, config: "syncLimit=1\n"}), t.Context()
	before, err := e.awaitLeader(ctx, 0)
	must(t, err)
	favorite, follower := 1+before.sid%3, 1+(before.sid+1)%3
	e.servers[favorite].kill()
	mode := func(sid int) string {
		a, _ := hostclient.Srvr(ctx, e.net.Node(0), e.addr(sid), answerLimit) // it may not serve
		return string(a.Mode)
	}
	testutil.AppendFile(t, e.servers[favorite].path("zoo.cfg"), "leaderPriority=10\n")
	must(t, e.run(favorite))
	must(t, await(ctx, "the favorite to follow", func() bool { return mode(favorite) == "follower" }))
	block := func(verb string) {
		for from, to := range map[int]int{favorite: follower, follower: favorite} {
			address := e.net.Node(to).Addr.String()
			rule(t, e, from, verb+" to "+address+" blackhole")
			must(t, e.net.Node(from).Command(ctx, "ss", "--kill", "dst", address).Run()) // as keepalive would after a minute
		}
	}
	block("add")
	must(t, await(ctx, "the leader to ask its followers", func() bool {
		log, _ := os.ReadFile(e.servers[before.sid].path("server.log")) // or else the time runs out
		return bytes.Count(log, []byte("a higher leaderPriority")) > 1 || mode(favorite) == "leader"
	}))
	if got := mode(follower); got != "follower" || mode(favorite) == "leader" {
		t.Fatalf("the favorite has taken over; the server that cannot reach it has the mode %q", got)
	}
	block("del")
	must(t, await(ctx, "the favorite to lead", func() bool { return mode(favorite) == "leader" }))
}
