package trees

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/acl"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/client"
)

const (
	maxLoad      = 256      // znodes whose data is read at once
	maxLoadBytes = 16 << 20 // the same in bytes
)

// An entry is a znode with its contents, from a server or a file.
type entry struct {
	path string // in its tree, whose root is "/"
	data []byte
	acl  []client.ACL // nil if a file does not have it
	kids []string     // sorted
	stat client.Stat  // only from a server
	at   string       // where it is in a file, such as "a.json:12"
	// implied is set if a file has only znodes below it. It is created without data if it is missing, and else stays as it is.
	implied bool
	// counter is the lowest number that a sequential child of a copy may get; 0 if any will do.
	counter int64
	stated  bool // the file has the counter
	live    bool // it is from a server
	// mode and ttl are known only for znodes of the past.
	mode client.Mode
	ttl  time.Duration
	// version is the one that a restore gives it.
	version int32
}

// ephemeral reports whether the znode ends with a session.
func ephemeral(s client.Stat) bool { return s.EphemeralOwner != 0 }

// A loader reads the data and the ACLs of znodes, many at once, and visits them in the order in which they were added.
type loader struct {
	c         *client.Client
	data, acl bool // what to read
	visit     func(*entry) error
	// denied is called when the client may not read a znode; the others follow if it returns nil. If it is nil, the
	// error ends the command.
	denied func(error) error

	batch []*entry
	bytes int
}

func (l *loader) add(ctx context.Context, z *znode) error {
	l.batch = append(l.batch, &entry{path: z.path, kids: z.kids, stat: z.stat, counter: counterOf(z.stat, z.kids), live: true})
	if l.data {
		l.bytes += int(z.stat.DataLength)
	}
	if len(l.batch) < maxLoad && l.bytes < maxLoadBytes {
		return nil
	}
	return l.flush(ctx)
}

func (l *loader) flush(ctx context.Context) error {
	batch := l.batch
	l.batch, l.bytes = nil, 0
	errs := make([]error, 2*len(batch))
	group, cancel := soon(ctx)
	_ = parallel(len(errs), func(i int) error {
		e := batch[i/2]
		switch {
		case i%2 == 0 && l.data:
			e.data, e.stat, errs[i] = l.c.Get(group, e.path)
		case i%2 == 1 && l.acl:
			e.acl, errs[i] = acl.Read(group, l.c, e.path)
		}
		return nil
	})
	cancel()
	for i, e := range batch {
		err := cmp.Or(errs[2*i], errs[2*i+1])
		switch {
		case err == nil:
			err = l.visit(e)
		case errors.Is(err, client.ErrNoNode): // it was deleted meanwhile
			err = nil
		case errors.Is(err, client.ErrNoAuth) && l.denied != nil:
			err = l.denied(err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// A source is a tree with its contents, in the order of [compare].
type source struct {
	entries iter.Seq2[*entry, error]
	// ephemerals are the znodes that were left out because they end with a session. The list is complete after the last
	// entry.
	ephemerals []string
	// changed counts the znodes that were created or written after the walk had begun.
	changed int
}

// warnIfChanged says that the entries may not be one state of the tree.
func (s *source) warnIfChanged(w io.Writer) {
	if s.changed > 0 {
		fmt.Fprintf(w, "warning: %s changed while the tree was read, so the result may mix older and newer data\n", humanize.Count(s.changed, "znode"))
	}
}

// errStop ends a walk early.
var errStop = errors.New("stop")

// fromServer returns a tree of an ensemble. Below the servers' root it has no /zookeeper, which is different in each ensemble.
func fromServer(ctx context.Context, c *client.Client, root string, depth int, p *progress) *source {
	s := new(source)
	s.entries = func(yield func(*entry, error) bool) {
		s.ephemerals, s.changed = nil, 0
		var begun int64
		l := &loader{c: c, data: true, acl: true, visit: func(e *entry) error {
			if e.path = zpath.Within(root, e.path); e.stat.Mzxid > begun {
				s.changed++
			}
			if !yield(e, nil) {
				return errStop
			}
			return nil
		}}
		system := false
		err := walk(ctx, c, root, depth, func(z *znode) error {
			if p.add(1); z.depth == 0 {
				begun = c.LastZxid()
			}
			// The servers create /zookeeper without a transaction. Below a chroot, it is a znode as any other.
			system = system || root == "/" && z.path == "/zookeeper" && z.stat.Czxid == 0
			switch {
			case system && (z.path == "/zookeeper" || strings.HasPrefix(z.path, "/zookeeper/")):
				return nil
			case ephemeral(z.stat):
				s.ephemerals = append(s.ephemerals, zpath.Within(root, z.path))
				return nil
			case z.denied != nil:
				return z.denied
			}
			return l.add(ctx, z)
		})
		if err == nil {
			err = l.flush(ctx)
		}
		if err != nil && !errors.Is(err, errStop) {
			yield(nil, err)
		}
	}
	return s
}

// fromList returns a tree whose entries are sorted.
func fromList(list []*entry) *source {
	return &source{entries: func(yield func(*entry, error) bool) {
		for _, e := range list {
			if !yield(e, nil) {
				return
			}
		}
	}}
}

// compare orders paths as walk visits them: a znode is before its children, and these are before its next sibling.
func compare(a, b string) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] == b[i] {
			continue
		}
		if a[i] == '/' || b[i] != '/' && a[i] < b[i] {
			return -1
		}
		return 1
	}
	return len(a) - len(b)
}

// join calls f for each path of two trees, with nil for the entry that a tree lacks.
func join(a, b *source, f func(a, b *entry) error) error {
	nextA, stopA := iter.Pull2(a.entries)
	defer stopA()
	nextB, stopB := iter.Pull2(b.entries)
	defer stopB()
	x, errA, _ := nextA()
	y, errB, _ := nextB()
	for {
		if err := errors.Join(errA, errB); err != nil {
			return err
		}
		order := 0
		switch {
		case x == nil && y == nil:
			return nil
		case y == nil:
			order = -1
		case x == nil:
			order = 1
		default:
			order = compare(x.path, y.path)
		}
		var left, right *entry
		if order <= 0 {
			left = x
		}
		if order >= 0 {
			right = y
		}
		if err := f(left, right); err != nil {
			return err
		}
		if order <= 0 {
			x, errA, _ = nextA()
		}
		if order >= 0 {
			y, errB, _ = nextB()
		}
	}
}
