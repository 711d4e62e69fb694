package storage

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// watched returns a Store in dir/data and dir/log, with snapshots at 0, 4 and 8, and with log.1,
// log.7 and the open log.a, which ends with 0xc.
func watched(t *testing.T) (s *Store, o Options, dir string) {
	t.Helper()
	dir = t.TempDir()
	o = Options{DataDir: filepath.Join(dir, "data"), LogDir: filepath.Join(dir, "log"), PreAllocKB: 8, CheckEvery: time.Hour}
	sh(t, dir, "mkdir data && echo 3 >data/myid")
	s, _ = mustOpen(t, o)
	testutil.Must(t, errors.Join(s.WriteEpochs(Epochs{5, 4}), s.KeepOrigin(Origin{Database: 77})))
	for _, part := range [][2]int64{{1, 6}, {7, 9}, {10, 12}} {
		testutil.Must(t, s.Roll())
		mustAppend(t, s, recs(part[0], part[1])...)
	}
	snapshotOf(t, s, treeAt(4))
	snapshotOf(t, s, treeAt(8))
	return s, o, dir
}

func sh(t *testing.T, dir, script string) {
	t.Helper()
	testutil.RunIn(t, dir, "/bin/sh", "-ec", script)
}

// rescueOf returns what another process receives from the Store.
func rescueOf(t *testing.T, s *Store, cut int) *Rescue {
	t.Helper()
	var b bytes.Buffer
	testutil.Must(t, s.SendRescue(&b, treeAt(12).Snapshot(), nil))
	r, err := ReadRescue(bytes.NewReader(b.Bytes()[:b.Len()-cut]))
	testutil.Must(t, err)
	return r
}

func TestCheckAndRescue(t *testing.T) {
	for script, want := range map[string]string{
		"rm data/version-2/snapshot.0 data/version-2/snapshot.4 log/version-2/log.1": "",
		"rm data/version-2/snapshot.8":                  "",
		"rm data/myid data/version-2/zkctl.origin.copy": "",
		"rm -r data":           "data was deleted",
		"rm -r log":            "log was deleted",
		"rm -r data log":       "data was deleted",
		"mv data moved":        "data was deleted or moved",
		"rm -r data/version-2": "data/version-2 was deleted",
		"rm -r log/version-2; mkdir log/version-2":           "log/version-2 was replaced",
		"mv data moved; cp -r moved data":                    "data/version-2 was replaced",
		"rm log/version-2/log.a":                             "log.a was deleted",
		"cp log/version-2/log.a a; mv a log/version-2/log.a": "log.a was replaced",
		": >log/version-2/log.a":                             "log.a has lost its contents",
		"rm log/version-2/log.7":                             "log.7 was deleted",
		"rm data/version-2/snapshot.*":                       "snapshot.8 was deleted",
		"rm data/version-2/snapshot.8 log/version-2/log.1":   "snapshot.8 was deleted",
		"rm data/version-2/acceptedEpoch":                    "acceptedEpoch was deleted",
		"rm data/myid data/version-2/*Epoch":                 "acceptedEpoch was deleted",
	} {
		t.Run(script, func(t *testing.T) {
			s, o, dir := watched(t)
			sh(t, dir, "echo mine >data/notes; echo secret >data/zkctl.token; echo marked >log/.mark")
			testutil.Must(t, s.Check())
			sh(t, dir, script)
			err := s.Check()
			if want == "" && err != nil || want != "" && (!errors.As(err, new(*GoneError)) || !strings.Contains(err.Error(), want)) {
				t.Fatalf("Check: %v, want %q", err, want)
			}
			if s.Intact() != (want == "") {
				t.Errorf("Intact is %v", want != "")
			}
			if want != "" {
				_, _, err := rescueOf(t, s, 0).Save(RescueOptions{Dirs: []string{o.DataDir, o.LogDir}})
				testutil.Must(t, err)
				sh(t, dir, `[ "$(cat data/myid data/notes)" = "3`+"\n"+`mine" ]; grep -q marked log/.mark`)
				if script == "rm -r data" {
					sh(t, dir, "[ ! -e data/zkctl.token ]")
				}
			}
			_ = s.Close() // it reports the missing log
			o.Member = true
			_, r := mustOpen(t, o)
			if r.LastZxid != 12 || r.Tree.Digest() != treeAt(12).Digest() || r.Epochs != (Epochs{5, 4}) || r.Origin.Database != 77 || r.Rejoin {
				t.Errorf("after a restart: zxid 0x%x, epochs %v, origin %v, rejoin %v", r.LastZxid, r.Epochs, r.Origin, r.Rejoin)
			}
		})
	}
}

