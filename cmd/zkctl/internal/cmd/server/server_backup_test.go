package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/backupjob"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/backup"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/config"
)

const backupSample = "../../../../../pkg/server/storage/testdata/apache-3.9/version-2/snapshot.a"

// testBackup returns the job of a server whose data end at 0xa. It keeps two backups in dir. The output goes to log.
func testBackup(t *testing.T, id int, dir, copyCommand string) (r *backupRun, log *strings.Builder) {
	t.Helper()
	home := t.TempDir()
	job := backupjob.Job{
		Ensemble: "shop", EnsembleID: "0123456789abcdef", Server: fmt.Sprint("zk", id), ID: id, Config: home + "/zoo.cfg", Record: home + "/record",
		Cron: "0 0 * * *", Stagger: backupjob.Duration(time.Minute), Dir: dir, Keep: 2,
	}
	if copyCommand != "" {
		job.CopyTimeout = backupjob.Duration(time.Minute)
	}
	snapshot, err := os.ReadFile(backupSample)
	old := time.Now().Add(-time.Hour)
	testutil.Must(t, errors.Join(err, os.Mkdir(home+"/version-2", 0o700), os.WriteFile(home+"/version-2/snapshot.a", snapshot, 0o600), os.Chtimes(home+"/version-2/snapshot.a", old, old),
		os.WriteFile(job.Config, []byte("dataDir="+home+"\nclientPort=1\ninitLimit=5\nsyncLimit=5\nserver.1=a:1:2\nserver.5=b:1:2\nserver.101=c:1:2\n"), 0o600),
		os.WriteFile(backupJobBeside(job.Config), job.Text(), 0o600), os.WriteFile(filepath.Join(home, backupjob.CopyName), backupjob.CopyScript(copyCommand), 0o600)))
	log = new(strings.Builder)
	r, err = newBackupRun(cmdutil.Environment{Stdout: log, Stderr: log}, backupJobBeside(job.Config))
	testutil.Must(t, err)
	r.status = func(context.Context, *config.Config) fourletter.Status {
		return fourletter.Status{State: fourletter.Serving, Zxid: 0xa, NodeCount: 10, DataSize: 1000}
	}
	r.memory = func(fourletter.Status) int64 { return 1 << 30 }
	r.disk = func(string) (int64, error) { return 1 << 30, nil }
	return r, log
}

// earlierBackup writes a backup from some days ago. server is 0 for one that was made by hand.
func earlierBackup(t *testing.T, dir string, server, days int) string {
	t.Helper()
	file, _, err := backup.Write(t.Context(), dir, backupSample, backup.Manifest{Ensemble: "shop", EnsembleID: "0123456789abcdef", ScheduledOn: server, Time: time.Now().AddDate(0, 0, -days)})
	testutil.Must(t, err)
	return file
}

