package purge

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
)

// javaDirs copies the directories that a Java server filled.
func javaDirs(t *testing.T) Job {
	t.Helper()
	j := Job{DataDir: t.TempDir(), LogDir: t.TempDir(), Keep: 3}
	for dir, from := range map[string]string{j.DataDir: "testdata/java/data", j.LogDir: "testdata/java/log"} {
		must(t, os.CopyFS(filepath.Join(dir, versionDir), os.DirFS(from)))
	}
	return j
}

func (j Job) file(name string) string {
	if strings.HasPrefix(name, "log.") {
		return filepath.Join(j.logDir(), versionDir, name)
	}
	return filepath.Join(j.DataDir, versionDir, name)
}

// left lists the names in version-2 of both directories, sorted.
func left(t *testing.T, j Job) string {
	t.Helper()
	var names []string
	for _, dir := range []string{j.DataDir, j.logDir()} {
		entries, err := os.ReadDir(filepath.Join(dir, versionDir))
		must(t, err)
		for _, e := range entries {
			names = append(names, e.Name())
		}
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), " ")
}

var must = testutil.Must

// TestLikeApache compares with what PurgeTxnLog left of the same directories.
func TestLikeApache(t *testing.T) {
	text := testutil.ReadFile(t, "testdata/apache.txt")
	lines := bufio.NewScanner(bytes.NewReader(text))
	for lines.Scan() {
		head, want, _ := strings.Cut(lines.Text(), ": ")
		fields := strings.Fields(head)
		t.Run(fields[0]+" "+fields[1], func(t *testing.T) {
			j := javaDirs(t)
			_, err := fmt.Sscanf(fields[1], "keep=%d", &j.Keep)
			must(t, err)
			for change := range strings.SplitSeq(strings.TrimPrefix(fields[2], "-"), ",") {
				what, name, _ := strings.Cut(change, ":")
				switch what {
				case "truncate":
					must(t, os.Truncate(j.file(name), 9))
				case "remove":
					must(t, os.Remove(j.file(name)))
				}
			}
			p, r, err := j.Run(t.Context())
			must(t, err)
			if got := left(t, j); got != want {
				t.Errorf("left    %s\nApache: %s", got, want)
			}
			if len(r.Removed) != len(p.Remove) || len(r.Skipped) > 0 || (p.Nothing == "") != (len(p.Remove) > 0) {
				t.Errorf("plan %d, removed %d, skipped %v, nothing %q", len(p.Remove), len(r.Removed), r.Skipped, p.Nothing)
			}
			again, r, err := j.Run(t.Context())
			if err != nil || len(r.Removed) > 0 || again.Nothing == "" {
				t.Errorf("a second run: %+v, %q, %v", r, again.Nothing, err)
			}
		})
	}
}

func TestPlanChangesNothing(t *testing.T) {
	j := javaDirs(t)
	before := left(t, j)
	p, err := j.Plan()
	must(t, err)
	if left(t, j) != before || p.Bytes() <= 0 || len(p.Remove) != 13 {
		t.Errorf("%d to remove, %d bytes, left %s", len(p.Remove), p.Bytes(), left(t, j))
	}
	for i := 1; i < len(p.Remove); i++ {
		a, b := p.Remove[i-1], p.Remove[i]
		if a.Kind > b.Kind || a.Kind == b.Kind && a.Zxid >= b.Zxid {
			t.Errorf("%s goes before %s", a.Name(), b.Name())
		}
	}
	if _, err := os.Stat(filepath.Join(j.DataDir, LockName)); !os.IsNotExist(err) {
		t.Errorf("a plan left a lock: %v", err)
	}
	if r, err := j.Apply(t.Context(), p); err != nil || r.Bytes() != p.Bytes() {
		t.Errorf("freed %d of %d bytes: %v", r.Bytes(), p.Bytes(), err)
	}
}

func TestTooFewValid(t *testing.T) {
	j := javaDirs(t)
	j.Keep = 11
	before := left(t, j)
	p, r, err := j.Run(t.Context())
	if err != nil || len(r.Removed) > 0 || left(t, j) != before || !strings.Contains(p.Nothing, "10 valid snapshots in") {
		t.Errorf("%q, %v", p.Nothing, err)
	}
	j.Keep = 2
	if _, err := j.Plan(); !errors.Is(err, ErrKeep) {
		t.Errorf("keep 2: %v", err)
	}
}

