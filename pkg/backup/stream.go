package backup

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
)

// Stream writes the snapshot file of a backup to w. The checksums are known only at its end, so what w has received is
// valid only if Stream returns nil.
func Stream(ctx context.Context, path string, w io.Writer) error {
	a, err := open(path)
	if err != nil {
		return err
	}
	defer a.Close()
	if err := a.copyFile(ctx, w, a.Files[0]); err != nil {
		return fmt.Errorf("%s: %w", a.name, err)
	}
	return nil
}

// WriteTo is like [Write], but it uses no disk. It writes to w a backup of the snapshot that has this file name and content.
// It writes nothing unless the snapshot can be loaded.
func WriteTo(ctx context.Context, w io.Writer, name string, snapshot []byte, m Manifest) (Manifest, error) {
	data := snapshotData{bytes.NewReader(snapshot), int64(len(snapshot)), name}
	if err := m.describe(ctx, data); err != nil {
		return m, err
	}
	out := bufio.NewWriterSize(w, 64<<10)
	if err := pack(ctx, out, data, m); err != nil {
		return m, err
	}
	return m, out.Flush()
}

// VerifyFrom is like [Verify], but it reads r to its end and uses no disk. Errors call the backup name.
func VerifyFrom(ctx context.Context, r io.Reader, name string) (Manifest, error) {
	a, err := begin(name, io.NopCloser(r))
	if err != nil {
		return Manifest{}, err
	}
	var data bytes.Buffer
	if err := a.copyFile(ctx, &data, a.Files[0]); err != nil {
		return a.Manifest, fmt.Errorf("%s: %w", name, err)
	}
	_, err = a.checkSnapshot(name, snapshotData{bytes.NewReader(data.Bytes()), int64(data.Len()), a.Files[0].Name})
	return a.Manifest, err
}
