package backup

import (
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
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}
