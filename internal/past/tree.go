package past

import (
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// treeOptions read every kind of znode, as package inspect does.
func treeOptions() tree.Options { return tree.Options{ExtendedTypes: true} }

// A State says which state was read, and from where.
type State struct {
	Zxid Zxid // of the last transaction before it
	// Time is that of the transaction, by its leader's clock. If no log has it, it is when the snapshot or backup was
	// written. It is zero for a history without transactions.
	Time  time.Time
	From  string   // the name of the host, or the file of the backup
	Notes []string // about damaged files and hosts that failed, for the user
}

// A Tree is an earlier state of a subtree and of its ancestors. It is safe for concurrent use.
//
// The Stat of an ancestor does not count all its children: Cversion and NumChildren are wrong. The same holds for the
// last level of [LevelsAt].
type Tree struct {
	State
	Path string // the top of the subtree; it may not have existed

	scope scope
	nodes *tree.Snapshot
}

// A Znode is a znode of a Tree. Its slices must not be changed.
type Znode struct {
	Path    string
	Data    []byte // nil and empty differ
	ACL     []proto.ACL
	Stat    proto.Stat // as clients saw it
	Kind    tree.Kind
	TTL     time.Duration // of the kind TTL
	Counter int32         // the number of the next sequential child
}

func znodeOf(path string, n *tree.Node) Znode {
	z := Znode{Path: path, Data: n.Data(), ACL: n.ACL(), Stat: n.Stat(), Kind: n.Kind(), Counter: n.StoredCVersion()}
	if z.Kind == tree.TTL {
		z.TTL = time.Duration(n.Owner()&tree.MaxTTL) * time.Millisecond
	}
	return z
}

// Covers reports whether the tree knows if there was a znode at a path: it is in the subtree, or an ancestor.
func (t *Tree) Covers(path string) bool { return t.scope.relate(path) >= above }

// Get returns a znode of the subtree, or an ancestor.
func (t *Tree) Get(path string) (Znode, bool) {
	if n, ok := t.nodes.Get(path); ok && t.Covers(path) {
		return znodeOf(path, n), true
	}
	return Znode{}, false
}

// Children returns the sorted names of those children of a znode that the tree covers.
func (t *Tree) Children(path string) []string {
	n, ok := t.nodes.Get(path)
	if !ok {
		return nil
	}
	parent := strings.TrimSuffix(path, "/") + "/"
	return slices.DeleteFunc(n.ChildNames(nil), func(name string) bool { return !t.Covers(parent + name) })
}

// All yields the znodes of the subtree, parents before their children, and siblings by name.
func (t *Tree) All() iter.Seq[Znode] {
	return func(yield func(Znode) bool) {
		for stack := []string{t.Path}; len(stack) > 0; {
			path := stack[len(stack)-1]
			stack = stack[:len(stack)-1]
			if z, ok := t.Get(path); !ok || !yield(z) {
				return
			}
			for _, name := range slices.Backward(t.Children(path)) {
				stack = append(stack, strings.TrimSuffix(path, "/")+"/"+name)
			}
		}
	}
}
