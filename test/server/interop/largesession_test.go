package interop

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

var ephemerals = flag.Int("interop.ephemerals", 8000, "ephemerals of the session in TestLargeSessionEnds")

// The paths of a session's ephemerals are longer than any transaction that an Apache server reads.
// The session ends without an election, and all servers can read their logs afterwards.
func TestLargeSessionEnds(t *testing.T) {
	for i, of := range [][]kind{{apache34, apache39, ours}, {ours, ours, ours}, {apache, apache, ours}} {
		t.Run(fmt.Sprint(of), func(t *testing.T) {
			sample.Case(t, i == 0)
			e := newKinds(t, of).prepare(t, settings{"snapCount": "1000000", "syncLimit": "50"})
			e.RestartAll()
			for leader := e.WaitLeader(); leader != 3; leader = e.WaitLeader() {
				openClient(t, e.Addr(3)).Leave() // after a transaction, all have the same zxid, and the highest id leads next
				e.WaitLevel()
				crashLeader(e, leader)
			}

			owner := openClient(t, e.Addr(3))
			createEphemerals(t, owner, "/large", *ephemerals)
			epoch := owner.LastZxid() >> 32
			refuseLongACLs(t, openClient(t, e.Addr(2)))
			other := openClient(t, e.Addr(2))
			began := time.Now()
			if err := owner.Close(); err != nil && !errors.Is(err, context.DeadlineExceeded) { // it waits for two seconds only
				t.Fatal(err)
			}
			_, err := other.Set(t.Context(), "/large", nil, client.AnyVersion)
			testutil.Must(t, err)
			t.Logf("the write of another client was answered %v after the session began to end", time.Since(began))
			wantEmpty(t, e, "/large")
			for sid := 1; sid <= 3; sid++ {
				if now := int64(e.Status(sid).Zxid) >> 32; now != epoch {
					t.Errorf("server %d is in epoch %d, was %d", sid, now, epoch)
				}
				if log := e.Log(sid); strings.Contains(log, "Unreasonable length") || strings.Contains(log, "Unexpected extra paths") ||
					strings.Contains(log, "Digests are not matching") {
					t.Errorf("server %d complains: %.2000s", sid, log[max(len(log)-2000, 0):])
				}
			}
			e.KillAll()
			e.RestartAll()
			wantEmpty(t, e, "/large")
		})
	}
}

func openClient(t *testing.T, address string) *client.Client {
	t.Helper()
	return zkclient.Visit(t, client.Config{Servers: []string{address}, Timeout: 40 * time.Second})
}

// createEphemerals creates a parent, and ephemerals below it with paths of about 350 bytes.
func createEphemerals(t *testing.T, c *client.Client, parent string, n int) {
	t.Helper()
	ops := []client.Op{client.CreateOp(parent, nil)}
	for i := range n {
		ops = append(ops, client.CreateOp(fmt.Sprintf("%s/%0343d", parent, i), nil, client.Ephemeral))
	}
	for batch := range slices.Chunk(ops, 1000) {
		_, err := c.Multi(t.Context(), batch...)
		testutil.Must(t, err)
	}
}

// refuseLongACLs sends a request of 5 KB whose transaction would have 5 MB.
func refuseLongACLs(t *testing.T, c *client.Client) {
	t.Helper()
	testutil.Must(t, c.AddAuth(t.Context(), "digest", []byte(strings.Repeat("u", 50000)+":secret")))
	op := client.CreateOp("/acl", nil, client.Sequential, client.WithACL(client.CreatorACL()...))
	if _, err := c.Multi(t.Context(), slices.Repeat([]client.Op{op}, 100)...); !errors.Is(err, proto.ErrBadArguments) {
		t.Errorf("a multi with 5 MB of ACLs: %v", err)
	}
}

func wantEmpty(t *testing.T, e *ensemble.Ensemble, parent string) {
	t.Helper()
	for _, address := range e.Addrs() {
		c := openClient(t, address)
		testutil.Must(t, c.Sync(t.Context(), parent))
		if stat, err := c.Stat(t.Context(), parent); err != nil || stat.NumChildren != 0 {
			t.Errorf("%s has %d ephemerals left: %v", address, stat.NumChildren, err)
		}
	}
}
