package past

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/zkctl/zkctl/pkg/backup"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// Backup is the Source for a file of zkctl backup. It has one state, and no changes. The zero Point stands for that
// state, and so does every time after the backup.
type Backup string

// Hosts reads the manifest of the backup.
func (b Backup) Hosts(context.Context) ([]Host, error) {
	m, err := backup.Read(string(b))
	if err != nil {
		return nil, err
	}
	return []Host{{Name: string(b), backup: &backupFile{path: string(b), manifest: m}}}, nil
}

type backupFile struct {
	path     string
	manifest backup.Manifest
}

// snapshotHeader is the length of what precedes the contents of a snapshot file.
const snapshotHeader = 16

func (b *backupFile) read(ctx context.Context, r request) (*replay, error) {
	m := b.manifest
	p := &replay{head: &header{At: mark{int64(m.Zxid), m.Time.UnixMilli()}}}
	switch {
	case r.Until != nil:
		return p, errors.New("a backup has one state and no changes; read them from the hosts")
	case r.At.isTime() && r.At.Time.Before(m.Time.Truncate(time.Second)), !r.At.isTime() && !r.At.includes(p.head.At):
		return p, &TooEarlyError{Asked: r.At, Earliest: m.Time.Truncate(time.Second), EarliestZxid: m.Zxid, Backup: b.path}
	case r.At.Zxid > m.Zxid:
		return p, fmt.Errorf("the backup %s has only the state at %v, not that at %v; leave out --at", b.path, m.Zxid, r.At)
	case r.At.Time.Sub(m.Time) >= time.Second:
		p.head.Notes = []string{fmt.Sprintf("the backup lacks the changes between its time and %v", r.At)}
	}
	filter := func(ctx context.Context, w io.Writer) error { return b.filter(ctx, r.Scope, w) }
	err := piped(ctx, filter, func(in *bufio.Reader) (err error) {
		if p.tree, err = tree.Read(in, treeOptions()); err == nil {
			p.keep()
		}
		return err
	})
	if err != nil && ctx.Err() == nil { // damage shows as anything before the checksum is reached
		if damage := backup.Stream(ctx, b.path, io.Discard); damage != nil {
			return p, damage
		}
	}
	return p, err
}

// filter writes the znodes of a scope.
func (b *backupFile) filter(ctx context.Context, sc scope, w io.Writer) error {
	return piped(ctx, func(ctx context.Context, w io.Writer) error { return backup.Stream(ctx, b.path, w) }, func(in *bufio.Reader) error {
		if _, err := in.Discard(snapshotHeader); err != nil {
			return err
		}
		out := bufio.NewWriterSize(w, bufferSize)
		if err := filterSnapshot(ctx, in, sc, out); err != nil {
			return err
		}
		return out.Flush()
	})
}
