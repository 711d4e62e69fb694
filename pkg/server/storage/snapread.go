package storage

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/storage/internal/adler32"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

const (
	snapshotMagic      = 0x5A4B534E // "ZKSN"
	snapshotHeaderSize = 16
	exactMark          = 0x7A6B2D6578616374 // "zk-exact", as the dbid: see SnapshotInfo.Exact
	gzSuffix           = ".gz"
	snappySuffix       = ".snappy"

	sealSize   = 13 // Adler-32 (8), ustring "/" (5)
	digestSize = 20 // zxid, version, digest
	lastSize   = 8  // zxid
	// trailerMax is the maximum length of the data after the first seal.
	trailerMax = digestSize + sealSize + lastSize + sealSize
)

// sealEnd is the end of every seal, and so of every complete snapshot.
var sealEnd = [5]byte{0, 0, 0, 1, '/'} //nolint:gochecknoglobals // a constant

// SnapshotInfo describes a snapshot file.
type SnapshotInfo struct {
	Path string
	Zxid int64 // in its name
	Size int64 // of the file, in bytes
	// Exact is true if a leader of zkctl has sent it. Unlike one from Apache ZooKeeper, it has no change after Zxid.
	Exact bool
	// HasDigest is true if the file has the digest of the tree after DigestZxid. Digest is valid
	// only if DigestVersion is 2.
	HasDigest     bool
	DigestZxid    int64
	DigestVersion int32
	Digest        uint64
	// HasLast is true if the file has its last zxid, as 3.9 writes it.
	HasLast  bool
	LastZxid int64
	Took     time.Duration // to write or to read it
}

// Snapshotter is a tree at one zxid, such as package tree's Snapshot.
type Snapshotter interface {
	Zxid() int64
	WriteTo(w io.Writer) (int64, error)
}

// ValidSnapshot is the quick check with which Apache ZooKeeper selects snapshots. It checks the
// file's length and its last bytes, or the first ones of a compressed file (SnapStream.java). An
// error is an error of the disk.
func ValidSnapshot(path string) (bool, error) { return validSnapshot(disk.OS{}, path) }

func validSnapshot(fsys disk.FS, path string) (bool, error) {
	f, err := fsys.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return false, fmt.Errorf("check snapshot: %w", err)
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return false, fmt.Errorf("check snapshot: %w", err)
	}
	want, at := sealEnd[:], size-int64(len(sealEnd))
	switch filepath.Ext(path) {
	case gzSuffix:
		want, at = []byte{0x1f, 0x8b}, 0
	case snappySuffix:
		want, at = snappyMagic[:], 0
	default:
		if size < snapshotHeaderSize+sealSize {
			return false, nil
		}
	}
	got := make([]byte, len(want))
	if _, err := f.ReadAt(got, at); err != nil {
		if errors.Is(err, io.EOF) {
			return false, nil
		}
		return false, fmt.Errorf("check snapshot %s: %w", path, err)
	}
	return bytes.Equal(got, want), nil
}

// VerifySnapshot reads a whole snapshot file and checks its checksum, without building the tree.
// The error wraps [ErrCorrupt] if the snapshot is damaged or incomplete.
func VerifySnapshot(path string) error { return verifySnapshot(disk.OS{}, path) }

// VerifySnapshotOn is VerifySnapshot for another file system.
func VerifySnapshotOn(fsys disk.FS, path string) error { return verifySnapshot(fsys, path) }

func verifySnapshot(fsys disk.FS, path string) error {
	return readUnpacked(fsys, path, func(r *bufio.Reader) error { return checkSeal(r, path) })
}

// readUnpacked opens a snapshot and passes its uncompressed contents to read.
func readUnpacked(fsys disk.FS, path string, read func(*bufio.Reader) error) error {
	f, err := fsys.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return fmt.Errorf("open snapshot: %w", err)
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return fmt.Errorf("open snapshot: %w", err)
	}
	r, err := unpack(bufio.NewReaderSize(io.NewSectionReader(f, 0, size), bufferFor(size)), path)
	if err != nil {
		return err
	}
	return read(r)
}

func unpack(r *bufio.Reader, path string) (*bufio.Reader, error) {
	switch {
	case strings.HasSuffix(path, gzSuffix):
		z, err := gzip.NewReader(r)
		if err != nil {
			return nil, corruptSnapshot(path, err)
		}
		return bufio.NewReaderSize(z, readBuffer), nil
	case strings.HasSuffix(path, snappySuffix):
		return bufio.NewReaderSize(newSnappyReader(r), readBuffer), nil
	}
	return r, nil
}

// corruptSnapshot wraps an error about the contents of a snapshot in ErrCorrupt.
func corruptSnapshot(path string, err error) error {
	return fmt.Errorf("snapshot %s: %w: %w", path, ErrCorrupt, err)
}

