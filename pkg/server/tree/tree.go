package tree

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// Paths of the znodes that every tree has.
const (
	SystemPath = "/zookeeper"
	QuotaPath  = "/zookeeper/quota"
	ConfigPath = "/zookeeper/config"
)

// Tree is the replicated state. The package comment describes concurrency.
type Tree struct {
	store
	opts      Options
	current   atomic.Uint32 // epoch; incremented by Snapshot, which readers may call
	lastZxid  int64
	replaying bool // see Replay

	sweep    sweep // see Compact
	parent   lastParent
	written  []string // used by PrefetchWritten
	acls     aclTable
	sessions *pmap[longKey, session]

	digest    digester
	digestLog []ZxidDigest // see noteDigest
	nodes     int          // including the root
	dataSize  int64        // see DataSize

	ephemerals     map[int64]owned // by session
	ephemeralCount int
	containers     owned
	ttls           owned
	quotas         map[string]struct{} // paths of znodes with a limit
	highCounters   map[string]struct{} // see noteCounter
}

// session is an entry of the session table; timeout is in ms.
type session struct {
	id      int64
	timeout int32
}

func (s session) key() longKey { return longKey(s.id) }

// New returns the tree of a server without transactions: the root, /zookeeper,
// /zookeeper/quota and /zookeeper/config.
func New(o Options) *Tree {
	t := newTree(o)
	t.ensureSystem()
	return t
}

// Options returns the options of the tree.
func (t *Tree) Options() Options { return t.opts }

func newTree(o Options) *Tree {
	t := &Tree{store: newStore(o), opts: o, nodes: 1, ephemerals: make(map[int64]owned), quotas: make(map[string]struct{})}
	t.current.Store(t.epoch)
	t.acls = newACLTable(&t.store)
	t.root = t.add("", []byte{}, false, &Persisted{}, t.acls.use(&t.store, nil).index)
	t.rehash("", t.root)
	return t
}

// ensureSystem creates missing system znodes (addConfigNode and the constructor of
// DataTree.java).
func (t *Tree) ensureSystem() {
	t.renew(t.current.Load())
	add := func(path string, aversion int32, acl []proto.ACL) {
		if _, ok := t.find(path); ok {
			return
		}
		parent, name, _ := split(path)
		p := Persisted{Aversion: aversion}
		if n, ok := t.find(parent); ok {
			t.create(n.ref, path, name, []byte{}, &p, t.acls.use(&t.store, acl))
		}
	}
	add(SystemPath, 0, nil)
	add(QuotaPath, 0, nil)
	add(ConfigPath, -1, []proto.ACL{{Perms: proto.PermRead, ID: proto.ID{Scheme: "world", ID: "anyone"}}})
}

// Find returns the znode at path; both "" and "/" are the root.
func (t *Tree) Find(path string) (Node, bool) { return t.find(path) }

// Get is Find with a pointer. It allocates unless it is inlined, which a compiler profile can prevent.
func (t *Tree) Get(path string) (*Node, bool) {
	n, ok := t.find(path)
	if !ok {
		return nil, false
	}
	return &n, true
}

// split divides a path into its parent ("" for the root) and the last name. It returns
// false for paths at which no znode can be created.
func split(path string) (parent, name string, ok bool) {
	i := strings.LastIndexByte(path, '/')
	if i < 0 || path == "/" {
		return "", "", false
	}
	parent, name = path[:i], path[i+1:]
	return parent, name, name != "" && parent != "/"
}

// create adds a znode to a parent that has no child with this name. The use of acl must
// already be counted.
func (t *Tree) create(parent uint32, path, name string, data []byte, p *Persisted, acl *aclEntry) uint32 {
	i := t.attach(parent, path, name, data, false, p, acl)
	t.enter(t.hashOf(path), i)
	return i
}

// attach is create without an entry in the hash table. With keep, the tree may keep data.
func (t *Tree) attach(parent uint32, path, name string, data []byte, keep bool, p *Persisted, acl *aclEntry) uint32 {
	i := t.add(name, data, keep, p, acl.index)
	r, x := t.edit(i), t.editExtra(parent)
	r.parent, r.older = parent, x.newest
	if x.newest != 0 {
		t.edit(x.newest).newer = i
	} else {
		x.oldest = i
	}
	x.newest = i
	x.children++
	t.noteChild(x, name)
	t.nodes++
	t.dataSize += int64(len(path) + len(data))
	t.index(i, p.Owner)
	t.rehash(path, i)
	return i
}

// detach removes a znode and all its descendants. Validated deletes have no descendants, but
// a replay over a snapshot that is ahead of the log may.
func (t *Tree) detach(path string, n Node) {
	if n.NumChildren() > 0 {
		var all []uint32
		n.walk(nil, func(_ []byte, n Node) bool {
			all = append(all, n.ref)
			return true
		})
		for _, i := range slices.Backward(all[1:]) {
			t.detachOne(t.path(i), t.node(i))
		}
	}
	t.detachOne(path, t.node(n.ref))
}

// detachOne removes a znode without children.
func (t *Tree) detachOne(path string, n Node) {
	t.acls.drop(&t.store, n.acl())
	t.nodes--
	t.dataSize -= int64(len(path) + len(n.SharedData()))
	t.digest.sum -= n.Digest()
	t.unindex(n.extra())
	r := *t.record(n.ref)
	t.leave(t.hashOf(path), n.ref)
	x := t.editExtra(r.parent)
	if r.older != 0 {
		t.edit(r.older).newer = r.newer
	} else {
		x.oldest = r.newer
	}
	if r.newer != 0 {
		t.edit(r.newer).older = r.older
	} else {
		x.newest = r.older
	}
	x.children--
	t.noteChild(x, path[strings.LastIndexByte(path, '/')+1:])
	t.drop(n.ref)
}

