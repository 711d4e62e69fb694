package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/datadir"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/internal/backupjob"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/internal/trial"
	"github.com/zkctl/zkctl/pkg/backup"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/inspect"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

// A backupRun is one run of the scheduled backup.
type backupRun struct {
	env     cmdutil.Environment
	file    string // of the job
	info    fs.FileInfo
	job     backupjob.Job
	record  backupjob.Record
	environ []string // of the copy command; nil for that of this process

	status func(context.Context, *config.Config) fourletter.Status
	memory func(fourletter.Status) int64 // free bytes, or 0 if unknown
	disk   func(dir string) (int64, error)
	waits  backupWaits
}

// say prints a line with the time, which the log of cron would lack.
func (r *backupRun) say(format string, args ...any) {
	fmt.Fprintf(r.env.Stdout, "%s %s\n", time.Now().Format(time.RFC3339), fmt.Sprintf(format, args...))
}

// steps writes and verifies a backup. Only then does it delete older ones, and copy it.
func (r *backupRun) steps(ctx context.Context, patience time.Duration) error {
	file, m, err := r.write(ctx, patience)
	if err != nil {
		return fmt.Errorf("no backup was made: %w", err)
	}
	r.say("%s: %d znodes at %v, verified", file, m.Znodes, m.Zxid)
	r.record.Good, r.record.File = m.Time, file
	recordErr := r.job.WriteRecord(r.record) // the copy may take long
	deleted, err := backup.PruneOlder(r.job.Dir, file, r.job.Keep, time.Duration(r.job.KeepFor))
	for _, old := range deleted {
		r.say("deleted %s", old)
	}
	if err != nil {
		err = &problem.Problem{Op: "delete old backups", Err: err, Do: "check the rights of " + r.job.Dir}
	}
	debug.FreeOSMemory()
	return errors.Join(recordErr, err, r.copy(ctx, file))
}

// write writes the backup. Its snapshot has exactly the transactions that the server has applied, which are committed.
func (r *backupRun) write(ctx context.Context, patience time.Duration) (file string, m backup.Manifest, err error) {
	cfg, err := r.config()
	if err != nil {
		return "", m, err
	}
	if err := r.awaitServer(ctx, cfg, patience); err != nil {
		return "", m, err
	}
	work := filepath.Join(r.job.Dir, fmt.Sprintf(".zkctl-job-%s-%d", r.job.EnsembleID, r.job.ID))
	r.sweep(work)
	if err := os.Mkdir(work, 0o700); err != nil {
		return "", m, r.unwritable(err)
	}
	defer func() { _ = os.RemoveAll(work) }() // else the next run removes it
	m = backup.Manifest{Ensemble: r.job.Ensemble, EnsembleID: r.job.EnsembleID, Server: r.job.Server, ScheduledOn: r.job.ID, Version: r.env.Build.Version}
	var made *inspect.Created
	// The server may not have written the last transaction to its log yet, and Apache's purge may delete a file.
	for attempt := range 5 {
		if err := pause(ctx, time.Duration(attempt)*500*time.Millisecond); err != nil {
			return "", m, err
		}
		m.Time = time.Now().UTC()
		var lacks *problem.Problem
		if made, err = r.snapshot(ctx, cfg, work); err == nil || errors.As(err, &lacks) {
			break
		}
	}
	if err != nil {
		return "", m, err
	}
	debug.FreeOSMemory() // Write loads the tree again
	return backup.Write(ctx, r.job.Dir, made.File, m)
}

func (r *backupRun) config() (*config.Config, error) {
	cfg, _, err := config.Load(r.job.Config)
	if cfg == nil || cfg.DataDir == "" { // Apache ZooKeeper accepts files with other faults
		return nil, target.UnreadConfig(cmp.Or(err, errors.New(r.job.Config+" has no dataDir")), "fix "+r.job.Config)
	}
	cfg.DataDir, cfg.DataLogDir = cmp.Or(r.job.DataDir, cfg.DataDir), cmp.Or(r.job.DataLogDir, cfg.DataLogDir)
	return cfg, nil
}

func (r *backupRun) unwritable(err error) error {
	return &problem.Problem{Op: "write to " + r.job.Dir, Err: err, Do: "check that its disk is mounted, and that the server's account may write there"}
}

// try checks that a backup could run. It does not need the server, and leaves the backups and their record as they are.
func (r *backupRun) try() error {
	cfg, err := r.config()
	if err != nil {
		return err
	}
	if cmdutil.FindClientPort(cfg) == nil { // a server that waits for a reconfig may have none yet
		if _, err := new(target.TLSFlags).Local(cfg); err != nil {
			return err
		}
	}
	err = cmp.Or(trial.Data(false, dataDirs(cfg)...), datadir.TryLock(cfg.DataDir), trial.Writable(filepath.Dir(r.job.Record)))
	if err == nil && r.job.CopyTimeout != 0 {
		err = trial.Readable(filepath.Join(filepath.Dir(r.file), backupjob.CopyName))
	}
	if err != nil {
		return &problem.Problem{Op: "backup", Err: err, Do: "give the server's account that access"}
	}
	work, err := os.MkdirTemp(r.job.Dir, ".zkctl-trial-") // a remote file system may refuse what its modes allow
	if err == nil {
		err = os.Remove(work)
	}
	if err != nil {
		return r.unwritable(err)
	}
	r.say("trial: the backup can run; none was made")
	return nil
}

