package storage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/storage/disk/faultdisk"
	"github.com/zkctl/zkctl/pkg/server/storage/replaced"
	"github.com/zkctl/zkctl/test/need"
)

// replacedDirs lists the directories of replaced data of a Store, oldest first.
func replacedDirs(t testing.TB, s *Store) (names []string) {
	t.Helper()
	for _, dir := range s.dirs() {
		infos, err := s.fs.ReadDir(path.Dir(dir))
		testutil.Must(t, err)
		for _, in := range infos {
			if _, _, ok := replaced.Parse(in.Name); ok && !slices.Contains(names, in.Name) {
				names = append(names, in.Name)
			}
		}
	}
	slices.Sort(names)
	return names
}

// restoreAndRecover restores a replaced history and recovers.
func restoreAndRecover(s *Store, name string, member bool) (*Recovered, string, error) {
	former, err := s.Restore(name, member)
	if err != nil {
		return nil, former, err
	}
	r, err := s.Recover(context.Background())
	return r, former, err
}

// TestRestoreReplaced: everything that a truncation or a leader's snapshot replaces can be
// restored, and the restore can be undone.
func TestRestoreReplaced(t *testing.T) {
	replace := map[string]func(*Store) error{}
	for _, to := range []int64{0, 1, 3, 4, 5, 6, 7, 8, 9, 10, 11} {
		replace[fmt.Sprintf("truncated to %d", to)] = func(s *Store) error { return s.Truncate(to) }
	}
	for _, at := range []int64{0, 4, 5, 8, 12, 40} {
		replace[fmt.Sprintf("snapshot of %d", at)] = func(s *Store) error {
			tr := grown(others(1, at))
			return s.Install(tr.Snapshot(), nil)
		}
	}
	for name, replace := range replace {
		for _, logs := range []string{"/logs", "/data"} {
			t.Run(name+" in "+logs, func(t *testing.T) {
				d := faultdisk.New()
				o := testOptions(d)
				o.LogDir = logs
				s, r := mustOpen(t, o)
				testutil.Must(t, errors.Join(history(&script{}, s, r), replace(s)))
				r, err := s.Recover(context.Background())
				testutil.Must(t, err)
				mustAppend(t, s, rec(r.LastZxid+1))
				testutil.Must(t, s.Close())
				next := r.LastZxid + 1
				o.FS = d.Crash(faultdisk.Nothing)
				s, err = Open(o)
				testutil.Must(t, err)
				names := replacedDirs(t, s)
				if len(names) != 1 {
					t.Fatal(names)
				}
				r, former, err := restoreAndRecover(s, names[0], false)
				testutil.Must(t, err)
				if got := found(r); got != contents(recs(1, 12)) || len(r.Warnings) != 0 {
					t.Fatalf("%s came back, %q; it was %s", got, r.Warnings, contents(recs(1, 12)))
				}
				if names := replacedDirs(t, s); !slices.Equal(names, []string{former}) {
					t.Fatalf("aside are %q, not %q", names, former)
				}
				mustAppend(t, s, rec(13))
				if r, _, err = restoreAndRecover(s, former, false); err != nil || r.LastZxid != next {
					t.Fatalf("undone: %v, %v", r, err)
				}
			})
		}
	}
}

// found identifies the recovered history by its contents.
func found(r *Recovered) string { return fmt.Sprintf("0x%x %x", r.LastZxid, r.Tree.Digest()) }

// TestNewServerSetsNothingAside: the empty first snapshot of a new server is not a history.
func TestNewServerSetsNothingAside(t *testing.T) {
	d, s, _ := emptyStore(t)
	testutil.Must(t, s.Install(grown(recs(1, 5)).Snapshot(), nil))
	s, r := mustOpen(t, testOptions(d.Crash(faultdisk.Nothing)))
	if names := replacedDirs(t, s); r.LastZxid != 5 || len(names) > 0 || hasFile(t, s, "/data/version-2", "snapshot.0") {
		t.Errorf("0x%x, aside are %q", r.LastZxid, names)
	}
}