// LastZxid is the zxid of the newest transaction applied.
func (t *Tree) LastZxid() int64 { return t.lastZxid }

// SetLastZxid sets the zxid of the tree: after reading a snapshot, and at the start of an
// epoch.
func (t *Tree) SetLastZxid(zxid int64) { t.lastZxid = zxid }

// NodeCount is the number of znodes as Apache reports it: one more than there
// are paths, because DataTree.java has the root in its table twice.
func (t *Tree) NodeCount() int { return t.nodes + 1 }

// DataSize is the total length in bytes of all paths and data, as in
// zk_approximate_data_size.
func (t *Tree) DataSize() int64 { return t.dataSize + int64(len("/")+len(t.data(t.record(t.root)))) }

// Digest is the sum of the znodes' digests (AdHash.java).
func (t *Tree) Digest() uint64 { return t.digest.sum }

// EphemeralCount is the number of ephemerals.
func (t *Tree) EphemeralCount() int { return t.ephemeralCount }

// Ephemerals returns the paths of a session's ephemerals, sorted.
func (t *Tree) Ephemerals(session int64) []string {
	list := make([]string, 0, t.ephemerals[session].n)
	for i := range t.owned(t.ephemerals[session]) {
		list = append(list, t.path(i))
	}
	slices.Sort(list)
	return list
}

// SessionsWithEphemerals returns the sessions that own ephemerals, sorted.
func (t *Tree) SessionsWithEphemerals() []int64 {
	ids := make([]int64, 0, len(t.ephemerals))
	for id := range t.ephemerals {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// MostEphemerals returns the session that owns the most ephemerals, and their number. It is 0 without ephemerals.
func (t *Tree) MostEphemerals() (session int64, n int) {
	for id, o := range t.ephemerals {
		if o.n > n {
			session, n = id, o.n
		}
	}
	return session, n
}

// OrphanSessions returns the sessions that own ephemerals but are not in the session table,
// sorted. A server closes them before it serves alone or leads (ZooKeeperServer.loadData).
func (t *Tree) OrphanSessions() []int64 {
	return slices.DeleteFunc(t.SessionsWithEphemerals(), func(id int64) bool {
		_, ok := t.SessionTimeout(id)
		return ok
	})
}

// KillSession deletes a session and its ephemerals without a transaction. A starting leader
// does so for [Tree.OrphanSessions] at its last zxid.
func (t *Tree) KillSession(id int64) {
	t.renew(t.current.Load())
	for _, path := range t.Ephemerals(id) {
		t.deleteNode(path, t.lastZxid)
	}
	t.rehashParent()
	t.removeSession(id)
}

// SessionCount is the number of global sessions.
func (t *Tree) SessionCount() int { return t.sessions.len() }

// SessionTimeout returns the timeout in ms of a global session; false if it does not exist.
func (t *Tree) SessionTimeout(id int64) (int32, bool) {
	s, ok := t.sessions.get(longKey(id))
	return s.timeout, ok
}

// Sessions calls yield with each global session and its timeout in ms, until
// it returns false. It can be ranged over.
func (t *Tree) Sessions(yield func(id int64, timeout int32) bool) {
	t.sessions.each(func(s session) bool { return yield(s.id, s.timeout) })
}

func (t *Tree) addSession(s session) {
	t.sessions = t.sessions.own(t.epoch)
	if at := t.sessions.slot(t.epoch, s.key()); at != nil {
		*at = s
		return
	}
	t.sessions.add(t.epoch, s)
}

func (t *Tree) removeSession(id int64) {
	if _, ok := t.SessionTimeout(id); !ok {
		return
	}
	t.sessions = t.sessions.own(t.epoch)
	t.sessions.remove(t.epoch, longKey(id))
}

// UnknownACLCount is the number of znodes whose ACL is unknown, because a snapshot lacked
// it. Only the super user has access to them.
func (t *Tree) UnknownACLCount() int {
	if t.acls.closed == nil {
		return 0
	}
	return t.acls.closed.refs
}

// AllChildrenNumber returns the number of descendants of path; 0 if path does not exist.
func (t *Tree) AllChildrenNumber(path string) int {
	n, ok := t.find(path)
	switch {
	case !ok:
		return 0
	case n.ref == t.root:
		return t.nodes - 1
	}
	return n.descendants()
}

// ContainerCandidates returns the containers and TTL znodes that can be deleted at now (ms
// since the Unix epoch), sorted: containers that lost their last child, containers that
// never had one and are older than neverUsed ms (0 keeps them), and TTL znodes without
// children that were not written within their time to live (ContainerManager.java).
func (t *Tree) ContainerCandidates(now, neverUsed int64) []string {
	due := []string{}
	for i := range t.owned(t.containers) {
		n := t.node(i)
		x := n.extra()
		if x.children == 0 && (x.cversion > 0 || neverUsed > 0 && now-n.r.mtime > neverUsed) {
			due = append(due, t.path(i))
		}
	}
	for i := range t.owned(t.ttls) {
		n := t.node(i)
		if n.NumChildren() == 0 && now-n.r.mtime > ttlOf(n.Owner()) {
			due = append(due, t.path(i))
		}
	}
	slices.Sort(due)
	return due
}

// SetConfig stores the text of an ensemble's configuration in /zookeeper/config when a
// server starts in quorum mode. version is that of the configuration, now is in ms since
// the Unix epoch (DataTree.initConfigInZKDatabase).
func (t *Tree) SetConfig(text []byte, version, now int64) {
	t.ensureSystem()
	t.setNode(ConfigPath, text, -1, version, now)
}
