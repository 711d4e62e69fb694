package backup

import (
	"archive/tar"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/pkg/server/inspect"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// Read returns the manifest of a backup. It does not check the rest of the file: see [Verify].
func Read(path string) (Manifest, error) {
	a, err := open(path)
	if err != nil {
		return Manifest{}, err
	}
	defer a.Close()
	return a.Manifest, nil
}

// Verify proves that a backup can be loaded. It checks the checksums, every znode and the digest of the data tree. For a
// file, it needs room for the uncompressed data in the directory for temporary files. A pipe, or "-", is kept in memory.
func Verify(ctx context.Context, path string) (Manifest, error) {
	return VerifyAndCopy(ctx, path, io.Discard)
}

// VerifyAndCopy is like [Verify], and writes to w the bytes that it has verified. A file may have others by then.
func VerifyAndCopy(ctx context.Context, path string, w io.Writer) (m Manifest, err error) {
	f, err := input.Backup.Open(path)
	if err != nil {
		return Manifest{}, err
	}
	defer func() { _ = f.Close() }() // it is only read
	if input.IsPipe(path) {          // it may have been decrypted, and must not get to a disk
		return VerifyFrom(ctx, io.TeeReader(f, w), input.Name(path))
	}
	a, err := begin(path, io.NopCloser(io.TeeReader(f, w)))
	if err != nil {
		return Manifest{}, err
	}
	dir, err := os.MkdirTemp("", "zkctl-backup-")
	if err != nil {
		return Manifest{}, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err = a.unpack(ctx, dir); err == nil {
		_, err = a.check(path, dir)
	}
	return a.Manifest, err
}

// Extract verifies a backup like [Verify] and writes its snapshot to a directory. This snapshot has an empty
// /zookeeper/config: the servers that start with it must not take over the member list of another ensemble. It has no
// sessions and no ephemeral znodes: a client that kept its session would rely on locks that the backup lacks.
//
// It calls least when the backup is verified. If the last zxid of the backup is below the result, the snapshot has that instead.
func Extract(ctx context.Context, path, dir string, least func(Manifest) (int64, error)) (m Manifest, snapshot string, err error) {
	if m, err = unpack(ctx, path, dir); err != nil {
		return m, "", err
	}
	t, err := m.check(input.Name(path), dir)
	if err != nil {
		return m, "", err
	}
	if n, ok := t.Get(tree.ConfigPath); ok && len(n.SharedData()) > 0 {
		t.SetConfig([]byte{}, 0, 0)
	}
	zxid, err := least(m)
	if err != nil {
		return m, "", err
	}
	t.SetLastZxid(max(t.LastZxid(), zxid))
	t.KillSessions()
	digest := t.Digest()
	if err := os.Remove(filepath.Join(dir, m.Files[0].Name)); err != nil {
		return m, "", err
	}
	snapshot = filepath.Join(dir, storage.SnapshotName(t.LastZxid()))
	_, err = storage.WriteSnapshotFile(snapshot, t.Snapshot(), &digest, storage.Plain)
	return m, snapshot, err
}

// check loads the snapshot that unpack wrote to a directory.
func (m Manifest) check(path, dir string) (*tree.Tree, error) {
	s, done, err := openSnapshot(filepath.Join(dir, m.Files[0].Name))
	if err != nil {
		return nil, err
	}
	defer done()
	return m.checkSnapshot(path, s)
}

func (m Manifest) checkSnapshot(path string, s snapshotData) (*tree.Tree, error) {
	t, _, err := load(s)
	if err == nil && t.NodeCount()-1 != m.Znodes {
		err = fmt.Errorf("%w: it has %d znodes instead of %d", ErrDamaged, t.NodeCount()-1, m.Znodes)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return t, nil
}

// load reads a snapshot, checks it and returns its zxid.
func load(s snapshotData) (*tree.Tree, inspect.Zxid, error) {
	t, info, err := s.tree()
	switch {
	case errors.Is(err, storage.ErrCorrupt):
		return nil, 0, fmt.Errorf("%w: %w", ErrDamaged, err)
	case err != nil:
		return nil, 0, err
	case info.HasDigest && info.DigestVersion == tree.DigestVersion && info.DigestZxid == info.Zxid && info.Digest != t.Digest():
		return nil, 0, fmt.Errorf("%w: its znodes have the digest 0x%x instead of 0x%x", ErrDamaged, t.Digest(), info.Digest)
	}
	return t, inspect.Zxid(info.Zxid), nil
}

// archive is an open backup, after its manifest.
type archive struct {
	Manifest
	name   string // for errors
	file   io.Closer
	packed io.Reader
	tar    *tar.Reader
}

func (a *archive) Close() error { return a.file.Close() }

func open(path string) (*archive, error) {
	f, err := input.Backup.Open(path)
	if err != nil {
		return nil, err
	}
	return begin(input.Name(path), f)
}

// begin reads the manifest. It closes f if that fails.
func begin(path string, f io.ReadCloser) (_ *archive, err error) {
	defer func() {
		if err != nil {
			err = errors.Join(fmt.Errorf("%s: %w", path, err), f.Close())
		}
	}()
	a := &archive{name: path, file: f}
	if a.packed, err = unzip(f); err != nil {
		return nil, damaged(err)
	}
	a.tar = tar.NewReader(a.packed)
	head, err := a.tar.Next()
	if err != nil {
		return nil, damaged(err)
	}
	if head.Name != manifestName || head.Size > manifestLimit {
		return nil, fmt.Errorf("%w: it starts with %q instead of %s", ErrDamaged, head.Name, manifestName)
	}
	text, err := io.ReadAll(a.tar)
	if err != nil {
		return nil, damaged(err)
	}
	a.Manifest, err = parseManifest(text)
	return a, err
}

// damaged describes an error of the decompressor or of the archive.
func damaged(err error) error {
	var onDisk *os.PathError
	switch {
	case errors.As(err, &onDisk), errors.Is(err, context.Canceled):
		return err
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%w: its end is missing", ErrDamaged)
	}
	return fmt.Errorf("%w: %w", ErrDamaged, err)
}

// unpack reads a whole backup and checks the checksums. Unless dir is "", it writes the snapshot there.
func unpack(ctx context.Context, path, dir string) (Manifest, error) {
	a, err := open(path)
	if err != nil {
		return Manifest{}, err
	}
	defer a.Close()
	return a.Manifest, a.unpack(ctx, dir)
}

func (a *archive) unpack(ctx context.Context, dir string) (err error) {
	want := a.Files[0]
	out := io.WriteCloser(discard{io.Discard})
	if dir != "" {
		if out, err = os.OpenFile(filepath.Join(dir, want.Name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600); err != nil {
			return err
		}
	}
	err = a.copyFile(ctx, out, want)
	if err = errors.Join(err, out.Close()); err != nil {
		return fmt.Errorf("%s: %w", a.name, err)
	}
	return nil
}

type discard struct{ io.Writer }

func (discard) Close() error { return nil }

// copyFile copies the next member, which must be the expected one and the last.
func (a *archive) copyFile(ctx context.Context, out io.Writer, want File) error {
	head, err := a.tar.Next()
	if err != nil {
		return damaged(err)
	}
	if head.Name != want.Name || head.Size != want.Bytes {
		return fmt.Errorf("%w: it has %q with %d bytes instead of %s with %d", ErrDamaged, head.Name, head.Size, want.Name, want.Bytes)
	}
	sum := sha256.New()
	source := &source{r: reader{ctx, a.tar}}
	if _, err := io.Copy(io.MultiWriter(out, sum), source); err != nil {
		if source.err != nil && ctx.Err() == nil {
			err = damaged(err)
		}
		return err
	}
	if got := hex.EncodeToString(sum.Sum(nil)); got != want.SHA256 {
		return fmt.Errorf("%w: the SHA-256 of %s is %s instead of %s", ErrDamaged, want.Name, got, want.SHA256)
	}
	if head, err := a.tar.Next(); err == nil {
		return fmt.Errorf("%w: it also has %q", ErrDamaged, head.Name)
	} else if !errors.Is(err, io.EOF) {
		return damaged(err)
	}
	if err := onlyPadding(a.packed); err != nil { // the checksum of the whole file is at its end
		return damaged(err)
	}
	return nil
}

// source remembers its error, to distinguish it from one of the writer.
type source struct {
	r   io.Reader
	err error
}

func (s *source) Read(p []byte) (int, error) {
	n, err := s.r.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		s.err = err
	}
	return n, err
}