// TestEmptyLeaderDeletesNothing: a server with the only copy of the data follows an empty leader,
// first with a truncation, then with its snapshot, and takes over its epochs. The data is set
// aside.
func TestEmptyLeaderDeletesNothing(t *testing.T) {
	d, s, r := emptyStore(t)
	testutil.Must(t, errors.Join(history(&script{}, s, r), s.WriteEpochs(Epochs{5, 5}), s.Truncate(0)))
	if r, err := s.Recover(context.Background()); err != nil || r.LastZxid != 0 {
		t.Fatal(r, err)
	}
	const newborn = 6 << 32
	testutil.Must(t, errors.Join(s.Install(grown(nil).Snapshot(), nil), s.WriteEpochs(Epochs{6, 6}), s.Append(recs(newborn+1, newborn+3)), s.Close()))
	s, r = mustOpen(t, testOptions(d.Crash(faultdisk.Nothing)))
	wantZxids(t, r, newborn+1, newborn+2, newborn+3)
	names := replacedDirs(t, s)
	r, _, err := restoreAndRecover(s, names[0], true)
	testutil.Must(t, err)
	if got := found(r); got != contents(recs(1, 12)) {
		t.Fatalf("%s came back", got)
	}
	if err := r.EpochsErr; !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "zkctl server force-new-ensemble") || !strings.Contains(err.Error(), "zkctl server rejoin") {
		t.Errorf("a member may go on with a history that the others do not have: %v", err)
	}
	testutil.Must(t, s.WriteEpochs(Epochs{7, 7}))
	if e, _, err := s.ReadEpochs(); err != nil || e != (Epochs{7, 7}) {
		t.Errorf("as a new ensemble: %+v, %v", e, err)
	}
}

// TestRestoredEpochs: a member gets its epoch back only with the history that the ensemble knows,
// whatever was restored in between.
func TestRestoredEpochs(t *testing.T) {
	_, s, r := emptyStore(t)
	testutil.Must(t, errors.Join(history(&script{}, s, r), s.WriteEpochs(Epochs{5, 5}), s.Truncate(9)))
	_, err := s.Recover(context.Background())
	testutil.Must(t, err)
	testutil.Must(t, errors.Join(s.WriteEpochs(Epochs{6, 5}), s.Truncate(3)))
	first, second := replacedDirs(t, s)[0], replacedDirs(t, s)[1]
	back := func(name string, last int64, mayStart bool) string {
		t.Helper()
		r, former, err := restoreAndRecover(s, name, true)
		if err != nil || r.LastZxid != last || (r.EpochsErr == nil) != mayStart {
			t.Fatalf("%s: %+v, %v", name, r, err)
		}
		if mayStart && r.Epochs != (Epochs{6, 5}) {
			t.Errorf("%s: %+v", name, r.Epochs)
		}
		return former
	}
	known := back(first, 12, false)
	first = back(second, 9, false)
	second = back(known, 3, true)
	known = back(second, 9, false)
	back(first, 12, false)
	back(known, 3, true)
}

// TestLaterTruncateKeepsReplacedLogs: files that lead up to a truncation are linked, and a later
// truncation to an earlier zxid must not shorten them there.
func TestLaterTruncateKeepsReplacedLogs(t *testing.T) {
	_, s, _ := withHistory(t)
	var ends []int64
	for _, to := range []int64{11, 10, 5, 2} {
		ends = append(ends, s.LastZxid())
		testutil.Must(t, s.Truncate(to))
		_, err := s.Recover(context.Background())
		testutil.Must(t, err)
	}
	for i, name := range replacedDirs(t, s) {
		r, _, err := restoreAndRecover(s, name, false)
		if err != nil || found(r) != contents(recs(1, ends[i])) {
			t.Errorf("%s, which ended with 0x%x: %+v, %v", name, ends[i], r, err)
		}
	}
}

