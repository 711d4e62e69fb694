package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/datacopy"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// A Tree is a server whose znodes are compared.
type Tree struct {
	Server  inventory.Server
	Host    driver.Host                                   // Conn is nil if the host is away
	Connect func(context.Context) (*client.Client, error) // opens a session on this one server
}

// ErrTreesDiffer means that servers have different znodes after the same transaction.
var ErrTreesDiffer = errors.New("the trees differ")

// A Difference is an error that matches [ErrTreesDiffer]. Damaged files count as one, because no server may go on with them.
type Difference struct {
	Servers []string // those that differ from most of the others
	Zxid    int64
	What    string
	damage  error // takes the place of What, if files are damaged
}

// Error names the servers and some of the znodes, or the damage.
func (d *Difference) Error() string {
	if d.damage != nil {
		return d.damage.Error()
	}
	return fmt.Sprintf("%v at 0x%x on %s: %s", ErrTreesDiffer, d.Zxid, strings.Join(d.Servers, ", "), d.What)
}

// Unwrap returns [ErrTreesDiffer].
func (d *Difference) Unwrap() error { return ErrTreesDiffer }

// Remedy returns the advice for the user.
func (d *Difference) Remedy() string {
	return cmp.Or(problem.Remedy(d.damage), "see docs/reference/migration.md, The trees differ")
}

const (
	compareLimit    = 15 * time.Minute
	compareAttempts = 3
	askLimit        = 30 * time.Second // for one request
)

// CompareTrees compares the znodes of running servers while clients write.
//
// Each host computes checksums of all znodes from its files, at the same committed zxid. That works with every version
// and all ACLs, and takes about as long as the start of a server. Then each server is asked for the znodes that changed
// last, because its memory may lack transactions that its files have. A host without the zkctl program gets only this
// second check.
//
// A purge or an election can spoil an attempt, so only the last one counts. Before each attempt, serving waits for the
// servers and returns them. It gets the error of the attempt before, or nil. Fewer than two servers give no summary.
func CompareTrees(ctx context.Context, serving func(ctx context.Context, failure error) ([]Tree, error)) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, compareLimit)
	defer cancel()
	var failure error
	var before []Tree
	for range compareAttempts {
		trees, err := serving(ctx, failure)
		if err != nil {
			return "", errors.Join(failure, err)
		}
		gone := func(t Tree) bool {
			return !slices.ContainsFunc(trees, func(now Tree) bool { return now.Server.Name == t.Server.Name })
		}
		if len(trees) < 2 || slices.ContainsFunc(before, gone) { // a server that is gone may be the one that differs
			return "", failure
		}
		summary, err := compareOnce(ctx, trees)
		if err == nil || ctx.Err() != nil {
			return summary, err
		}
		failure, before = err, trees
	}
	return "", failure
}

// compareOnce makes one attempt. It opens its own sessions, because an election can end those of an earlier one.
func compareOnce(ctx context.Context, trees []Tree) (string, error) {
	c := comparison(lists.Map(trees, func(t Tree) *compared { return &compared{Tree: t} }))
	defer c.close()
	if err := c.each(ctx, (*compared).open); err != nil {
		return "", err
	}
	return c.run(ctx)
}

// compared is a server during a comparison.
type compared struct {
	Tree
	client  *client.Client
	request datacopy.Request // its From is empty if the files cannot be read
	sums    datacopy.Sums
	wrong   string // how it differs
	damage  error  // matches errDamaged
}

type comparison []*compared

func (c comparison) each(ctx context.Context, do func(*compared, context.Context) error) error {
	return parallel.Each(ctx, max(len(c), 1), c, func(s *compared) string { return s.Server.Name }, func(ctx context.Context, s *compared) error { return do(s, ctx) })
}

func (c comparison) close() {
	for _, s := range c {
		if s.client != nil {
			_ = s.client.Close() // the session expires otherwise
		}
	}
}

