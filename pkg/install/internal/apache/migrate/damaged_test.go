package migrate

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/install/problem"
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

// The comparison must report the damage with its advice. A turn must still take it for a difference, and put the old server back.
func TestComparisonMeetsADamagedLog(t *testing.T) {
	sample.Long(t)
	b := startBed(t, ensemble.Line34, "3.4.14", 3, nil)
	more, stop := b.write()
	more()
	stop()
	sid := b.Follower()
	logs, err := filepath.Glob(b.Dir(sid) + "/zkdatalog/version-2/log.*")
	must(t, err)
	data := testutil.ReadFile(t, logs[0])
	copy(data[40:], "damage") // the zxid of the first record
	put(t, logs[0], string(data))
	put(t, filepath.Dir(logs[0])+"/log.ff00000001", "") // only the newest log of a running server may end badly

	err = b.compare()
	if d, ok := errors.AsType[*Difference](err); !ok || !slices.Equal(d.Servers, []string{fmt.Sprint("zk", sid)}) {
		t.Fatalf("got %v", err)
	}
	if text, do := err.Error(), problem.Remedy(err); !strings.Contains(text, "the files are damaged") || strings.Contains(text, "differ") ||
		!strings.Contains(do, "Damaged files") {
		t.Errorf("got %v\ntry: %s", err, do)
	}
}
