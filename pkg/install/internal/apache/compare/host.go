package compare

import (
	"cmp"
	"maps"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/serverid"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// Host is what was found on a host.
type Host struct {
	Configs []Config                // of all installations; they need not be related to the inventory
	Dirs    map[string]Dir          // by path: those of the inventory, of Configs, and others nearby
	Names   map[string][]netip.Addr // host names, as the host resolves them
	Own     []netip.Addr            // of its network interfaces
}

// Use says how certain it is that a server uses a zoo.cfg.
type Use int

// Uses, the least certain first.
const (
	Found   Use = iota // the file exists
	Named              // a unit or a script names it
	InPlace            // the new zoo.cfg replaces it, and the installation moves data out of its directories
	Running            // a process runs with it
)

// A Config is a zoo.cfg with the file of its members.
type Config struct {
	File     string
	Use      Use
	Process  string // the id of the process, if Use is Running
	Modified time.Time

	Properties []config.Property // of zoo.cfg, and then of its dynamic file
	Flags      []config.Property // -D options of the process, or of the files that start it
	ID         int               // in myid; 0 if it is not known
	WorkingDir string            // to which its paths are relative
}

// Get returns the value of a key, or "". The last line with that key counts.
func (c Config) Get(key string) string {
	return strings.TrimSpace(lists.Last(c.Properties, func(p config.Property) bool { return strings.TrimSpace(p.Key) == key }).Value)
}

// Path returns the value of a key as an absolute path, or "".
func (c Config) Path(key string) string {
	switch p := c.Get(key); {
	case p == "":
		return ""
	case path.IsAbs(p):
		return path.Clean(p)
	default:
		return path.Join(c.WorkingDir, p)
	}
}

// Dirs returns the directories of the snapshots and of the transaction logs.
func (c Config) Dirs() (data, logs string) {
	return c.Path("dataDir"), cmp.Or(c.Path("dataLogDir"), c.Path("dataDir"))
}

// Members returns the servers in the file, by id.
func (c Config) Members() []config.Server {
	byID := make(map[int64]config.Server)
	for _, s := range serverid.MembersOf(c.Properties) {
		byID[s.ID] = s
	}
	return slices.SortedFunc(maps.Values(byID), func(a, b config.Server) int { return cmp.Compare(a.ID, b.ID) })
}

// A Dir is a directory that may have snapshots or transaction logs.
type Dir struct {
	Path string
	Real string // the path of its version-2 without symbolic links; "" if there is none

	Snapshots     bool
	Logs          bool
	SnapshotCount int
	Zxid          int64  // of the newest snapshot
	MyID          string // the content of myid; "" if there is none
	Taken         bool   // it belongs to another server of zkctl or of the inventory

	Elected time.Time       // when the server last joined an ensemble; zero if it never did
	Members []config.Server // in the newest snapshot; nil if unknown
}

func (d Dir) hasFiles() bool { return d.Snapshots || d.Logs }

// is reports whether two paths lead to the same data.
func (d Dir) is(other Dir) bool { return d.Path == other.Path || d.Real != "" && d.Real == other.Real }

func (h Host) dir(p string) Dir {
	d := h.Dirs[p]
	d.Path = p
	return d
}
