package server

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"gopkg.in/natefinch/lumberjack.v2"

	"github.com/zkctl/zkctl/internal/backupjob"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/backup"
	"github.com/zkctl/zkctl/pkg/server"
)

func TestSpareFiles(t *testing.T) {
	dir := t.TempDir()
	r, _ := testBackup(t, 5, dir, "")
	earlierBackup(t, dir, 0, 9) // by hand
	earlierBackup(t, dir, 1, 8) // of another server
	_, _, err := backup.Write(t.Context(), dir, backupSample, backup.Manifest{Ensemble: "shop", EnsembleID: "fedcba9876543210", ScheduledOn: 5, Time: time.Now().AddDate(0, 0, -7)})
	testutil.Must(t, err)
	older, old, verified := earlierBackup(t, dir, 5, 4), earlierBackup(t, dir, 5, 3), earlierBackup(t, dir, 5, 2)
	earlierBackup(t, dir, 5, 1) // the newest
	testutil.Must(t, r.job.WriteRecord(backupjob.Record{File: verified}))

	log := &lumberjack.Logger{Filename: dir + "/zookeeper.log"}
	defer func() { testutil.Must(t, log.Close()) }()
	rotated := testutil.WriteFile(t, dir+"/zookeeper-2026-01-02T03-04-05.678.log.gz", "x", 0o600)
	testutil.WriteFile(t, dir+"/zookeeper-audit.log", "x", 0o600)
	_, err = io.WriteString(log, strings.Repeat("x", 1<<20))
	testutil.Must(t, err)

	files := spareFiles(r.job.Config, log)()
	if got, want := lists.Map(files, func(f server.SpareFile) string { return f.Path }), []string{rotated, log.Filename, older, old}; !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
	testutil.Must(t, files[1].Remove())
	_, err = io.WriteString(log, "next")
	testutil.Must(t, err)
	if text := string(testutil.ReadFile(t, log.Filename)); text != "next" {
		t.Errorf("the new log has %.20q", text)
	}
}