// After the newest snapshot is gone, the older one and its logs are watched in its place.
func TestOlderSnapshotIsWatched(t *testing.T) {
	s, _, dir := watched(t)
	sh(t, dir, "rm data/version-2/snapshot.8")
	testutil.Must(t, s.Check())
	sh(t, dir, "rm log/version-2/log.1")
	if err := s.Check(); err == nil {
		t.Error("log.1 is not missed")
	}
}

func TestSyncChecksWhenNobodyElseDoes(t *testing.T) {
	s, _, dir := watched(t)
	sh(t, dir, "rm -r log")
	s.o.CheckEvery = time.Nanosecond
	if err := errors.Join(s.Append(recs(13, 13)), s.Sync()); !errors.As(err, new(*GoneError)) {
		t.Errorf("Sync: %v", err)
	}
}

// The Store writes nothing to directories that have taken the place of its own, and does not use
// its own again after a small file was changed.
func TestOtherDirectoriesStayUntouched(t *testing.T) {
	s, _, dir := watched(t)
	testutil.Must(t, s.Roll())
	sh(t, dir, "mkdir moved; mv data log moved; mkdir -p data/version-2 log/version-2")
	_, err := s.WriteSnapshot(treeAt(12).Snapshot(), nil)
	for _, err := range []error{err, s.Append(recs(13, 13))} {
		if !errors.As(err, new(*GoneError)) {
			t.Errorf("got %v", err)
		}
	}
	sh(t, dir, "rmdir data/version-2 log/version-2 data log; mv moved/* .")
	if !s.Intact() {
		t.Error("the files are back, but not intact")
	}
	sh(t, dir, "echo 1 >data/version-2/acceptedEpoch")
	if s.Intact() {
		t.Error("an older epoch counts as intact")
	}
}

// The Store's own changes and those of a purge never look like a loss.
func TestCheckDuringChanges(t *testing.T) {
	s, _, _ := watched(t)
	var wg sync.WaitGroup
	done := make(chan struct{})
	defer wg.Wait()
	defer close(done)
	wg.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(50 * time.Microsecond):
			}
			if err := s.Check(); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for at := int64(12); at < 60; at += 4 {
		mustAppend(t, s, recs(at+1, at+6)...)
		err := errors.Join(s.KeepMembers(Members{Listed: "x"}), s.KeepMembers(Members{}), s.Truncate(at+4))
		if _, rerr := s.Recover(t.Context()); err != nil || rerr != nil {
			t.Fatal(err, rerr)
		}
		snapshotOf(t, s, treeAt(at+2))
		snaps, logs, _ := s.list()
		for _, f := range snaps[:len(snaps)-1] {
			err = errors.Join(err, os.Remove(filepath.Join(s.snapDir, f.Name)))
		}
		for _, f := range logs[:len(logs)-1] {
			err = errors.Join(err, os.Remove(filepath.Join(s.logDir, f.Name)))
		}
		if at%8 == 0 {
			err = errors.Join(err, s.Install(treeAt(at+4).Snapshot(), nil))
		}
		testutil.Must(t, err)
	}
}

// An incomplete rescue replaces no file, and a complete one keeps those that it replaces.
func TestRescueKeepsFiles(t *testing.T) {
	s, o, dir := watched(t)
	sh(t, dir, "rm log/version-2/log.a")
	to := RescueOptions{Dirs: []string{o.DataDir, o.LogDir}}
	if _, _, err := rescueOf(t, s, 5).Save(to); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("a snapshot without its end: %v", err)
	}
	if _, _, err := rescueOf(t, s, 0).Save(RescueOptions{Dirs: []string{dir}}); err == nil {
		t.Fatal("it writes to other directories than the server's")
	}
	zxid, aside, err := rescueOf(t, s, 0).Save(to)
	if err != nil || zxid != 12 || len(aside) != 2 {
		t.Fatal(zxid, aside, err)
	}
	snaps, _, _ := List(disk.OS{}, aside[0])
	if _, logs, _ := List(disk.OS{}, aside[1]); len(snaps) != 3 || len(logs) != 2 {
		t.Errorf("set aside: %v and %v", snaps, logs)
	}
}

func TestRescueTakesOnlyPlainNames(t *testing.T) {
	for _, name := range []string{"../x", "/x", "a/b", "version-2", "version-2/../../x", "version-2/log.1", "", "."} {
		if _, err := ReadRescue(strings.NewReader(`{"homes":[{}],"files":[{"name":"` + name + `"}]}` + "\n")); err == nil {
			t.Errorf("%q is accepted", name)
		}
	}
}