// TestEveryCrashPointKeepsWhatIsReplaced simulates a power failure at each operation of a
// truncation and of an installation. The former history must be either in place or set aside.
func TestEveryCrashPointKeepsWhatIsReplaced(t *testing.T) {
	testutil.Repeating(t)
	t.Parallel()
	for name, replace := range map[string]func(*Store) error{
		"to 0":           func(s *Store) error { return s.Truncate(0) },
		"to 3":           func(s *Store) error { return s.Truncate(3) },
		"to 11":          func(s *Store) error { return s.Truncate(11) },
		"snapshot of 5":  func(s *Store) error { return s.Install(grown(others(1, 5)).Snapshot(), nil) },
		"snapshot of 40": func(s *Store) error { return s.Install(grown(others(1, 40)).Snapshot(), nil) },
	} {
		whole := contents(recs(1, 12))
		for ops, done := 0, false; !done; ops++ {
			d, s, _ := withHistory(t)
			d.StopAfter(ops)
			_ = replace(s) // stops there
			done = !d.Stopped()
			for seed := range uint64(6) {
				s, r := mustOpen(t, testOptions(d.Crash(keeping(seed, uint64(ops)))))
				if found(r) == whole {
					continue
				}
				names := replacedDirs(t, s)
				if len(names) != 1 {
					t.Fatalf("%s: stopped after %d operations, crash %d: aside are %q", name, ops, seed, names)
				}
				if r, _, err := restoreAndRecover(s, names[0], false); err != nil || found(r) != whole {
					t.Fatalf("%s: stopped after %d operations, crash %d: %+v, %v", name, ops, seed, r, err)
				}
			}
		}
	}
}

// TestEveryCrashPointOfRestore: the next start or the same call completes an interrupted restore.
// Neither history is ever lost.
func TestEveryCrashPointOfRestore(t *testing.T) {
	testutil.Repeating(t)
	need.Integration(t)
	t.Parallel()
	for _, member := range []bool{false, true} { // it was one in any case
		for ops, done := 0, false; !done; ops++ {
			d, s, r := emptyStore(t)
			testutil.Must(t, errors.Join(history(&script{}, s, r), s.WriteEpochs(Epochs{5, 5}), s.KeepMembers(keptMembers), s.Truncate(3), s.Close()))
			d = fresh(d)
			s, err := Open(testOptions(d))
			testutil.Must(t, err)
			name := replacedDirs(t, s)[0]
			d.StopAfter(ops)
			_, err = s.Restore(name, member)
			if done = !d.Stopped(); done != (err == nil) {
				t.Fatalf("stopped after %d operations: %v", ops, err)
			}
			for seed := range uint64(6) {
				for _, again := range []bool{false, true} {
					left := d.Crash(keeping(seed, uint64(ops)))
					if err := restoredOrNot(t, left, name, member, again, done); err != nil {
						t.Fatalf("member %t, stopped after %d operations, crash %d, given again %t: %v", member, ops, seed, again, err)
					}
				}
			}
		}
	}
}

// TestEveryOperationOfRestoreFails: a disk error stops a restore, and the next start or the same
// call completes it.
func TestEveryOperationOfRestoreFails(t *testing.T) {
	testutil.Repeating(t)
	t.Parallel()
	for _, f := range []faultdisk.Fault{{Err: syscall.EIO}, {Err: syscall.EIO, Effect: faultdisk.EffectAll}, {Err: syscall.ENOSPC, Stays: true}} {
		for n, hit := 0, true; hit; n += stride(1) {
			d, s, r := emptyStore(t)
			testutil.Must(t, errors.Join(history(&script{}, s, r), s.WriteEpochs(Epochs{5, 5}), s.KeepMembers(keptMembers), s.Truncate(3), s.Close()))
			name := replacedDirs(t, s)[0]
			d.Restart()
			nth := d.FailNth(n, f)
			s, err := Open(testOptions(nth))
			if err == nil {
				_, err = s.Restore(name, true)
			}
			var op, file string
			if op, file, hit = nth.Hit(); err != nil && !errors.Is(err, f.Err) {
				t.Fatalf("%s of %s fails: %v", op, file, err)
			}
			for _, again := range []bool{false, true} {
				if err := restoredOrNot(t, d.Crash(keeping(2, uint64(n))), name, true, again, err == nil); err != nil {
					t.Fatalf("%v in %s of %s, given again %t: %v", f.Err, op, file, again, err)
				}
			}
		}
	}
}

