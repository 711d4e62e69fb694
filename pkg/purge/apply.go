package purge

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// ErrChanged means that a file to keep no longer exists, so nothing was removed.
var ErrChanged = errors.New("the directory changed since the purge was planned")

// Skipped is a file of the plan that was not removed, with the reason.
type Skipped struct {
	File
	Reason string
}

// Result is the result of a purge.
type Result struct {
	Removed []File    // in the order of removal
	Skipped []Skipped // not removed

	Replaced []Replaced // removed replaced histories
}

// Bytes returns the freed disk space.
func (r Result) Bytes() int64 { return Plan{Remove: r.Removed}.Bytes() }

// Run plans and applies a purge under one lock.
func (j Job) Run(ctx context.Context) (Plan, Result, error) {
	unlock, err := j.lock(ctx)
	if err != nil {
		return Plan{}, Result{}, err
	}
	defer unlock()
	p, planErr := j.Plan()
	if planErr != nil && p.Keep == nil {
		return Plan{}, Result{}, planErr
	}
	r, err := j.removeAll(ctx, p)
	return p, r, errors.Join(planErr, err)
}

func (j Job) removeAll(ctx context.Context, p Plan) (Result, error) {
	r, err := j.remove(ctx, p)
	return r, errors.Join(err, j.removeReplaced(ctx, p, &r))
}

// Apply removes the files of the plan, after a check that the files to keep are still valid. It
// skips files that no longer exist, have changed, or are open in a process. If a file cannot be
// removed it continues; the error joins all errors. Cancelling ctx stops it between two files.
func (j Job) Apply(ctx context.Context, p Plan) (Result, error) {
	if len(p.Remove)+len(p.Replaced) == 0 {
		return Result{}, nil
	}
	unlock, err := j.lock(ctx)
	if err != nil {
		return Result{}, err
	}
	defer unlock()
	if err := stillKept(p); err != nil {
		return Result{}, err
	}
	return j.removeAll(ctx, p)
}

// stillKept checks the snapshots to keep again. Logs may have grown.
func stillKept(p Plan) error {
	for _, f := range p.Keep {
		info, err := os.Lstat(f.Path)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrChanged, err)
		}
		if !os.SameFile(info, f.info) {
			return fmt.Errorf("%w: %s is another file", ErrChanged, f.Path)
		}
		if f.Kind != Snapshot {
			continue
		}
		if err := quickTest(f.Path); err != nil {
			return fmt.Errorf("%w: %s: %w", ErrChanged, f.Path, err)
		}
	}
	return nil
}

// remove removes the files in the plan's order, snapshots before logs. It syncs each directory
// before it continues with the next one.
func (j Job) remove(ctx context.Context, p Plan) (Result, error) {
	var r Result
	var errs []error
	var inUse map[string]string
	if !j.evenOpen {
		inUse = openFiles(p.Remove)
	}
	for _, kind := range []Kind{Snapshot, Log} {
		batch := slices.DeleteFunc(slices.Clone(p.Remove), func(f File) bool { return f.Kind != kind })
		dir := filepath.Join(j.DataDir, versionDir)
		if kind == Log {
			dir = filepath.Join(j.logDir(), versionDir)
			if len(batch) == 0 {
				continue
			}
		}
		// Sync the directory even without snapshots to remove: after a crash,
		// snapshots that an earlier run removed could reappear.
		errs = append(errs, j.removeFrom(ctx, dir, batch, inUse, &r))
		// Logs may only be removed after the snapshots that need them.
		if kind == Snapshot && (errors.Join(errs...) != nil || len(r.Skipped) > 0) {
			r.keepLogs(p)
			break
		}
	}
	return r, errors.Join(errs...)
}

// keepLogs skips the logs because an older snapshot stays.
func (r *Result) keepLogs(p Plan) {
	for _, f := range p.Remove {
		if f.Kind == Log {
			r.Skipped = append(r.Skipped, Skipped{f, "an older snapshot stays"})
		}
	}
}

// removeFrom works inside the opened directory, so that a symbolic link cannot redirect it.
func (j Job) removeFrom(ctx context.Context, dir string, batch []File, inUse map[string]string, r *Result) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return fmt.Errorf("purge: %w", err)
	}
	defer root.Close()
	var errs []error
	for _, f := range batch {
		if err := ctx.Err(); err != nil {
			errs = append(errs, fmt.Errorf("purge stopped before %s: %w", f.Path, context.Cause(ctx)))
			break
		}
		if reason := unsafe(root, f, inUse); reason != "" {
			r.Skipped = append(r.Skipped, Skipped{f, reason})
			continue
		}
		err := j.step("remove", f.Path, func() error { return root.Remove(f.Name()) })
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			errs = append(errs, fmt.Errorf("purge %s: %w; check who owns %s", f.Path, err, dir))
			continue
		}
		r.Removed = append(r.Removed, f)
	}
	errs = append(errs, j.step("syncdir", dir, func() error { return syncDir(dir) }))
	return errors.Join(errs...)
}

// unsafe returns the reason why a file must stay, or "".
func unsafe(root *os.Root, f File, inUse map[string]string) string {
	if user := inUse[f.Path]; user != "" {
		return "it is open in " + user
	}
	info, err := root.Lstat(f.Name())
	switch {
	case errors.Is(err, os.ErrNotExist):
		return ""
	case err != nil:
		return err.Error()
	case !info.Mode().IsRegular() || !os.SameFile(info, f.info) || info.Size() != f.Size || !info.ModTime().Equal(f.info.ModTime()):
		return "it changed since the purge was planned"
	}
	return ""
}

func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return fmt.Errorf("purge: %w", err)
	}
	defer d.Close()
	if err := d.Sync(); err != nil {
		return fmt.Errorf("purge: sync %s: %w", dir, err)
	}
	return nil
}