func (s *compared) failed(err error) error {
	if err == nil {
		return nil
	}
	return &problem.Problem{Op: "compare the tree of", On: s.Server.Name, Err: err, Do: "when zkctl status shows that all servers serve, run the command again"}
}

// open connects to the server, and finds the directories that it uses.
func (s *compared) open(ctx context.Context) (err error) {
	if s.client, err = s.Connect(ctx); err != nil || s.Host.Conn == nil {
		return s.failed(err)
	}
	program, errProgram := hostfile.Stat(ctx, s.Host.Conn, s.Server.Paths.Binary)
	zooCfg, errConfig := hostfile.Stat(ctx, s.Host.Conn, s.Server.ConfigFile())
	if err := errors.Join(errProgram, errConfig); err != nil || program == nil || s.Server.Role == inventory.Observer && s.Server.Config.Is("syncEnabled", "false") {
		return err
	}
	apache, zkctl := sides(s.Host, s.Server)
	if s.request = (datacopy.Request{From: zkctl, Tree: treeOptions(s.Server)}); zooCfg == nil {
		s.request.From = apache
	}
	return nil
}

func (s *compared) ask(ctx context.Context, action datacopy.Action) (datacopy.Answer, error) {
	s.request.Action = action
	return ask(ctx, s.Host, s.Server, "compare the tree of", s.request)
}

// sync waits until the server has applied all committed transactions.
func (s *compared) sync(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	return s.failed(s.client.Sync(ctx, "/"))
}

func (c comparison) run(ctx context.Context) (string, error) {
	readable := slices.DeleteFunc(slices.Clone(c), func(s *compared) bool { return s.request.From.DataDir == "" })
	if len(readable) == 0 {
		return "", &problem.Problem{Op: "compare the trees", Err: errors.New("no reachable host has the zkctl program"), Do: "run the command again"}
	}
	// A snapshot of Apache ZooKeeper has transactions from the time in which it was written. So the snapshots are chosen
	// before the zxid.
	err := readable.each(ctx, func(s *compared, ctx context.Context) error {
		a, err := s.ask(ctx, datacopy.Newest)
		s.request.Base = a.Base
		return err
	})
	if err = errors.Join(err, c.each(ctx, (*compared).sync)); err != nil {
		return "", err
	}
	var zxid int64
	for _, s := range c {
		zxid = max(zxid, s.client.LastZxid())
	}
	reference, err := readable.compareFiles(ctx, zxid)
	if err := cmp.Or(err, c.difference(zxid)); err != nil {
		return "", err
	}
	err = c.each(ctx, func(s *compared, ctx context.Context) (err error) {
		if err = s.sync(ctx); err != nil {
			return err
		}
		s.wrong, err = memory(s.client.Stat).compare(ctx, zxid, reference.Recent)
		return s.failed(err)
	})
	if err := cmp.Or(err, c.difference(zxid)); err != nil {
		return "", err
	}
	summary := fmt.Sprintf("%d %s equal on %d servers at 0x%x", reference.Znodes, humanize.Plural(reference.Znodes, "znode is", "znodes are"), len(c), zxid)
	if n := len(c) - len(readable); n > 0 {
		summary += fmt.Sprintf("; on %d of them, only the %d that changed last were compared", n, len(reference.Recent))
	}
	return summary, nil
}

func (c comparison) difference(zxid int64) error {
	d := &Difference{Zxid: zxid}
	for _, s := range c {
		if s.wrong != "" || s.damage != nil {
			d.Servers, d.What, d.damage = append(d.Servers, s.Server.Name), s.wrong, errors.Join(d.damage, s.damage)
		}
	}
	if len(d.Servers) == 0 {
		return nil
	}
	return d
}

func (s *compared) sum(ctx context.Context) error {
	a, err := s.ask(ctx, datacopy.Sum)
	if s.sums = a.Sums; errors.Is(err, errDamaged) {
		s.damage = err
		return nil
	}
	return err
}