func isThere(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

func TestBackupInSharedDir(t *testing.T) {
	dir, elsewhere := filepath.Join(t.TempDir(), `it's $(a) "dir"`), t.TempDir()
	testutil.Must(t, os.Mkdir(dir, 0o700))
	oldest, young := earlierBackup(t, dir, 1, 9), earlierBackup(t, dir, 1, 3)
	stay := []string{earlierBackup(t, dir, 1, 2), earlierBackup(t, dir, 5, 9), earlierBackup(t, dir, 0, 9)}
	r, log := testBackup(t, 1, dir, `cp "$ZKCTL_BACKUP_FILE" `+elsewhere)
	r.job.KeepFor = backupjob.Duration(5 * 24 * time.Hour)
	if err := r.run(t.Context()); err != nil {
		t.Fatal(err, log)
	}
	if isThere(oldest) || !isThere(young) {
		t.Errorf("keepFor:\n%s", log)
	}
	state := backupjob.ReadState(r.file)
	if m, err := backup.Verify(t.Context(), filepath.Join(elsewhere, filepath.Base(state.File))); err != nil || m.Zxid != 0xa || m.Server != "zk1" || !m.Time.Equal(state.Good) {
		t.Errorf("the copy: %+v, %v", m, err)
	}
	if state.Error != "" || state.Busy || !state.Deadline.After(time.Now()) {
		t.Errorf("state: %+v", state)
	}
	if _, err := backup.Prune(dir, state.File, 2); err != nil || isThere(young) {
		t.Errorf("keep: %v", err)
	}
	_, err := backup.Prune(dir, stay[2], 1) // as zkctl backup --keep does
	testutil.Must(t, err)
	for _, file := range append(stay, state.File) {
		if !isThere(file) {
			t.Errorf("%s is gone", file)
		}
	}
	if left, _ := os.ReadDir(dir); len(left) != len(stay)+1 {
		t.Errorf("files: %v", left)
	}
}

// A run that makes no backup deletes none, copies none, and records the reason.
func TestBackupRefuses(t *testing.T) {
	status := func(st fourletter.Status) func(*backupRun) {
		return func(r *backupRun) { r.status = func(context.Context, *config.Config) fourletter.Status { return st } }
	}
	for want, change := range map[string]func(*backupRun){
		"no leader":             status(fourletter.Status{State: fourletter.NotServing, Err: errors.New("no leader")}),
		"read-only":             status(fourletter.Status{State: fourletter.Serving, ReadOnly: true, Zxid: 0xa}),
		"not to 0xb":            status(fourletter.Status{State: fourletter.Serving, Zxid: 0xb}),
		"too little memory":     status(fourletter.Status{State: fourletter.Serving, Zxid: 0xa, DataSize: 600 << 20}),
		"too little disk space": func(r *backupRun) { r.disk = func(string) (int64, error) { return 100 << 20, nil } },
		"write to":              func(r *backupRun) { r.job.Dir += "/unmounted" },
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			earlierBackup(t, dir, 1, 1)
			r, log := testBackup(t, 1, dir, "echo copied")
			r.job.Keep = 1
			change(r)
			err := r.run(t.Context())
			state := backupjob.ReadState(r.file)
			if left, _ := os.ReadDir(dir); err == nil || !strings.Contains(state.Error, want) || !state.Good.IsZero() || len(left) != 1 || strings.Contains(log.String(), "copied") {
				t.Errorf("%v\n%+v\n%v\n%s", err, state, left, log)
			}
		})
	}
}

// A full disk costs the oldest backups of the job, but never the newest one, and none if that would not help.
func TestBackupMakesRoom(t *testing.T) {
	for lacks, left := range map[int64]int{0: 3, 1: 2, 2: 1, 3: 3} { // the space of so many backups
		dir := t.TempDir()
		own := []string{earlierBackup(t, dir, 1, 3), earlierBackup(t, dir, 1, 2), earlierBackup(t, dir, 1, 1)}
		others := []string{earlierBackup(t, dir, 0, 9), earlierBackup(t, dir, 5, 9)}
		info, err := os.Stat(own[0])
		testutil.Must(t, err)
		r, log := testBackup(t, 1, dir, "")
		r.job.Keep = 9
		r.disk = func(string) (int64, error) { return 4000 + apacheSpareDisk - max(lacks*info.Size()-100, 0), nil }
		if err := r.run(t.Context()); (err != nil) != (lacks == 3) {
			t.Errorf("without the space of %d: %v", lacks, err)
		}
		if got := lists.Filter(append(own, others...), isThere); !slices.Equal(got, append(own[3-left:], others...)) {
			t.Errorf("without the space of %d, these are left: %q\n%s", lacks, got, log)
		}
	}
}