// restoredOrNot checks the disk after a restore that was to replace three transactions by twelve.
func restoredOrNot(t *testing.T, d *faultdisk.Disk, name string, member, again, done bool) error {
	s, err := Open(testOptions(d))
	if err != nil {
		return err
	}
	if again {
		if _, err := s.Restore(name, member); err != nil && !errors.Is(err, ErrNotWhole) { // it had ended
			return err
		}
	}
	r, err := s.Recover(context.Background())
	if err != nil {
		return err
	}
	back := found(r) == contents(recs(1, 12))
	switch {
	case !back && (found(r) != contents(recs(1, 3)) || again || done):
		return fmt.Errorf("found %s", found(r))
	case (r.EpochsErr != nil) != back || !back && r.Epochs != (Epochs{5, 5}):
		return fmt.Errorf("epochs %+v, %w", r.Epochs, r.EpochsErr)
	case back && r.Members.After != 12:
		return fmt.Errorf("members %+v", r.Members)
	}
	names := replacedDirs(t, s)
	if !back {
		names = []string{name}
	}
	r, _, err = restoreAndRecover(s, names[len(names)-1], member)
	if want := contents(recs(1, map[bool]int64{true: 3, false: 12}[back])); err != nil || found(r) != want {
		return fmt.Errorf("the other history: %+v, %w", r, err)
	}
	if back && (r.EpochsErr != nil || r.Epochs != (Epochs{5, 5})) {
		return fmt.Errorf("undone: epochs %+v, %w", r.Epochs, r.EpochsErr)
	}
	return nil
}

// TestReplacedWithFullDisk: a server follows its leader even if the disk has no space for the
// replaced data, and logs what it deleted.
func TestReplacedWithFullDisk(t *testing.T) {
	for name, c := range map[string]struct {
		op, pattern string
		err         error
		to          int64
		says        []string
		kept        bool // something was
	}{
		"no directory":             {"mkdir", "replaced-*", syscall.ENOSPC, 3, []string{"deleted", "after=0x3 last=0xc transactions=9", "log.a log.7 log.4", "no space left"}, false},
		"no permission":            {"mkdir", "replaced-*", syscall.EACCES, 11, []string{"deleted", "after=0xb last=0xc transactions=1", "files=[log.c]", "permission denied"}, false},
		"full disk after one file": {"write", "log.8", syscall.ENOSPC, 7, []string{"deleted", "after=0x7", "files=[log.8]", "set the replaced history aside", "files=2"}, true},
		"quota":                    {"write", "log.8", syscall.EDQUOT, 7, []string{"deleted", "files=[log.8]", "disk quota exceeded"}, true},
		"no hard links":            {"link", "*", syscall.EMLINK, 3, []string{"could not link a file", "set the replaced history aside", "files=5"}, true},
		"no description":           {"write", ReplacedInfoName, syscall.ENOSPC, 3, []string{"could not write the description", "set the replaced history aside"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			d := faultdisk.New()
			var log bytes.Buffer
			o := testOptions(d)
			o.Logger = slog.New(slog.NewTextHandler(&log, nil))
			s, r := mustOpen(t, o)
			testutil.Must(t, history(&script{}, s, r))
			d.Fail(c.op, c.pattern, c.err)
			testutil.Must(t, s.Truncate(c.to))
			if r, err := s.Recover(context.Background()); err != nil || r.LastZxid != c.to {
				t.Fatal(r, err)
			}
			testutil.Contains(t, log.String(), c.says...)
			if got := strings.Contains(log.String(), "set the replaced history aside"); got != c.kept {
				t.Errorf("kept %t:\n%s", got, log.String())
			}
		})
	}
}

