package interop

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

// Whole ensembles change from Apache's server to zkctl and back on the same
// files, and are killed each time. The files include logs, snapshots with each
// compression that a release line supports, both epochs, and the files of a
// changed membership. With 3.5 and later, the ensemble has one server. With
// 3.4, which supports neither membership changes nor compression, it needs at
// least two.
func TestDataDirectories(t *testing.T) {
	for _, x := range []struct {
		line   kind
		method string // snapshot.compression.method
		suffix string
		always bool
	}{
		{apache34, "", "", true},
		{apache, "", "", false}, {apache, "gz", ".gz", false}, {apache, "snappy", ".snappy", false},
		{apache39, "", "", false}, {apache39, "gz", ".gz", false}, {apache39, "snappy", ".snappy", true},
	} {
		t.Run(string(x.line)+" "+x.method, func(t *testing.T) {
			sample.Case(t, x.always)
			exchangeDirectories(t, x.line, x.method, x.suffix)
		})
	}
}

func exchangeDirectories(t *testing.T, line kind, method, suffix string) {
	d := newDirectories(t, line, method)
	for i, to := range []kind{ours, line, ours} {
		d.fill(fmt.Sprintf("/fill-%d", i), suffix)
		d.remember(i%2 == 0)
		d.become(to)
		d.look()
	}
	before := sameTrees(t, d.e)
	d.become(line)
	compareTrees(t, "the same disks before and as "+string(line), before, sameTrees(t, d.e))
	checkDigests(t, d.e)
}

// directories holds an ensemble whose servers all change their kind at the same
// time.
type directories struct {
	t       *testing.T
	k       *kinds
	e       *ensemble.Ensemble
	c       *movingClient
	dynamic bool // whether the membership can change

	epoch  int64  // epoch of the last leader
	member string // the last configuration
}

func newDirectories(t *testing.T, line kind, method string) *directories {
	t.Helper()
	d := &directories{t: t, dynamic: !before(line.version(), 5)}
	if d.dynamic {
		d.k = newKinds(t, []kind{line}, ours)
		o := d.k.options(0)
		o.Direct = true
		o.Config["standaloneEnabled"], o.Config["reconfigEnabled"], o.Config["skipACL"] = "false", "true", "yes"
		if method != "" {
			o.Config["snapshot.compression.method"] = method
		}
		d.e = ensemble.Start(t, o)
	} else {
		d.k = newKinds(t, []kind{line, line}, ours)
		d.e = d.k.prepare(t, nil)
	}
	d.e.RestartAll()
	createCommonZnodes(t, dial(t, d.e.Addr(1)), d.dynamic)
	d.c = newMovingClient(t, d.e, 1)
	return d
}

// fill writes until the current kind has written a snapshot, and checks the
// suffix of its name.
func (d *directories) fill(dir, suffix string) {
	d.t.Helper()
	now := nextSnapshot(d.t, d.e, func() { createMany(d.t, d.c.goClient, dir, 250) })
	if now != storage.SnapshotName(zxidOf(now))+suffix {
		d.t.Errorf("the snapshot is %s, want the suffix %q", now, suffix)
	}
	d.t.Logf("%s wrote %s", d.k.of(1), now)
}

// remember adds or removes an observer that does not exist, and records the
// configuration that the next kind must have.
func (d *directories) remember(joins bool) {
	d.t.Helper()
	if d.dynamic {
		joining, leaving := []string{"server.9=127.0.0.1:1:2:observer;127.0.0.1:3"}, []string(nil)
		if !joins {
			joining, leaving = nil, []string{"9"}
		}
		_, err := d.c.IncrementalReconfig(joining, leaving, -1)
		wantErr(d.t, "reconfig", err, nil)
		d.c.sync()
		d.member, _ = d.c.get("/zookeeper/config")
		if strings.Contains(d.member, "server.9=") != joins {
			d.t.Errorf("the configuration is %q", d.member)
		}
	}
}

// become kills all servers and starts servers of another kind on their files.
func (d *directories) become(to kind) {
	d.t.Helper()
	d.epoch = int64(d.e.Status(d.e.WaitLeader()).Zxid) >> 32
	d.e.KillAll()
	for sid := 1; sid <= d.e.Len(); sid++ {
		for _, name := range []string{"acceptedEpoch", "currentEpoch"} {
			if got := d.epochFile(sid, name); got != d.epoch {
				d.t.Errorf("%s left an %s of %d on server %d that served in %d", d.k.of(sid), name, got, sid, d.epoch)
			}
		}
		d.k.set(sid, to)
	}
	d.e.RestartAll()
	d.c.waitSession()
}

func (d *directories) epochFile(sid int, name string) int64 {
	d.t.Helper()
	text := testutil.ReadFile(d.t, filepath.Join(d.e.Dir(sid), "zkdata", "version-2", name))
	line, _, _ := strings.Cut(string(text), "\n") // zkctl writes a checksum in the second line, which Apache's server does not read
	epoch, err := strconv.ParseInt(line, 10, 64)
	testutil.Must(d.t, err)
	return epoch
}

// look checks that the state is the one that the other kind left.
func (d *directories) look() {
	d.t.Helper()
	d.c.whole()
	d.c.multi()
	if now := int64(d.e.Status(d.e.WaitLeader()).Zxid) >> 32; now <= d.epoch {
		d.t.Errorf("%s leads in epoch %d, the other kind led in %d", d.k.of(1), now, d.epoch)
	}
	checkDigests(d.t, d.e)
	if !d.dynamic {
		return
	}
	if now, _ := d.c.get("/zookeeper/config"); !slices.Equal(sortedLines(now), sortedLines(d.member)) {
		d.t.Errorf("%s has the configuration %q, the other kind had %q", d.k.of(1), now, d.member)
	}
	cfg, err := os.ReadFile(filepath.Join(d.e.Dir(1), "zoo.cfg"))
	_, version, _ := strings.Cut(d.member, "version=")
	if err != nil || !strings.Contains(string(cfg), "zoo.cfg.dynamic."+version) {
		d.t.Errorf("zoo.cfg does not name the file of version %s: %v\n%s", version, err, cfg)
	}
}

func sortedLines(text string) []string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	slices.Sort(lines)
	return lines
}