func TestFullCheck(t *testing.T) {
	j := javaDirs(t)
	bad := errors.New("checksum")
	j.Check = func(path string) error {
		if strings.HasSuffix(path, ".24") {
			return bad
		}
		return nil
	}
	p, err := j.Plan()
	must(t, err)
	if len(p.Broken) != 1 || !errors.Is(p.Broken[0].Err, bad) || p.Keep[0].Name() != "snapshot.1b" {
		t.Errorf("broken %v, keeps %v", p.Broken, p.Keep)
	}
}

// TestForeignFiles: names that no server gives, links and directories stay, and
// do not count as snapshots.
func TestForeignFiles(t *testing.T) {
	j := javaDirs(t)
	outside := testutil.TempFile(t, "snapshot.1", "precious")
	names := []string{"snapshot.1.tmp", "snapshot.01", "snapshot.A", "snapshot.", "snapshot.1.bak", "snapshot.1.snappy.gz", "log.1.gz",
		"log.", "log.zz", "acceptedEpoch", "currentEpoch", "snapshot.10000000000000000", "log.+1", "log.-1", "snapshot.0x1", "snapshot.1 "}
	for _, name := range names {
		must(t, os.WriteFile(j.file(name), nil, 0o600))
	}
	must(t, os.Mkdir(j.file("snapshot.2"), 0o700))
	must(t, os.Symlink(outside, j.file("snapshot.1")))
	must(t, os.Symlink(outside, j.file("snapshot.ff")))
	must(t, os.Symlink(outside, j.file("log.2")))
	stray := filepath.Join(j.DataDir, versionDir, "log.1") // a log, but not in dataLogDir
	must(t, os.WriteFile(stray, nil, 0o600))
	names = append(names, "snapshot.2", "snapshot.1", "snapshot.ff", "log.2")
	p, _, err := j.Run(t.Context())
	must(t, err)
	for _, name := range names {
		if _, err := os.Lstat(j.file(name)); err != nil || !slices.Contains(p.Others, j.file(name)) {
			t.Errorf("%s: %v, others %v", name, err, p.Others)
		}
	}
	if text, err := os.ReadFile(outside); err != nil || string(text) != "precious" {
		t.Errorf("a link was followed: %q, %v", text, err)
	}
	if _, err := os.Stat(stray); err != nil {
		t.Error(err)
	}
	if !strings.Contains(left(t, j), "snapshot.1f") || strings.Contains(left(t, j), "snapshot.1b") {
		t.Errorf("left %s", left(t, j))
	}
}

func TestOneDirectoryAndCompressed(t *testing.T) {
	j := Job{DataDir: t.TempDir(), Keep: 3}
	must(t, os.Mkdir(filepath.Join(j.DataDir, versionDir), 0o700))
	good := map[string]string{"": "ZKSN\x00\x00\x00\x02....\x00\x00\x00\x01/", ".gz": "\x1f\x8b....", ".snappy": "\x82SNAPPY\x00..."}
	for name, text := range map[string]string{
		"snapshot.5": good[""], "snapshot.10.gz": good[".gz"], "snapshot.20.snappy": good[".snappy"], "snapshot.30": good[""],
		"snapshot.40": "ZKSN\x00\x00\x00\x02..........", "snapshot.41.gz": good[""], "snapshot.42.snappy": good[".gz"], "snapshot.43": "ZKSN",
		"log.1": "", "log.6": "", "log.11": "", "log.35": "",
	} {
		must(t, os.WriteFile(j.file(name), []byte(text), 0o600))
	}
	p, _, err := j.Run(t.Context())
	must(t, err)
	want := "log.11 log.35 log.6 snapshot.10.gz snapshot.20.snappy snapshot.30 snapshot.40 snapshot.41.gz snapshot.42.snappy snapshot.43"
	if got := left(t, j); got != want || len(p.Others) > 0 || len(p.Broken) != 4 {
		t.Errorf("left %s, others %v, broken %d", got, p.Others, len(p.Broken))
	}
}

// TestOpenFile: an old snapshot that a process has open stays, and with it the logs.
func TestOpenFile(t *testing.T) {
	if _, err := os.Stat("/proc/self/fd"); err != nil {
		t.Skip("open files are seen in /proc only")
	}
	j := javaDirs(t)
	f, err := os.Open(j.file("snapshot.8"))
	must(t, err)
	defer f.Close()
	_, r, err := j.Run(t.Context())
	must(t, err)
	got := left(t, j)
	if !strings.Contains(got, "snapshot.8") || !strings.Contains(got, "log.1 ") || strings.Contains(got, "snapshot.3") {
		t.Errorf("left %s", got)
	}
	if want := fmt.Sprintf("it is open in process %d", os.Getpid()); r.Skipped[0].Reason != want {
		t.Errorf("skipped %s: %s", r.Skipped[0].Name(), r.Skipped[0].Reason)
	}
	must(t, f.Close())
	if _, _, err = j.Run(t.Context()); err != nil || strings.Contains(left(t, j), "log.1 ") {
		t.Errorf("left %s, %v", left(t, j), err)
	}
}

