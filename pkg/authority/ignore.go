package authority

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

const ignoreFile = ".gitignore"

// hideFromGit makes git ignore the directory, unless that has rules of its own. It precedes each write of a private key.
func hideFromGit(dir string) error {
	file := filepath.Join(dir, ignoreFile)
	if _, err := os.Lstat(file); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return disk.WriteAtomic(disk.OS{}, file, []byte("# Written by zkctl: this directory has private keys.\n*\n"), 0o644)
}