// checkSeal reads to the end and checks the last seal, which covers everything before it.
func checkSeal(r *bufio.Reader, path string) error {
	sum := adler32.New()
	for {
		b, err := r.Peek(r.Size())
		if err == nil {
			b = b[:len(b)-sealSize] // the rest may be part of the seal
		} else if !errors.Is(err, io.EOF) {
			return corruptSnapshot(path, err)
		}
		if err != nil {
			n := max(len(b)-sealSize, 0)
			_, _ = sum.Write(b[:n]) // never fails
			return compareSeal(b[n:], uint64(sum.Sum32()), path)
		}
		_, _ = sum.Write(b)
		_, _ = r.Discard(len(b)) // cannot fail: they are in the buffer
	}
}

func compareSeal(b []byte, sum uint64, path string) error {
	switch {
	case len(b) < sealSize || !bytes.Equal(b[8:], sealEnd[:]):
		return corruptSnapshot(path, errors.New("it does not end with a seal: it was not written to its end"))
	case binary.BigEndian.Uint64(b) != sum:
		return corruptSnapshot(path, fmt.Errorf("its checksum is 0x%x, but that of its contents is 0x%x", binary.BigEndian.Uint64(b), sum))
	}
	return nil
}

// ReadSnapshotFile checks a snapshot file of the operating system like [VerifySnapshot] and builds
// its tree. The last zxid of the tree is the one in the file's name.
func ReadSnapshotFile(path string, o tree.Options) (*tree.Tree, SnapshotInfo, error) {
	return readSnapshot(disk.OS{}, path, o)
}

func readSnapshot(fsys disk.FS, path string, o tree.Options) (*tree.Tree, SnapshotInfo, error) {
	start := time.Now()
	kind, zxid := ParseName(filepath.Base(path))
	if kind != KindSnapshot {
		return nil, SnapshotInfo{}, corruptSnapshot(path, errors.New("its name is not that of a snapshot"))
	}
	st, err := fsys.Stat(path)
	if err != nil {
		return nil, SnapshotInfo{}, fmt.Errorf("read snapshot: %w", err)
	}
	if err := verifySnapshot(fsys, path); err != nil {
		return nil, SnapshotInfo{}, err
	}
	info := SnapshotInfo{Path: path, Zxid: zxid, Size: st.Size}
	var t *tree.Tree
	err = readUnpacked(fsys, path, func(r *bufio.Reader) error {
		err := parseSnapshot(r, &info, func() (err error) {
			t, err = tree.Read(r, o)
			return err
		})
		if err != nil {
			return corruptSnapshot(path, err)
		}
		return nil
	})
	if err != nil {
		return nil, SnapshotInfo{}, err
	}
	t.SetLastZxid(zxid)
	info.Took = time.Since(start)
	return t, info, nil
}

// ScanSnapshot passes the contents of a snapshot to read, which must consume exactly what [tree.Read] would. It does
// not check the checksum: call [VerifySnapshotOn] first. The result describes the end of the file. An error of read is
// returned as it is.
func ScanSnapshot(fsys disk.FS, path string, read func(*bufio.Reader) error) (SnapshotInfo, error) {
	_, zxid := ParseName(filepath.Base(path))
	info := SnapshotInfo{Path: path, Zxid: zxid}
	var failed error
	err := readUnpacked(fsys, path, func(r *bufio.Reader) error {
		err := parseSnapshot(r, &info, func() error {
			failed = read(r)
			return failed
		})
		if err != nil && failed == nil {
			return corruptSnapshot(path, err)
		}
		return err
	})
	return info, err
}

// parseSnapshot parses a snapshot that verifySnapshot has checked. contents reads the part between header and seal.
func parseSnapshot(r *bufio.Reader, info *SnapshotInfo, contents func() error) error {
	var h [snapshotHeaderSize]byte
	if _, err := io.ReadFull(r, h[:]); err != nil {
		return fmt.Errorf("header: %w", err)
	}
	if m := binary.BigEndian.Uint32(h[:]); m != snapshotMagic {
		return fmt.Errorf("it starts with 0x%x, not with ZKSN", m)
	}
	info.Exact = binary.BigEndian.Uint64(h[8:]) == exactMark
	if err := contents(); err != nil {
		return err
	}
	end, err := io.ReadAll(io.LimitReader(r, sealSize+trailerMax+1))
	if err != nil {
		return fmt.Errorf("end: %w", err)
	}
	return info.parseEnd(end)
}

// parseEnd parses the data after the znodes. The optional parts differ in their lengths.
func (in *SnapshotInfo) parseEnd(b []byte) error {
	if len(b) < sealSize {
		return errors.New("no seal after the znodes")
	}
	b = b[sealSize:]
	if len(b) >= digestSize+sealSize {
		in.HasDigest = true
		in.DigestZxid = int64(binary.BigEndian.Uint64(b))
		in.DigestVersion = int32(binary.BigEndian.Uint32(b[8:]))
		in.Digest = binary.BigEndian.Uint64(b[12:])
		b = b[digestSize+sealSize:]
	}
	if len(b) == lastSize+sealSize {
		in.HasLast, in.LastZxid = true, int64(binary.BigEndian.Uint64(b))
		b = nil
	}
	if len(b) != 0 {
		return fmt.Errorf("%d bytes after the znodes that no known release writes", len(b))
	}
	return nil
}