// sweep removes what a run has left that was killed. Other hosts may be writing to the same directory.
func (r *backupRun) sweep(work string) {
	_ = os.RemoveAll(work) // Mkdir reports it
	entries, _ := os.ReadDir(r.job.Dir)
	for _, e := range entries {
		partial, _ := filepath.Match("."+r.job.Ensemble+"-*.partial", e.Name())
		if info, err := e.Info(); partial && err == nil && time.Since(info.ModTime()) > 24*time.Hour {
			_ = os.Remove(filepath.Join(r.job.Dir, e.Name())) // it may be another user's
		}
	}
}

// awaitServer waits until the server serves as a part of its ensemble.
func (r *backupRun) awaitServer(ctx context.Context, cfg *config.Config, patience time.Duration) error {
	for end := time.Now().Add(patience); ; {
		err := notCurrent(r.status(ctx, cfg))
		if err == nil || !time.Now().Before(end) {
			return err
		}
		if pause(ctx, r.waits.poll) != nil {
			return err
		}
	}
}

// A notServingError says why a server does not serve.
type notServingError string

func (e notServingError) Error() string { return string(e) }

// notCurrent returns an error if the data of a server may be outdated.
func notCurrent(st fourletter.Status) error {
	if st.State == fourletter.Serving && !st.ReadOnly {
		return nil
	}
	why := cmp.Or(st.Err, errors.New("it is read-only, without a quorum"))
	return &problem.Problem{Op: "the server does not serve", Err: notServingError(why.Error()), Do: "zkctl doctor shows the reason; the other hosts make backups of their own"}
}

func askOwnServer(ctx context.Context, cfg *config.Config) fourletter.Status {
	if err := cmdutil.FindClientPort(cfg); err != nil {
		return fourletter.Unasked("localhost", err)
	}
	t, err := new(target.TLSFlags).Local(cfg)
	if err != nil {
		return fourletter.Unasked(t.Address, err)
	}
	return t.Client(10*time.Second).Figures(ctx, t.Address)
}

// snapshot writes the state that the server has now to a directory. A [problem.Problem] means that another attempt is useless.
func (r *backupRun) snapshot(ctx context.Context, cfg *config.Config, work string) (*inspect.Created, error) {
	if err := r.job.WriteRecord(r.record); err != nil { // snapshots that are older than this file have no later transaction
		return nil, err
	}
	st := r.status(ctx, cfg)
	if err := notCurrent(st); err != nil {
		return nil, err
	}
	files, err := inspect.Find(storage.KindOther, dataDirs(cfg)...)
	if err != nil {
		return nil, err
	}
	if err := r.makeRoom(st, files); err != nil {
		return nil, err
	}
	release, err := datadir.HoldFiles(ctx, cfg.DataDir, &files, r.job.Record)
	if err != nil {
		return nil, err
	}
	defer release()
	return inspect.Create(ctx, inspect.CreateOptions{Files: files, Zxid: new(inspect.Zxid(st.Zxid)), Dir: work, Live: true})
}

// copy runs the command of backup.copy. Its output may have secrets, so it goes only to the log, and masked.
func (r *backupRun) copy(ctx context.Context, file string) error {
	timeout := time.Duration(r.job.CopyTimeout)
	if timeout == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("it did not end within %s (backup.copyTimeout)", humanize.Duration(timeout)))
	defer cancel()
	script, known := filepath.Join(filepath.Dir(r.file), backupjob.CopyName), new(secret.Known)
	text, _ := os.ReadFile(script) // the shell reports an error
	learner := secret.NewMasker(io.Discard, secret.Settings, known)
	_, _ = learner.Write(text)
	_ = learner.Close()
	out := secret.NewMasker(r.env.Stderr, secret.Settings, known)
	cmd := exec.CommandContext(ctx, "/bin/sh", script)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = r.job.Dir, r.environ, out, out
	cmd.Env = append(cmd.Environ(), backupjob.FileVariable+"="+file)
	cmd.SysProcAttr, cmd.WaitDelay = &syscall.SysProcAttr{Setpgid: true}, 5*time.Second
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	err := cmd.Run()
	_ = out.Close()
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return &problem.Problem{Op: "the backup is complete, but backup.copy failed", Err: cmp.Or(context.Cause(ctx), err), Do: "correct the command in the inventory, and run zkctl install"}
	}
	r.say("copied %s", filepath.Base(file))
	return nil
}
