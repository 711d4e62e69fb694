package operators

import (
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/testbed"
)

// A world is the hosts, the two ensembles and the operator's machine of one seed.
type world struct {
	t     *testing.T
	seed  uint64
	tools *tools
	reach *reach

	story strings.Builder    // one line for each command or fault
	log   harness.Transcript // the same, with the output of the commands

	step int
	kind string     // of the step
	rand *rand.Rand // each step has its own, so a step that ends differently changes few later choices

	fixture  *fixture.Fixture
	hosts    []*host
	clusters [2]*cluster
	twins    bool  // the ensembles have the same ports and directories, so a host has room for only one
	sick     bool  // a host is on and has a sick disk
	full     *host // that host, if its disk is full

	dir     string // the operator's working directory
	release int    // index of the operator's zkctl in tools.releases
	secrets secrets
}

// A host is a host of the testbed, and what has happened to it.
type host struct {
	*testbed.Host
	index     int
	used      bool                    // it was booted since it got a new disk
	unmounted bool                    // it boots without its data disks
	owner     atomic.Pointer[cluster] // with twins, the ensemble that it is for
}

// A cluster is an ensemble, and what the test knows about it.
type cluster struct {
	label string // for the reader, and the directory of its inventories
	settings
	versions []*sheet // applied inventories; the last one is the current one
	backups  []backup
	ledger   *ledger
	writers  []*writer // by the index of the host

	changed    int      // the last step that changed its members or TLS
	unfinished *command // the last command that failed after a change, until one succeeds
	removed    bool     // it was uninstalled
	view       view     // from the last check
	memory     memory
	lastServed view // from the last check in which a server served
}

// settings are the parts of an inventory that no step changes.
type settings struct {
	name       string // "" for the default
	hostPrefix string
	dir        string // its directories are /etc/DIR, /var/lib/DIR and /var/log/DIR
	binary     string
	portOffset int
	listenAll  bool             // quorumListenOnAllIPs, with which the server of a clone can start
	secured    bool             // it has TLS and logins from the start
	apache     apachebed.Layout // with which it begins; "" if zkctl installs it
}

func (s settings) port() int       { return 2181 + s.portOffset }
func (s settings) confDir() string { return "/etc/" + s.dir }
func (s settings) dataDir() string { return "/var/lib/" + s.dir + "/zkdata" }
func (s settings) txnDir() string  { return "/var/lib/" + s.dir + "/zkdatalog" }
func (s settings) logDir() string  { return "/var/log/" + s.dir }

func (c *cluster) current() *sheet { return c.versions[len(c.versions)-1] }

func newWorld(t *testing.T, seed uint64, tools *tools, total *reach) *world {
	w := &world{t: t, seed: seed, tools: tools, reach: total, dir: t.TempDir(), secrets: secrets{current: firstPassword}}
	w.begin(0)
	return w
}

// begin starts a step.
func (w *world) begin(step int) {
	w.step, w.rand = step, rand.New(rand.NewPCG(w.seed, uint64(step)))
}

func (w *world) chance(percent int) bool { return w.rand.IntN(100) < percent }

// pick returns one of the choices, of which there must be at least one.
func pick[T any](w *world, choices []T) T { return choices[w.rand.IntN(len(choices))] }

// where returns the elements that pass a test.
func where[T any](all []T, test func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return !test(v) })
}

// write writes a file on the operator's machine.
func (w *world) write(path, text string) {
	path = filepath.Join(w.dir, path)
	testutil.WriteFile(w.t, path, text, 0o644)
}

func (w *world) other(c *cluster) *cluster {
	if c == w.clusters[0] {
		return w.clusters[1]
	}
	return w.clusters[0]
}

// isFor reports whether the ports and directories of an ensemble on a host are its own.
func (w *world) isFor(c *cluster, h *host) bool { return !w.twins || h.owner.Load() == c }

// members returns the hosts in the current inventory of an ensemble.
func (w *world) members(c *cluster) []*host { return w.hostsOf(c.current()) }

func (w *world) hostsOf(s *sheet) (hosts []*host) {
	for _, m := range s.members {
		hosts = append(hosts, w.hostAt(m.Address))
	}
	return hosts
}

func (w *world) hostAt(address string) *host {
	at := slices.IndexFunc(w.hosts, func(h *host) bool { return h.Addr.String() == address })
	if at < 0 {
		w.fail("an inventory has the address %q, which no host has", address)
	}
	return w.hosts[at]
}

// on returns the ensembles whose current inventory has a host.
func (w *world) on(h *host) []*cluster {
	return where(w.clusters[:], func(c *cluster) bool { return slices.Contains(w.members(c), h) })
}

// each calls do for all hosts concurrently.
func (w *world) each(hosts []*host, do func(*host) error) {
	harness.Each(w.t, hosts, do)
}
