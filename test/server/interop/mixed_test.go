package interop

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
)

// A kind is the program of a server: zkctl, or Apache's server of a release
// line.
type kind string

const (
	ours      kind = "zkctl"
	apache    kind = "Apache's 3.8" // Debian's
	apache34  kind = "Apache's " + ensemble.Line34
	apache39  kind = "Apache's " + ensemble.Line39
	reference kind = "Apache's " + ensemble.Reference // for tests that compare answers exactly
)

// version returns the start of the version that an Apache server reports, or ""
// for zkctl.
func (k kind) version() string {
	_, version, _ := strings.Cut(string(k), " ")
	return version
}

// launcher returns a launcher for servers of this kind. The test is skipped if
// they are not available.
func (k kind) launcher(t *testing.T) ensemble.Launcher {
	t.Helper()
	var start ensemble.Launcher
	switch k {
	case ours:
		return ensemble.Zkctl(t)
	case apache:
		start = ensemble.Java(t)
	default:
		const logger = "org.slf4j.simpleLogger.log."
		start = ensemble.JavaOf(t, k.version(), logger+commitProcessor+"=info", logger+learner+"=info", logger+learnerHandler+"=info")
	}
	return func(config string) *exec.Cmd {
		removeEmptyLogs(t, filepath.Join(filepath.Dir(config), "zkdatalog", "version-2"))
		cmd := start(config)
		for _, line := range onlyProperties.FindAllString(string(testutil.ReadFile(t, config)), -1) {
			cmd.Args = slices.Insert(cmd.Args, 1, "-D"+strings.Replace(line, "multiAddress.", "zookeeper.multiAddress.", 1))
		}
		return cmd
	}
}

// onlyProperties matches the lines of zoo.cfg that Apache's server also needs on its command line.
var onlyProperties = regexp.MustCompile(`(?m)^(java\.security\.auth\.login\.config|multiAddress\.enabled)=.*`)

// removeEmptyLogs removes log files without a header, as operators have to do.
// Apache's server leaves such a file if it is killed while it creates it, and
// then does not start (ZOOKEEPER-1621).
func removeEmptyLogs(t *testing.T, dir string) {
	t.Helper()
	const header = 16
	files := testutil.Glob(t, filepath.Join(dir, "log.*"), 0)
	for _, file := range files {
		st, err := os.Stat(file)
		if err == nil && st.Size() < header {
			err = os.Remove(file)
		}
		testutil.Must(t, err)
	}
}

// kinds stores the kind of each server for its next start.
type kinds struct {
	launch map[kind]ensemble.Launcher

	mu   sync.Mutex
	kind map[int]kind // by sid
}

// newKinds returns the kinds of servers 1, 2 and so on. The servers can later
// change to the kinds in spare. The test is skipped if one of the kinds is not
// available.
func newKinds(t *testing.T, of []kind, spare ...kind) *kinds {
	t.Helper()
	k := &kinds{launch: make(map[kind]ensemble.Launcher), kind: make(map[int]kind)}
	for i, kind := range of {
		k.kind[i+1] = kind
	}
	for _, kind := range slices.Concat(of, spare) {
		if k.launch[kind] == nil {
			k.launch[kind] = kind.launcher(t)
		}
	}
	return k
}

// launcher starts a server as the kind that it has at that time.
func (k *kinds) launcher(sid int) ensemble.Launcher {
	return func(config string) *exec.Cmd { return k.launch[k.of(sid)](config) }
}

// has34 reports whether any server is of the line 3.4.
func (k *kinds) has34() bool {
	for sid := range k.kind {
		if before(k.of(sid).version(), 5) {
			return true
		}
	}
	return false
}

// options returns the options for servers whose kind can change between starts.
// observers is the number of observers, which are the last servers. Snapshots
// are taken often. If a follower of any kind misses the election, Apache's
// leader waits for it for initLimit before it starts a new election, so
// initLimit is only 5 s.
func (k *kinds) options(observers int) ensemble.Options {
	o := options(len(k.kind) - observers)
	o.Observers = observers
	delete(o.Config, "fastFailover") // the default must work beside Apache's servers
	o.Config["snapCount"], o.Config["extendedTypesEnabled"], o.Config["initLimit"] = "100", "true", "25"
	o.Launch, o.Idle = k.launcher, true
	return o
}

