package operators

import (
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// backupDir has the backups of both ensembles.
const backupDir = "backups"

type backup struct {
	file string
	has  writes // acknowledged before it was made
}

// backupIn returns the backup that a command line names.
func (w *world) backupIn(line string) backup {
	for _, b := range slices.Concat(w.clusters[0].backups, w.clusters[1].backups) {
		if strings.Contains(line, b.file) {
			return b
		}
	}
	w.fail("%s names no known backup", line)
	return backup{}
}

// noteBackup records the files after zkctl backup. A new one must have all writes that were acknowledged before the command.
func (w *world) noteBackup(c *cluster, r result, owed writes) {
	var files []string
	for _, path := range glob(filepath.Join(w.dir, backupDir, "*.tar.gz")) {
		files = append(files, backupDir+"/"+filepath.Base(path))
	}
	c.backups = where(c.backups, func(b backup) bool { return slices.Contains(files, b.file) })
	known := slices.Concat(c.backups, w.other(c).backups)
	for _, file := range files {
		if slices.ContainsFunc(known, func(b backup) bool { return b.file == file }) {
			continue
		}
		if lost := owed.without(w.writesIn(file)); len(lost) > 0 {
			w.fail("lost writes: %s lacks %d of %d acknowledged writes of %s, such as %s", file, len(lost), len(owed), c.label, lost[0])
		}
		c.backups = append(c.backups, backup{file, owed})
		w.reach.checked("backups that had all acknowledged writes", 1)
	}
	if r.outcome == done && len(c.backups) == 0 {
		w.fail("zkctl backup has succeeded, but %s has no backup", c.label)
	}
}

var writtenName = regexp.MustCompile(parent + `/([a-z\d]+-\d+)`)

// writesIn finds the paths of the writers' znodes in the bytes of a backup.
func (w *world) writesIn(file string) writes {
	f, err := os.Open(filepath.Join(w.dir, file))
	must(w.t, err)
	defer f.Close()
	archive, err := gzip.NewReader(f)
	must(w.t, err)
	text, err := io.ReadAll(archive)
	must(w.t, err)
	found := make(writes)
	for _, match := range writtenName.FindAllSubmatch(text, -1) {
		found[string(match[1])] = true
	}
	return found
}
