package trees

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/zkctl/zkctl/internal/acl"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/client"
)

// checkLimits returns an error if zkctl does not write a znode with this path and size.
func checkLimits(node string, size int) error {
	if size > limit.Data {
		return fmt.Errorf("nothing was changed: the data of %s is %w; split it, or keep it outside of ZooKeeper", node, limit.Exceeded(limit.Data))
	}
	if err := limit.CheckPath(node); err != nil {
		return fmt.Errorf("nothing was changed: %w; choose a shorter destination", err)
	}
	return nil
}

// rehearseWrites returns an error if a change is beyond the limits, or if the servers would refuse its size or its ACL.
func rehearseWrites(ctx context.Context, c *client.Client, changes []change) error {
	var largest change
	var acls []change // one for each different ACL
	seen := make(map[string]bool)
	for _, ch := range changes {
		if ch.from == nil || ch.data {
			if err := checkLimits(ch.path, len(ch.to.data)); err != nil {
				return fmt.Errorf("%s: %w", ch.to.at, err)
			}
			if ch.size() > largest.size() {
				largest = ch
			}
		}
		if ch.to.acl == nil || ch.from != nil && !ch.acl || sameACL(ch.to.acl, client.WorldACL()) {
			continue
		}
		if key := strings.Join(acl.Texts(ch.to.acl), "\n"); !seen[key] {
			seen[key], acls = true, append(acls, ch)
		}
	}
	if err := rehearseSize(ctx, c, largest); err != nil {
		return err
	}
	return inGroups(ctx, acls, func(ctx context.Context, ch *change) error {
		create := client.CreateOp(zpath.Child(ch.path, stepName), nil, client.WithACL(ch.to.acl...))
		invalid, err := tryOut(ctx, c, client.ErrInvalidACL, append([]client.Op{create}, contradiction(ch.path)...)...)
		if invalid {
			return fmt.Errorf("%s: nothing was changed: %s: %w; correct its entries, or use servers that know their schemes",
				ch.to.at, ch.path, client.ErrInvalidACL)
		}
		return err
	})
}

// contradiction returns operations that make their transaction fail.
func contradiction(node string) []client.Op {
	return []client.Op{client.CheckOp(node, 0), client.CheckOp(node, 1)}
}

// rehearseSize returns an error if the servers refuse a request as large as that of a change. They do not tell their
// jute.maxbuffer, so it sends one that cannot succeed.
func rehearseSize(ctx context.Context, c *client.Client, ch change) error {
	if ch.sizeBelow(c.Chroot()) <= largeData {
		return nil
	}
	const checkSize = 17 // of a check in a transaction, without its path
	size, shorter := len(ch.to.data), *ch.to
	shorter.data = shorter.data[:max(size-2*(checkSize+len(c.Chroot())+len(ch.path)), 0)]
	if shorter.acl == nil {
		shorter.acl = client.WorldACL() // the parent may not exist yet, so the client cannot inherit its ACL
	}
	ch.to = &shorter
	_, err := tryOut(ctx, c, nil, append(contradiction(ch.path), (&writer{c: c}).ops([]change{ch})...)...)
	if errors.Is(err, client.ErrTooLarge) {
		return fmt.Errorf("nothing was changed: %s has %s of data, and the servers close the connection at a request of that size; "+
			"raise their jute.maxbuffer, which is 1 MiB by default, or make the znode smaller", ch.path, humanize.Size(int64(size)))
	}
	return err
}

// checkSource returns an error if the destination cannot take the paths, the data or the counters of the source.
func (t *transfer) checkSource(ctx context.Context) error {
	var largest change
	var size int
	err := t.checkCounters(ctx, func(z *znode) error {
		if ephemeral(z.stat) {
			return nil
		}
		node, n := zpath.Below(t.dst.path, zpath.Within(t.src.path, z.path)), int(z.stat.DataLength)
		if n+len(node) > size+len(largest.path) {
			largest.path, size = node, n
		}
		return checkLimits(node, n)
	})
	if err != nil {
		return err
	}
	largest.to = &entry{data: make([]byte, size)}
	if t.exists {
		largest.from, largest.data = new(entry), true
	}
	return rehearseSize(ctx, t.dst.c, largest)
}