// compareFiles returns the sums that most servers have, and marks the others.
func (c comparison) compareFiles(ctx context.Context, zxid int64) (datacopy.Sums, error) {
	for _, s := range c {
		s.request.Zxid = zxid
	}
	if err := c.each(ctx, (*compared).sum); err != nil || c.difference(zxid) != nil {
		return datacopy.Sums{}, err
	}
	unlike := func(s *compared) comparison {
		return slices.DeleteFunc(slices.Clone(c), func(o *compared) bool { return slices.Equal(o.sums.Buckets, s.sums.Buckets) })
	}
	best := slices.MinFunc(c, func(a, b *compared) int { return len(unlike(a)) - len(unlike(b)) })
	reference, others := best.sums, unlike(best)
	if len(others) == 0 {
		return reference, nil
	}
	const shown = 5
	var list []int
	for _, s := range others {
		s.wrong = fmt.Sprintf("%s has %d znodes, and %s has %d", s.Server.Name, s.sums.Znodes, best.Server.Name, reference.Znodes)
		for i, value := range s.sums.Buckets {
			if value != reference.Buckets[i] && len(list) < shown {
				list = append(list, i)
			}
		}
	}
	pair := comparison{best, others[len(others)-1]}
	pair[0].request.List, pair[1].request.List = list, list
	if pair.each(ctx, (*compared).sum) == nil { // the difference stands without the paths
		paths := differing(pair[0].sums.Listed, pair[1].sums.Listed)
		pair[1].wrong += "; see " + strings.Join(paths[:min(len(paths), shown)], ", ")
	}
	return reference, nil
}

// differing returns the sorted keys whose values differ. A missing value is zero.
func differing[V comparable](a, b map[string]V) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.DeleteFunc(slices.Compact(keys), func(key string) bool { return a[key] == b[key] })
}

// A memory asks a running server for a znode.
type memory func(ctx context.Context, path string) (client.Stat, error)

// stat limits one request. A limit for all of them would fail on a busy server or a slow network.
func (m memory) stat(ctx context.Context, path string) (client.Stat, error) {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	return m(ctx, path)
}

// compare returns how one of the znodes differs from what it was at a zxid, or "".
func (m memory) compare(ctx context.Context, zxid int64, znodes []datacopy.Znode) (string, error) {
	const workers = 64 // far below globalOutstandingLimit, at which a server slows all its clients
	wrong := make([]string, workers)
	errs := parallel.Map(wrong, func(w int, _ string) (err error) {
		for i := w; i < len(znodes) && wrong[w] == "" && err == nil; i += workers {
			wrong[w], err = m.compareZnode(ctx, zxid, znodes[i])
		}
		return err
	})
	return cmp.Or(wrong...), cmp.Or(errs...)
}

// compareZnode returns how a znode differs from what it was at a zxid, unless a later transaction explains that.
func (m memory) compareZnode(ctx context.Context, zxid int64, want datacopy.Znode) (string, error) {
	got, err := m.stat(ctx, want.Path)
	if errors.Is(err, client.ErrNoNode) {
		got, err = m.stat(ctx, path.Dir(want.Path))
		if err == nil && got.Pzxid <= zxid {
			return want.Path + " is missing in the server's memory", nil
		}
		return "", unlessHidden(err)
	}
	switch {
	case err != nil || got.Czxid > zxid:
		return "", unlessHidden(err)
	case got.Czxid != want.Czxid, got.Mzxid <= zxid && (got.Mzxid != want.Mzxid || got.Version != want.Version):
		return fmt.Sprintf("%s is of 0x%x in the server's memory, not of 0x%x", want.Path, got.Mzxid, want.Mzxid), nil
	case got.Pzxid <= zxid && got.NumChildren != want.Children:
		return fmt.Sprintf("%s has %d children in the server's memory, not %d", want.Path, got.NumChildren, want.Children), nil
	}
	return "", nil
}

// unlessHidden returns nil for a znode that is gone or that its ACL hides.
func unlessHidden(err error) error {
	if errors.Is(err, client.ErrNoNode) || errors.Is(err, client.ErrNoAuth) {
		return nil
	}
	return err
}
