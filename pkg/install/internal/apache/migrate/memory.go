package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"

	"github.com/zkctl/zkctl/internal/datacopy"
	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/pkg/client"
)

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
