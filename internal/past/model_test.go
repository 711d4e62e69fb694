package past

import (
	"fmt"
	"io"
	"maps"
	"math/rand"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// A model is the state of an ensemble. It does not use the code that applies transactions.
type model map[string]modelNode

type modelNode struct {
	data []byte
	acl  int // see modelACL
	tree.Persisted
}

const modelACLs = 4

func modelACL(i int) []proto.ACL {
	if i == 0 {
		return proto.WorldAnyone()
	}
	return []proto.ACL{{Perms: int32(i), ID: proto.ID{Scheme: "digest", ID: fmt.Sprint("user", i)}}}
}

func newModel() model {
	empty := modelNode{data: []byte{}}
	return model{"/": empty, tree.SystemPath: empty, tree.QuotaPath: empty}
}

func (m model) children(parent string) (paths []string) {
	for p := range m {
		if p != "/" && path.Dir(p) == parent {
			paths = append(paths, p)
		}
	}
	slices.Sort(paths)
	return paths
}

func (m model) digest() (sum uint64) {
	for p, n := range m {
		sum += tree.NodeDigest(p, n.data, n.Persisted)
	}
	return sum
}

// znode returns what a client sees.
func (m model) znode(p string) Znode {
	n, children := m[p], int32(len(m.children(p)))
	z := Znode{Path: p, Data: n.data, ACL: modelACL(n.acl), Counter: n.Cversion, Kind: treeOptions().KindOf(n.Owner), Stat: proto.Stat{
		Czxid: n.Czxid, Mzxid: n.Mzxid, Pzxid: n.Pzxid, Ctime: n.Ctime, Mtime: n.Mtime, Version: n.Version, Aversion: n.Aversion,
		Cversion: 2*n.Cversion - children, DataLength: int32(len(n.data)), NumChildren: children,
	}}
	switch z.Kind {
	case tree.Ephemeral:
		z.Stat.EphemeralOwner = n.Owner
	case tree.TTL:
		z.TTL = modelTTL * 1e6
	}
	return z
}

const modelTTL = 60_000

// A step is a transaction, what it changed, and the state after it.
type step struct {
	txn.Header
	record  []byte
	changes []modelChange
	state   model
}

type modelChange struct {
	op       Op
	path     string
	old, new string // data
}

// A writer makes up transactions.
type writer struct {
	rnd     *rand.Rand
	digests bool // and lists in closeSession, as from release 3.6 on
	session int64
}

// next returns a random transaction for a state.
func (w *writer) next(before model, zxid, now int64) step {
	s := step{Header: txn.Header{Zxid: zxid, Time: now, ClientID: 1 + w.session - w.rnd.Int63n(min(w.session+1, 3))}, state: maps.Clone(before)}
	var body txn.Body
	switch k := w.rnd.Intn(20); {
	case k == 0 || counter(zxid) == 1 && k < 8:
		w.session++
		s.Type, body = proto.OpCreateSession, &txn.CreateSession{Timeout: 4000}
	case k <= 2:
		s.Type, body = proto.OpCloseSession, w.closeSession(&s)
	case k == 3:
		s.Type, body = proto.OpError, &txn.Error{Code: proto.ErrNoNode}
	case k <= 7:
		multi := &txn.Multi{Parts: []txn.Part{{Type: proto.OpCheck, Body: &txn.Check{Path: "/"}}}}
		for range 1 + w.rnd.Intn(5) {
			multi.Parts = append(multi.Parts, w.operation(&s, true))
		}
		if k == 7 {
			multi.Parts = append(multi.Parts, txn.Part{Type: proto.OpError, Body: &txn.Error{Code: proto.ErrBadVersion}})
			s.state, s.changes = before, nil
		}
		s.Type, body = proto.OpMulti, multi
	default:
		op := w.operation(&s, false)
		s.Type, body = op.Type, op.Body
	}
	x := txn.Txn{Header: s.Header, Body: body}
	if w.digests && s.Type != proto.OpError {
		x.Digest = &txn.Digest{Version: txn.DigestVersion, Tree: s.state.digest()}
	}
	s.record = x.Encode(0)
	return s
}

func (w *writer) closeSession(s *step) txn.Body {
	c := &txn.CloseSession{}
	for _, p := range slices.Sorted(maps.Keys(s.state)) {
		if s.state[p].Owner == s.ClientID {
			s.remove(p)
			c.Paths = append(c.Paths, p)
		}
	}
	if c.HasPaths = w.digests; !c.HasPaths {
		c.Paths = nil
	}
	return c
}

func (s *step) remove(p string) {
	s.changes = append(s.changes, modelChange{op: Delete, path: p, old: string(s.state[p].data)})
	delete(s.state, p)
	parent := s.state[path.Dir(p)]
	parent.Pzxid = s.Zxid
	s.state[path.Dir(p)] = parent
}

// anyPath returns one of few paths. Some names are prefixes of others.
func anyPath(rnd *rand.Rand) (p string) {
	for range 1 + rnd.Intn(3) {
		p += []string{"/a", "/ab", "/b"}[rnd.Intn(3)]
	}
	return p
}

func (w *writer) operation(s *step, inMulti bool) txn.Part {
	for {
		p, data, acl := anyPath(w.rnd), fmt.Appendf(nil, "%x/%d", s.Zxid, w.rnd.Intn(100)), w.rnd.Intn(modelACLs)
		if w.rnd.Intn(8) == 0 {
			data = [][]byte{nil, {}}[w.rnd.Intn(2)]
		}
		n, exists := s.state[p]
		parent, hasParent := s.state[path.Dir(p)]
		switch k := w.rnd.Intn(5); {
		case !exists && hasParent && treeOptions().KindOf(parent.Owner) != tree.Ephemeral:
			return w.create(s, p, modelNode{data: data, acl: acl})
		case !exists:
		case k <= 2 && len(s.state.children(p)) == 0:
			s.remove(p)
			return txn.Part{Type: proto.OpDelete, Body: &txn.Delete{Path: p}}
		case k == 3:
			s.changes = append(s.changes, modelChange{SetData, p, string(n.data), string(data)})
			n.data, n.Version, n.Mzxid, n.Mtime = data, n.Version+1, s.Zxid, s.Time
			s.state[p] = n
			return txn.Part{Type: proto.OpSetData, Body: &txn.SetData{Path: p, Data: data, Version: n.Version}}
		case k == 4 && !inMulti:
			s.changes = append(s.changes, modelChange{SetACL, p, string(n.data), string(n.data)})
			n.acl, n.Aversion = acl, n.Aversion+1
			s.state[p] = n
			return txn.Part{Type: proto.OpSetACL, Body: &txn.SetACL{Path: p, ACL: modelACL(acl), Version: n.Aversion}}
		}
	}
}

func (w *writer) create(s *step, p string, n modelNode) txn.Part {
	parent := s.state[path.Dir(p)]
	parent.Cversion, parent.Pzxid = parent.Cversion+1, s.Zxid
	n.Persisted = tree.Persisted{Czxid: s.Zxid, Mzxid: s.Zxid, Pzxid: s.Zxid, Ctime: s.Time, Mtime: s.Time}
	op, c := proto.OpCreate, &txn.Create{Path: p, Data: n.data, ACL: modelACL(n.acl), ParentCVersion: parent.Cversion}
	switch w.rnd.Intn(8) {
	case 0, 1:
		c.Ephemeral, n.Owner = true, s.ClientID
	case 2:
		op, n.Owner = proto.OpCreateContainer, tree.ContainerOwner
	case 3:
		op, c.TTL = proto.OpCreateTTL, modelTTL
		n.Owner, _ = tree.TTLOwner(modelTTL)
	case 4:
		op = proto.OpCreate2
	}
	s.state[path.Dir(p)], s.state[p] = parent, n
	s.changes = append(s.changes, modelChange{op: Create, path: p, new: string(n.data)})
	return txn.Part{Type: op, Body: c}
}

// A modelSnapshot is written like one of Apache ZooKeeper: the states follow each other while the tree is walked.
type modelSnapshot struct {
	zxid   int64
	states []step
	rnd    *rand.Rand
}

func (s modelSnapshot) Zxid() int64 { return s.zxid }

func (s modelSnapshot) WriteTo(w io.Writer) (int64, error) {
	b := jute.AppendInt(jute.AppendLong(jute.AppendInt(nil, 1), 1), 4000) // one session
	b = jute.AppendInt(b, modelACLs)
	for i := range modelACLs {
		b = proto.AppendACLs(jute.AppendLong(b, int64(i+1)), modelACL(i))
	}
	var walk func(p string)
	walk = func(p string) {
		for len(s.states) > 1 && s.rnd.Intn(3) == 0 {
			s.states = s.states[1:]
		}
		m := s.states[0].state
		n, ok := m[p]
		if !ok {
			return
		}
		b = jute.AppendLong(jute.AppendBuffer(jute.AppendString(b, strings.TrimSuffix(p, "/")), n.data), int64(n.acl+1))
		for _, v := range []int64{n.Czxid, n.Mzxid, n.Ctime, n.Mtime} {
			b = jute.AppendLong(b, v)
		}
		b = jute.AppendInt(jute.AppendInt(jute.AppendInt(b, n.Version), n.Cversion), n.Aversion)
		b = jute.AppendLong(jute.AppendLong(b, n.Owner), n.Pzxid)
		for _, child := range m.children(p) {
			walk(child)
		}
	}
	walk("/")
	n, err := w.Write(jute.AppendString(b, "/"))
	return int64(n), err
}
