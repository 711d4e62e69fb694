package configfile

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/pkg/client"
)

// A Change is one znode that an upload creates, changes or deletes.
type Change struct {
	Path string `json:"path"`
	What string `json:"change"` // "create", "set" or "delete"
	Size int    `json:"bytes"`

	data    []byte
	version int32
}

// The values of [Change].What.
const opCreate, opSet, opDelete = "create", "set", "delete"

// An Upload makes znodes equal to files.
type Upload struct {
	Changes []Change
	Same    int      // how many znodes are equal already
	Skipped []string // files whose names start with a dot
	// Ephemerals have no file, but are not pruned, because they belong to live sessions. Their parents stay too.
	Ephemerals []string
	// Files is the number of files that were read.
	Files int

	equal   []Change // files that are equal to their znodes, with their versions
	size    int      // of all files, in bytes
	entries int      // of all directories
}

// maxEntries is the most files and directories of an upload. Symbolic links can make a few of them appear as billions.
const maxEntries = 100_000

// PlanUpload compares a file with the znode at to, or the files in a directory with the znodes below. With prune, it deletes
// znodes that have no file, except for ephemerals and their parents.
func PlanUpload(ctx context.Context, c *client.Client, file, to string, prune bool) (*Upload, error) {
	if err := limit.CheckPath(to); err != nil {
		return nil, err
	}
	u := new(Upload)
	file = input.Path(file)
	info, err := os.Stat(file)
	if err != nil {
		return nil, err
	}
	want := make(map[string][]byte)
	if !info.IsDir() {
		want[to], err = u.readFile(file, input.Data.Read)
	} else {
		err = u.readDirectory(file, to, want, []fs.FileInfo{info})
	}
	if err != nil {
		return nil, err
	}
	for parent := path.Dir(to); parent != "/"; parent = path.Dir(parent) {
		want[parent] = nil // must exist
	}
	for p, data := range want {
		if err := u.compare(ctx, c, p, data); err != nil {
			return nil, err
		}
	}
	if prune && info.IsDir() {
		if _, err := u.prune(ctx, c, to, want); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(u.Changes, func(a, b Change) int {
		if a.What == opDelete && b.What == opDelete {
			return cmp.Compare(b.Path, a.Path) // children first
		}
		order := []string{opDelete, opCreate, opSet}
		return cmp.Or(slices.Index(order, a.What)-slices.Index(order, b.What), cmp.Compare(a.Path, b.Path))
	})
	return u, nil
}

func (u *Upload) readFile(file string, read func(string, int64) ([]byte, error)) ([]byte, error) {
	data, err := read(file, limit.Data)
	u.Files++
	if u.size += len(data); u.size > limit.Data {
		return nil, fmt.Errorf("the files up to %s are %w; upload fewer files at once", file, limit.Exceeded(limit.Data))
	}
	return data, err
}

// readDirectory adds the files in a directory, and follows symbolic links. A directory becomes a znode without data. around
// has the directories in which it is.
func (u *Upload) readDirectory(dir, to string, want map[string][]byte, around []fs.FileInfo) error {
	want[to] = nil
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	if u.entries += len(entries); u.entries > maxEntries {
		return fmt.Errorf("there are too many files up to %s: the limit is %d; upload fewer files at once", dir, maxEntries)
	}
	for _, e := range entries {
		file, node := strings.TrimSuffix(dir, "/")+"/"+e.Name(), path.Join(to, e.Name())
		if strings.HasPrefix(e.Name(), ".") {
			u.Skipped = append(u.Skipped, file)
			continue
		}
		if err := cmp.Or(client.CheckPath(node), limit.CheckPath(node)); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		info, err := os.Stat(file)
		switch {
		case err != nil:
		case info.Mode().IsRegular():
			want[node], err = u.readFile(file, limit.ReadFile)
		case !info.IsDir():
			err = fmt.Errorf("%s is neither a file nor a directory", file)
		case slices.ContainsFunc(around, func(o fs.FileInfo) bool { return os.SameFile(o, info) }):
			err = fmt.Errorf("%s is a link to a directory that contains it", file)
		default:
			err = u.readDirectory(file, node, want, append(around, info))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// compare adds the change that gives a znode its data. nil means that it only has to exist.
func (u *Upload) compare(ctx context.Context, c *client.Client, node string, data []byte) error {
	now, stat, err := c.Get(ctx, node)
	switch {
	case errors.Is(err, client.ErrNoNode):
		u.Changes = append(u.Changes, Change{Path: node, What: opCreate, Size: len(data), data: data})
	case err != nil:
		return err
	case data == nil:
		u.Same++
	case bytes.Equal(now, data):
		u.Same++
		u.equal = append(u.equal, Change{Path: node, version: stat.Version})
	default:
		u.Changes = append(u.Changes, Change{Path: node, What: opSet, Size: len(data), data: data, version: stat.Version})
	}
	return nil
}

// prune deletes the znodes at and below node that have no file. It reports whether node stays.
func (u *Upload) prune(ctx context.Context, c *client.Client, node string, want map[string][]byte) (bool, error) {
	names, stat, err := c.Children(ctx, node)
	if errors.Is(err, client.ErrNoNode) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	_, stays := want[node]
	if stat.EphemeralOwner != 0 && !stays {
		u.Ephemerals = append(u.Ephemerals, node)
		return true, nil
	}
	for _, name := range names {
		kept, err := u.prune(ctx, c, path.Join(node, name), want)
		if err != nil {
			return false, err
		}
		stays = stays || kept
	}
	if !stays {
		u.Changes = append(u.Changes, Change{Path: node, What: opDelete, version: stat.Version})
	}
	return stays, nil
}

// Apply makes all changes in one transaction. It fails if one of the znodes has changed since the plan was made.
func (u *Upload) Apply(ctx context.Context, c *client.Client) error {
	var ops []client.Op
	size := 0
	for _, change := range u.Changes {
		size += len(c.Chroot()) + len(change.Path) + len(change.data) + 64
		switch change.What {
		case opCreate:
			ops = append(ops, client.CreateOp(change.Path, change.data))
		case opSet:
			ops = append(ops, client.SetOp(change.Path, change.data, change.version))
		case opDelete:
			ops = append(ops, client.DeleteOp(change.Path, change.version))
		}
	}
	// Without these checks, two uploads that each change another file would leave a mixture.
	for _, same := range u.equal {
		if size += len(c.Chroot()) + len(same.Path) + 17; size < maxTransaction {
			ops = append(ops, client.CheckOp(same.Path, same.version))
		}
	}
	_, err := c.Multi(ctx, ops...)
	if errors.Is(err, client.ErrTooLarge) {
		return fmt.Errorf("%w; upload fewer files at once", err)
	}
	return err
}

// maxTransaction is the default of jute.maxbuffer.
const maxTransaction = 0xfffff