// TestDiskErrorDeletesNothing: any other disk error stops the server before it deletes data.
func TestDiskErrorDeletesNothing(t *testing.T) {
	for _, op := range []string{"mkdir", "write", "sync", "rename", "link", "syncdir"} {
		d, s, _ := withHistory(t)
		for _, pattern := range []string{"replaced-*", "log.*", ReplacedInfoName} {
			d.Fail(op, pattern, syscall.EIO)
		}
		if err := s.Truncate(7); !errors.Is(err, syscall.EIO) || !errors.Is(err, ErrFailed) {
			t.Fatalf("%s fails: %v", op, err)
		}
		d.Fail("", "", nil)
		s, r := mustOpen(t, testOptions(d.Crash(faultdisk.All)))
		if r.LastZxid != 7 {
			t.Fatalf("%s failed: the next start ended it with 0x%x", op, r.LastZxid)
		}
		if r, _, err := restoreAndRecover(s, replacedDirs(t, s)[0], false); err != nil || found(r) != contents(recs(1, 12)) {
			t.Errorf("%s failed: %+v, %v", op, r, err)
		}
	}
}

// separateFS is a disk on which version-2 is a separate file system.
type separateFS struct{ disk.FS }

func (a separateFS) Rename(from, to string) error {
	if path.Dir(from) != path.Dir(to) {
		return &fs.PathError{Op: "rename", Path: from, Err: syscall.EXDEV}
	}
	return a.FS.Rename(from, to)
}

func (a separateFS) Link(name, _ string) error {
	return &fs.PathError{Op: "link", Path: name, Err: syscall.EXDEV}
}

// TestReplacedIsCopied: if files cannot be renamed to a directory beside version-2, they are
// copied.
func TestReplacedIsCopied(t *testing.T) {
	d := faultdisk.New()
	s, r := mustOpen(t, testOptions(separateFS{d}))
	testutil.Must(t, errors.Join(history(&script{}, s, r), s.Truncate(0), s.Close()))
	s, r = mustOpen(t, testOptions(separateFS{d.Crash(faultdisk.Nothing)}))
	if r.LastZxid != 0 {
		t.Fatal(r.LastZxid)
	}
	if r, _, err := restoreAndRecover(s, replacedDirs(t, s)[0], false); err != nil || found(r) != contents(recs(1, 12)) {
		t.Fatal(r, err)
	}
}

// TestIntentOfAnOlderRelease: a change that an older release began, which deleted files, is
// completed without deleting any.
func TestIntentOfAnOlderRelease(t *testing.T) {
	for text, want := range map[string]int64{"truncate 0x3 0xc": 3, "install 0x8 0xc": 8, "install 0x9 0xc": 12} {
		for _, b := range [][]byte{[]byte(text), addChecksum(intentName, text)} {
			d, _, _ := withHistory(t)
			put(t, d, "/data/version-2/zkctl.intent", b)
			s, r := mustOpen(t, testOptions(d.Crash(faultdisk.All)))
			if r.LastZxid != want || hasFile(t, s, "/data/version-2", intentName) {
				t.Fatalf("%s: recovered 0x%x", text, r.LastZxid)
			}
			if want == 12 {
				if names := replacedDirs(t, s); len(names) > 0 {
					t.Errorf("%s: nothing was replaced, and there is %q", text, names)
				}
				continue
			}
			if r, _, err := restoreAndRecover(s, replacedDirs(t, s)[0], false); err != nil || found(r) != contents(recs(1, 12)) {
				t.Errorf("%s: %+v, %v", text, r, err)
			}
		}
	}
}

