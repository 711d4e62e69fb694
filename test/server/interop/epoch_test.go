package interop

import (
	"path/filepath"
	"strconv"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
)

// Each command that gives up writes moves the zxids above all earlier ones, and Apache's servers read the result.
func TestLaterEpoch(t *testing.T) {
	k := newKinds(t, []kind{ours, ours, ours}, apache)
	e := k.start(t)
	var last int64
	grows := func(path string) {
		t.Helper()
		c := dial(t, e.Addr(1))
		defer c.Close()
		c.create(path, "", 0)
		_, stat, err := c.Get(path)
		if err != nil || stat.Czxid <= last || last != 0 && stat.Czxid>>32 < 1<<20 {
			t.Fatalf("%s was created at %#x after %#x: %v", path, stat.Czxid, last, err)
		}
		last = stat.Czxid
	}
	on := func(sid int, verb string, args ...string) {
		t.Helper()
		cli.Must(t, append([]string{"server", verb, "--config", filepath.Join(e.Dir(sid), "zoo.cfg"), "--yes"}, args...)...)
	}
	stop := func() {
		e.WaitLevel()
		for sid := 1; sid <= e.Len(); sid++ {
			e.Stop(sid)
		}
	}
	grows("/first")
	stop()
	dir := t.TempDir()
	cli.Must(t, "snapshot", "create", "--to", dir, filepath.Join(e.Dir(1), "zkdata"), filepath.Join(e.Dir(1), "zkdatalog"))
	snapshot := testutil.GlobOne(t, filepath.Join(dir, "snapshot.*"))

	for _, flags := range [][]string{nil, {"--expire-sessions"}} {
		on(1, "force-new-ensemble", flags...)
		on(2, "rejoin", "--force")
		on(3, "rejoin", "--force")
		e.RestartAll()
		grows("/forced" + string(rune('a'+len(flags))))
		stop()
	}

	for sid := 1; sid <= e.Len(); sid++ { // each reads the clock at another time
		on(sid, "restore", "--history", "7", snapshot)
	}
	e.RestartAll()
	grows("/restored")
	stop()

	for sid := 1; sid <= e.Len(); sid++ { // Apache's leader does not step down for a server with a later epoch
		on(sid, "restore", "--history", "8", "--epoch", strconv.FormatInt(last>>32+100, 10), snapshot)
	}
	k.set(2, apache)
	k.set(3, apache)
	e.RestartAll()
	grows("/restored")
	sameTrees(t, e)
}
