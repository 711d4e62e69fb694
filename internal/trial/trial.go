// Package trial lets zkctl install start a purge, a backup or a boot hook without its effects. The job gets [Variable] from its
// real unit or line for cron, checks that it has the access that it needs, and ends.
package trial

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Variable makes a run a trial if it has a value. The help of zkctl purge names it, which tells an installer that the program knows it.
const Variable = "ZKCTL_TRIAL"

// Until begins a value of [Variable] that ends at the Unix time after it. An interrupted run may leave the file of [EnvironmentFile]
// behind, which must not stop the job for good.
const Until = "until-"

// EnvironmentFile returns the file from which the unit of a job gets [Variable]. It exists only during a trial.
func EnvironmentFile(name string) string { return "/run/" + name + ".trial" }

// Asked reports whether a value of [Variable] makes this run a trial.
func Asked(value string) bool {
	text, ends := strings.CutPrefix(value, Until)
	if end, err := strconv.ParseInt(text, 10, 64); ends && err == nil {
		return time.Now().Unix() < end
	}
	return value != ""
}

// Writable returns why this process cannot create and delete files in a directory. It leaves no trace there.
func Writable(dir string) error {
	const writeAndEnter = 0o3
	if err := syscall.Access(dir, writeAndEnter); err != nil {
		return fmt.Errorf("write to %s: %w", dir, err)
	}
	return nil
}

// Readable returns why this process cannot read a file.
func Readable(file string) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	return f.Close()
}

// Data returns why this process cannot read the newest snapshot and the newest log in data directories. If it deletes, it must
// also be able to write there. A new server may have no files yet, and a running one may delete some meanwhile.
func Data(deletes bool, dirs ...string) error {
	for _, dir := range dirs {
		if _, err := os.Stat(dir); err != nil {
			return err
		}
		dir = filepath.Join(dir, "version-2")
		entries, err := os.ReadDir(dir)
		if err == nil && deletes {
			err = Writable(dir)
		}
		for _, prefix := range []string{"snapshot.", "log."} {
			if name := newest(entries, prefix); err == nil && name != "" {
				err = Readable(filepath.Join(dir, name))
			}
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// newest returns the name with a prefix that has the highest zxid, or "".
func newest(entries []fs.DirEntry, prefix string) (name string) {
	var highest uint64
	for _, e := range entries {
		rest, ok := strings.CutPrefix(e.Name(), prefix)
		digits, _, _ := strings.Cut(rest, ".")
		if zxid, err := strconv.ParseUint(digits, 16, 64); ok && err == nil && zxid >= highest {
			name, highest = e.Name(), zxid
		}
	}
	return name
}
