package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// DataMode is the mode of a server's snapshots and logs. They have all values and digests, whatever the ACLs say.
const DataMode = 0o640

// CreateDump creates a new file that only this user can read. With forServer it belongs to the owner of its directory, if this
// user may arrange that, and a group that may write to the directory may read it: the server can be either.
func CreateDump(name string, forServer bool) (File, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	if forServer {
		var dir fs.FileInfo
		if dir, err = os.Stat(filepath.Dir(name)); err == nil {
			err = copyOwner(f, dir)
		}
		if err == nil && dir.Mode()&0o020 != 0 {
			err = f.Chmod(DataMode)
		}
	}
	if err != nil {
		return nil, errors.Join(err, f.Close(), os.Remove(name))
	}
	return &osFile{f}, nil
}