func TestApplyAfterAChange(t *testing.T) {
	changes := map[string]func(t *testing.T, j Job){
		"a kept snapshot is gone":     func(t *testing.T, j Job) { must(t, os.Remove(j.file("snapshot.24"))) },
		"a kept snapshot is cut":      func(t *testing.T, j Job) { must(t, os.Truncate(j.file("snapshot.24"), 50)) },
		"a kept snapshot is replaced": func(t *testing.T, j Job) { replace(t, j.file("snapshot.24")) },
		"a kept log is gone":          func(t *testing.T, j Job) { must(t, os.Remove(j.file("log.1d"))) },
	}
	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			j := javaDirs(t)
			p, err := j.Plan()
			must(t, err)
			change(t, j)
			before := left(t, j)
			if _, err := j.Apply(t.Context(), p); !errors.Is(err, ErrChanged) || left(t, j) != before {
				t.Errorf("%v, left %s", err, left(t, j))
			}
		})
	}
	t.Run("a file to remove is replaced", func(t *testing.T) {
		j := javaDirs(t)
		p, err := j.Plan()
		must(t, err)
		replace(t, j.file("snapshot.8"))
		must(t, os.Remove(j.file("snapshot.3")))
		r, err := j.Apply(t.Context(), p)
		must(t, err)
		if !strings.Contains(left(t, j), "snapshot.8") || r.Skipped[0].Name() != "snapshot.8" {
			t.Errorf("left %s, skipped %v", left(t, j), r.Skipped)
		}
	})
}

// replace puts another file of the same content in a file's place.
func replace(t *testing.T, path string) {
	t.Helper()
	text := testutil.ReadFile(t, path)
	must(t, os.WriteFile(path+".new", text, 0o600))
	must(t, os.Rename(path+".new", path))
}

func TestLock(t *testing.T) {
	j := javaDirs(t)
	unlock, err := j.lock(t.Context())
	must(t, err)
	second := j
	second.NoWait = true
	_, _, err = second.Run(t.Context())
	if want := fmt.Sprintf("another purge is at work: process %d on", os.Getpid()); !errors.Is(err, ErrLocked) || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if _, _, err = j.Run(ctx); !errors.Is(err, ErrLocked) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v", err)
	}
	done := make(chan error)
	go func() {
		_, _, err := j.Run(t.Context())
		done <- err
	}()
	unlock()
	must(t, <-done)
}

func TestLockOfRootBelongsToTheServer(t *testing.T) {
	j := javaDirs(t)
	if err := os.Chown(j.DataDir, 1234, 1234); err != nil {
		t.Skip("it needs root:", err)
	}
	_, _, err := j.Run(t.Context())
	must(t, err)
	var lock syscall.Stat_t
	if must(t, syscall.Stat(filepath.Join(j.DataDir, LockName), &lock)); lock.Uid != 1234 {
		t.Errorf("it belongs to %d", lock.Uid)
	}
}

func TestPurgeWithoutInodes(t *testing.T) {
	j, disk := javaDirs(t), t.TempDir()
	if err := syscall.Mount("tmpfs", disk, "tmpfs", 0, "nr_inodes=200"); err != nil {
		t.Skip("it needs root:", err)
	}
	defer func() { must(t, syscall.Unmount(disk, 0)) }()
	must(t, os.CopyFS(disk, os.DirFS(j.DataDir)))
	j.DataDir = disk
	for n := 0; os.WriteFile(filepath.Join(disk, fmt.Sprint("other", n)), nil, 0o600) == nil; {
		n++
	}
	if _, r, err := j.Run(t.Context()); err != nil || len(r.Removed) == 0 {
		t.Errorf("removed %v: %v", r.Removed, err)
	}
}

