package datacopy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/apache"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// A reader has what the server of a side understands.
type reader struct {
	version                  string
	apache, containers, ttls bool
}

func readerOf(s Side) reader {
	v, _ := apache.ParseVersion(s.Version) // zkctl has none, and reads everything
	return reader{version: s.Version, apache: s.Version != "", containers: !v.Before(5, 1), ttls: !v.Before(5, 3)}
}

// reads reports whether the server can read a transaction.
func (r reader) reads(x *txn.Txn) bool {
	if m, ok := x.Body.(*txn.Multi); ok {
		return !slices.ContainsFunc(m.Parts, func(p txn.Part) bool { return !r.knows(p.Type) })
	}
	return r.knows(x.Type) && (x.Type != proto.OpCheck || !r.apache) // ZOOKEEPER-2623
}

func (r reader) knows(op proto.Op) bool {
	switch op {
	case proto.OpCreate2, proto.OpReconfig, proto.OpCreateContainer, proto.OpDeleteContainer:
		return r.containers
	case proto.OpCreateTTL:
		return r.ttls
	default:
		return true
	}
}

// checkTree refuses znodes that the server would take for ephemerals of dead sessions, and delete.
func (r reader) checkTree(t *tree.Tree) error {
	if r.ttls {
		return nil
	}
	var found []string
	t.Snapshot().Walk(func(path string, n *tree.Node) bool {
		switch kind := n.Kind(); {
		case kind == tree.Container && !r.containers:
			found = append(found, path+" (container)")
		case kind == tree.TTL:
			found = append(found, path+" (TTL)")
		}
		return true
	})
	if len(found) == 0 {
		return nil
	}
	slices.Sort(found)
	const shown = 20
	if len(found) > shown {
		found = append(found[:shown], fmt.Sprintf("and %d more", len(found)-shown))
	}
	return refuse("delete them, or create them again as persistent znodes", "Apache ZooKeeper %s cannot read these znodes: %s", r.version, strings.Join(found, ", "))
}
