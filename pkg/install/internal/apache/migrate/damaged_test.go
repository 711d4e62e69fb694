package migrate

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

// A full disk leaves half of the snapshot that a follower got from its leader. The advice must work for an Apache server.
func TestHalfASnapshot(t *testing.T) {
	sample.Long(t)
	b := startBed(t, ensemble.Line34, "3.4.14", 3, nil)
	more, _ := b.write()
	more()
	sid, leader := b.Follower(), b.Leader()
	b.Kill(sid)
	more()
	put(t, fmt.Sprintf("%s/zkdata/version-2/snapshot.%x", b.Dir(sid), int64(b.Status(leader).Zxid)), "ZKSN\x00\x00\x00\x02 and then the disk was full")
	err := b.copies[sid].Prepare(t.Context())
	if !errors.Is(err, errDamaged) || strings.Contains(err.Error(), "rejoin") {
		t.Fatalf("got %v", err)
	}
	says(t, err, fmt.Sprint("run zkctl start --only zk", sid))
	b.Restart(sid)
	ensemble.Eventually(t, "a copy", func() bool { return b.copies[sid].Prepare(t.Context()) == nil })
	must(t, b.compare())
}