// TestManyAtOnce: purges at the same time remove each file once and keep the same.
func TestManyAtOnce(t *testing.T) {
	j := javaDirs(t)
	var mu sync.Mutex
	removed := map[string]int{}
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			_, r, err := j.Run(t.Context())
			if err != nil {
				t.Error(err)
			}
			mu.Lock()
			defer mu.Unlock()
			for _, f := range r.Removed {
				removed[f.Name()]++
			}
		})
	}
	wg.Wait()
	if got := left(t, j); got != "log.1d log.21 log.26 log.2c snapshot.1f snapshot.24 snapshot.2a" || len(removed) != 13 {
		t.Errorf("left %s, removed %v", got, removed)
	}
}

func TestCancelled(t *testing.T) {
	j := javaDirs(t)
	p, err := j.Plan()
	must(t, err)
	before := left(t, j)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := j.Apply(ctx, p); !errors.Is(err, context.Canceled) || left(t, j) != before {
		t.Errorf("%v, left %s", err, left(t, j))
	}
}

// TestInterruptedAfterEachFile stops a purge after each file: whatever is left, each
// snapshot still has the log with what comes after it.
func TestInterruptedAfterEachFile(t *testing.T) {
	for n := range 14 {
		j := javaDirs(t)
		p, err := j.Plan()
		must(t, err)
		p.Remove = p.Remove[:min(n, len(p.Remove))]
		_, err = j.Apply(t.Context(), p)
		must(t, err)
		files, _, err := list(j.DataDir)
		must(t, err)
		logs, _, err := list(j.LogDir)
		must(t, err)
		for _, s := range files {
			if s.Zxid > 0 && logs[0].Zxid > s.Zxid+1 {
				t.Errorf("after %d files %s is left without its log: the first is %s", n, s.Name(), logs[0].Name())
			}
		}
	}
}

func TestMissingDirectory(t *testing.T) {
	dir := t.TempDir()
	_, err := Job{DataDir: dir, Keep: 3}.Plan()
	if !errors.Is(err, os.ErrNotExist) || !strings.Contains(err.Error(), "is this the directory that zoo.cfg names") {
		t.Errorf("got %v", err)
	}
	must(t, os.Mkdir(filepath.Join(dir, versionDir), 0o700))
	if _, err = (Job{DataDir: filepath.Join(dir, versionDir), Keep: 3}).Plan(); err == nil || !strings.Contains(err.Error(), "name the directory above") {
		t.Errorf("got %v", err)
	}
}

// FuzzName asks that only names a server writes are taken for its files.
func FuzzName(f *testing.F) {
	for _, name := range []string{"snapshot.1f", "log.0", "snapshot.1.gz", "snapshot.ffffffffffffffff.snappy", "log.1.gz", "snapshot..gz"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		kind, zxid, ok := ParseName(name)
		if !ok {
			return
		}
		plain := fmt.Sprintf("%s.%x", kind, zxid)
		if name != plain && (kind != Snapshot || name != plain+".gz" && name != plain+".snappy") {
			t.Fatalf("%q was read as %s", name, plain)
		}
	})
}

// TestKeepFor gives the snapshots ages of 1h, 2h and so on, from the newest one back.
func TestKeepFor(t *testing.T) {
	for name, tt := range map[string]struct {
		keepFor time.Duration
		broken  int // the age of a snapshot that is cut off
		like    int // the number of snapshots that stay
	}{
		"less than keep":     {keepFor: 90 * time.Minute, like: 3},
		"more than keep":     {keepFor: 210 * time.Minute, like: 4},
		"a broken base":      {keepFor: 210 * time.Minute, broken: 4, like: 4},
		"more than there is": {keepFor: 1000 * time.Hour, like: 1000},
	} {
		t.Run(name, func(t *testing.T) {
			j, plain := javaDirs(t), javaDirs(t)
			j.KeepFor, plain.Keep = tt.keepFor, tt.like
			for _, job := range []Job{j, plain} {
				snapshots, _, err := job.collect(new(Plan))
				must(t, err)
				for i, f := range snapshots {
					age := len(snapshots) - i
					if age == tt.broken {
						must(t, os.Truncate(f.Path, 9))
					}
					must(t, os.Chtimes(f.Path, time.Time{}, time.Now().Add(-time.Duration(age)*time.Hour)))
				}
				p, err := job.Plan()
				must(t, err)
				_, err = job.Apply(t.Context(), p)
				must(t, err)
				if (p.Nothing == "") != (len(p.Remove) > 0) {
					t.Errorf("%d files to remove, and %q", len(p.Remove), p.Nothing)
				}
			}
			if got, want := left(t, j), left(t, plain); got != want {
				t.Errorf("left %s\nwant %s", got, want)
			}
		})
	}
}