// TestRestoreRefuses: Restore refuses damaged or missing data and changes nothing.
func TestRestoreRefuses(t *testing.T) {
	truncated := func() (*faultdisk.Disk, string) {
		d, s, r := emptyStore(t)
		testutil.Must(t, errors.Join(history(&script{}, s, r), s.Truncate(3), s.Close()))
		return d, replacedDirs(t, s)[0]
	}
	for name, c := range map[string]struct {
		change func(d *faultdisk.Disk, dir string)
		says   string
	}{
		"flipped record": {func(d *faultdisk.Disk, dir string) { d.Flip("/logs/"+dir+"/log.a", 60, 1) }, "log.a"},
		"missing log":    {func(d *faultdisk.Disk, dir string) { d.Lose("/logs/" + dir + "/log.a") }, "it ends with 0x9, and 0xc was set aside"},
		"missing middle": {func(d *faultdisk.Disk, dir string) {
			d.Lose("/logs/" + dir + "/log.7")
			d.Lose("/data/" + dir + "/snapshot.8")
		}, "the log goes on with 0xa after 0x6"},
		"nothing left": {func(d *faultdisk.Disk, dir string) {
			for _, f := range []string{"/data/" + dir + "/snapshot.", "/logs/" + dir + "/log."} {
				for z := range 13 {
					d.Lose(f + hex(int64(z)))
				}
			}
		}, "there is no snapshot and no log"},
	} {
		d, dir := truncated()
		c.change(d, dir)
		s, r := mustOpen(t, testOptions(d.Crash(faultdisk.All)))
		_, err := s.Restore(dir, false)
		if !errors.Is(err, ErrNotWhole) || !strings.Contains(err.Error(), c.says) || r.LastZxid != 3 {
			t.Errorf("%s: %v", name, err)
		}
		if r, err := s.Recover(context.Background()); err != nil || r.LastZxid != 3 || len(replacedDirs(t, s)) != 1 {
			t.Errorf("%s: afterwards %+v, %v", name, r, err)
		}
	}
	d, _ := truncated()
	s, _ := mustOpen(t, testOptions(d.Crash(faultdisk.All)))
	for _, name := range []string{"", "version-2", "../data", "replaced-x", "replaced-20200101T000000.000Z"} {
		if _, err := s.Restore(name, false); err == nil {
			t.Errorf("restored %q", name)
		}
	}
}

// FuzzAbout checks that any text is read as a value that is written in the same way, or as damage.
func FuzzAbout(f *testing.F) {
	f.Add(ReplacedInfo{Why: "the leader had this server go back to 0x3", After: 3, Last: 12, Epochs: Epochs{5, 4}}.String())
	f.Add("why: \nlater: 7")
	f.Fuzz(func(t *testing.T, text string) {
		a, err := parseReplacedInfo(text)
		if err != nil {
			if !errors.Is(err, ErrCorrupt) {
				t.Fatal(err)
			}
			return
		}
		if again, err := parseReplacedInfo(a.String()); err != nil || again != a {
			t.Fatalf("%q reads as %+v, then as %+v, %v", text, a, again, err)
		}
	})
}

// FuzzIntent checks that any line is refused, or is written again as it was read and stays beside
// version-2.
func FuzzIntent(f *testing.F) {
	f.Add("truncate 0x3 0x6")
	f.Add("install 0x3 0x6 0x5 replaced-20200101T000000.000Z")
	f.Add("restore 0x3 0x6 0x5 replaced-20200101T000000.000Z damaged-20200101T000000.000Z")
	f.Fuzz(func(t *testing.T, line string) {
		in, err := parseIntent(line)
		if err != nil {
			if !errors.Is(err, ErrCorrupt) {
				t.Fatal(err)
			}
			return
		}
		if in.String() != line || strings.ContainsAny(in.to+in.from, "/") {
			t.Fatalf("%q was read as %q", line, in)
		}
	})
}