// At boot, a backup is made if one was missed or killed, however late the server serves. The next boot makes none.
func TestMissedBackupIsMadeUp(t *testing.T) {
	now, old := time.Now(), time.Now().Add(-25*time.Hour)
	for name, tt := range map[string]struct {
		written time.Time
		record  backupjob.Record
		made    int
	}{
		"new job":          {written: now},
		"on time":          {old, backupjob.Record{First: old, Good: now}, 0},
		"host was off":     {old, backupjob.Record{First: old, Good: old}, 1},
		"first one missed": {written: old, made: 1},
		"ended by a stop":  {old, backupjob.Record{First: old, Good: old, Tried: now, Error: "terminated"}, 1},
		"killed in a copy": {old, backupjob.Record{First: old, Good: now, Busy: true}, 1},
	} {
		dir := t.TempDir()
		r, log := testBackup(t, 1, dir, "")
		tt.record.Cron = r.job.Cron
		testutil.Must(t, errors.Join(os.Chtimes(r.file, tt.written, tt.written), r.job.WriteRecord(tt.record), r.readJob()))
		serving, asked := r.status, 0
		r.waits = backupWaits{limit: time.Minute, poll: time.Millisecond}
		r.status = func(ctx context.Context, cfg *config.Config) fourletter.Status {
			if asked++; asked < 4 {
				return fourletter.Status{State: fourletter.NotServing, Err: errors.New("no leader")}
			}
			return serving(ctx, cfg)
		}
		for range 2 {
			testutil.Must(t, r.runScheduled(t.Context(), true))
		}
		if state := backupjob.ReadState(r.file); strings.Count(log.String(), "verified") != tt.made || state.Error != "" {
			t.Errorf("%s: %+v\n%s", name, state, log)
		}
	}
}

// The timer and the job at boot may start together.
func TestBackupsAtBootAgree(t *testing.T) {
	first, log := testBackup(t, 1, t.TempDir(), "")
	first.waits.poll = time.Millisecond
	testutil.Must(t, first.job.WriteRecord(backupjob.Record{Busy: true}))
	second, serving, ended := *first, first.status, make(chan error)
	first.status = func(ctx context.Context, cfg *config.Config) fourletter.Status {
		first.status = serving
		go func() { ended <- second.runScheduled(ctx, true) }()
		return serving(ctx, cfg)
	}
	testutil.Must(t, errors.Join(first.runScheduled(t.Context(), false), <-ended))
	if strings.Count(log.String(), "verified") != 1 {
		t.Error(log)
	}
}

func TestBackupCopyFails(t *testing.T) {
	for command, want := range map[string]string{
		"TOKEN=hunter2hunter2\necho refused $TOKEN\nfalse\necho more": "exit status 1",
		"sleep 600 & wait": "did not end within",
	} {
		r, log := testBackup(t, 1, t.TempDir(), command)
		if strings.HasPrefix(command, "sleep") {
			r.job.CopyTimeout = backupjob.Duration(50 * time.Millisecond)
		}
		err := r.run(t.Context())
		state := backupjob.ReadState(r.file)
		if err == nil || !strings.Contains(state.Error, want) || !isThere(state.File) || strings.Contains(state.Error, "refused") {
			t.Errorf("%q: %v\n%+v", command, err, state)
		}
		if out := log.String(); strings.Contains(out, "hunter2") || strings.Contains(out, "refused") != strings.Contains(command, "refused") {
			t.Errorf("%q printed %s", command, out)
		}
		r.job.CopyTimeout = 0
		if err := r.run(t.Context()); err != nil || backupjob.ReadState(r.file).Error != "" {
			t.Errorf("the failure stays: %v", err)
		}
	}
}

func TestBackupsTakeTurns(t *testing.T) {
	r, _ := testBackup(t, 101, t.TempDir(), "")
	if got := r.turn(); got != 2*time.Minute {
		t.Errorf("the third server waits for %v", got)
	}
	unlock, err := r.lock()
	testutil.Must(t, err)
	defer unlock()
	if err := r.run(t.Context()); err == nil || !strings.Contains(err.Error(), "another backup") {
		t.Errorf("a second run: %v", err)
	}
}
