package server

import (
	"cmp"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"gopkg.in/natefinch/lumberjack.v2"

	"github.com/zkctl/zkctl/internal/backupjob"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/backup"
	"github.com/zkctl/zkctl/pkg/server"
)

// spareFiles lists what the server may delete as its last resort against a full disk. log may be nil.
func spareFiles(zooCfg string, log *lumberjack.Logger) func() []server.SpareFile {
	return func() []server.SpareFile { return append(spareLogs(log), spareBackups(backupJobBeside(zooCfg))...) }
}

// spareLogs returns the rotated files of a log, oldest first, and then the log itself if it is large.
func spareLogs(log *lumberjack.Logger) (files []server.SpareFile) {
	if log == nil {
		return nil
	}
	file, ext := log.Filename, filepath.Ext(log.Filename)
	rotated := regexp.MustCompile(`^` + regexp.QuoteMeta(strings.TrimSuffix(filepath.Base(file), ext)) +
		`-\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}` + regexp.QuoteMeta(ext) + `(\.gz)?$`)
	entries, _ := os.ReadDir(filepath.Dir(file)) // what cannot be listed stays
	for _, e := range entries {
		if rotated.MatchString(e.Name()) {
			files = append(files, server.SpareFile{Path: filepath.Join(filepath.Dir(file), e.Name())})
		}
	}
	if info, err := os.Stat(file); err == nil && info.Size() >= 1<<20 {
		files = append(files, server.SpareFile{Path: file, Remove: func() error { return cmp.Or(os.Remove(file), log.Rotate()) }})
	}
	return files
}

// spareBackups returns the backups of a job that are [dispensable].
func spareBackups(jobFile string) []server.SpareFile {
	job, err := backupjob.Read(jobFile)
	if err != nil {
		return nil
	}
	return lists.Map(dispensable(job, math.MaxInt64), func(e backup.Entry) server.SpareFile { return server.SpareFile{Path: e.File, Data: true} })
}