// prepare writes the files of servers that connect to each other without relays. It does not start them.
func (k *kinds) prepare(t *testing.T, config settings) *ensemble.Ensemble {
	t.Helper()
	o := k.options(0)
	maps.Copy(o.Config, config)
	return withoutRelays(t, o)
}

// start starts such servers, and creates the znodes that tests need.
func (k *kinds) start(t *testing.T) *ensemble.Ensemble {
	t.Helper()
	e := k.prepare(t, nil)
	e.RestartAll()
	createCommonZnodes(t, dial(t, e.Addr(1)), !k.has34())
	return e
}

// startRelayed starts servers that can be cut off. This many of them are
// observers. If silence is set, they notice a silent server soon.
func (k *kinds) startRelayed(t *testing.T, observers int, silence bool) *ensemble.Ensemble {
	t.Helper()
	o := k.options(observers)
	o.Patience = 5 * time.Second
	if silence {
		delete(o.Config, "syncLimit")
	}
	e := ensemble.Start(t, o)
	e.RestartAll()
	createCommonZnodes(t, dial(t, e.Addr(1)), !k.has34())
	return e
}

// createCommonZnodes creates the parent znodes that tests need, and one znode
// of each less common type. If all is set, this includes the types of version
// 3.5, which all servers must support.
func createCommonZnodes(t *testing.T, c *goClient, all bool) {
	t.Helper()
	for _, path := range []string{"/moving", "/multi", "/common"} {
		c.create(path, "", 0)
	}
	if all {
		_, err := c.CreateContainer("/common/container", []byte("c"), 4, open)
		wantErr(t, "container", err, nil)
		_, err = c.CreateTTL("/common/ttl", nil, zk.FlagTTL, open, time.Hour)
		wantErr(t, "TTL", err, nil)
	} else {
		c.create("/common/container", "c", 0)
	}
	_, err := c.Create("/common/read-only", []byte("r"), 0, zk.WorldACL(zk.PermRead|zk.PermAdmin))
	wantErr(t, "create with an ACL", err, nil)
	_, err = c.SetACL("/common/container", append(zk.DigestACL(zk.PermAll, "u", "p"), zk.WorldACL(zk.PermRead)...), -1)
	wantErr(t, "setACL", err, nil)
	c.sync()
}

// withoutRelays prepares servers, and removes the relays from every zoo.cfg. All
// then have the same one, as in a real migration, and a server that is not running
// refuses connections. A relay would accept and close them: the learner would
// look for a leader again, and Apache's leader would wait for it for initLimit.
func withoutRelays(t *testing.T, o ensemble.Options) *ensemble.Ensemble {
	t.Helper()
	o.Idle = true
	e := ensemble.Start(t, o)
	replaceInAll(t, e, `(?m)^(server\.(\d)=127\.\d+\.\d+)\.\d+:`, "$1.$2:")
	return e
}

// replaceIn replaces the matches of a pattern in a server's zoo.cfg.
func replaceIn(t *testing.T, e *ensemble.Ensemble, sid int, pattern, by string) {
	t.Helper()
	testutil.EditFile(t, filepath.Join(e.Dir(sid), "zoo.cfg"), func(cfg string) string { return regexp.MustCompile(pattern).ReplaceAllString(cfg, by) })
}

func replaceInAll(t *testing.T, e *ensemble.Ensemble, pattern, by string) {
	t.Helper()
	for sid := 1; sid <= e.Len(); sid++ {
		replaceIn(t, e, sid, pattern, by)
	}
}

func (k *kinds) of(sid int) kind {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.kind[sid]
}

// swap kills a standalone server, and starts one of another kind on its files.
func (k *kinds) swap(e *ensemble.Ensemble, to kind) {
	e.Kill(1)
	k.set(1, to)
	e.RestartAll()
}

func (k *kinds) set(sid int, to kind) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.kind[sid] = to
}
