package purge

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/stored"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/replaced"
)

// TestChoose: which of the histories that were set aside go.
func TestChoose(t *testing.T) {
	now := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	const day = 24 * time.Hour
	type set struct {
		age  time.Duration
		disk int64
	}
	for _, c := range []struct {
		name    string
		sets    []set // the oldest first
		limits  Limits
		short   int64
		busy    string
		foreign int // number of the one with a file that no server made, from 1 on
		go_     []int
	}{
		{name: "nothing"},
		{name: "young", sets: []set{{6 * day, 5}, {day, 4}, {0, 1}}},
		{name: "old", sets: []set{{8 * day, 5}, {7 * day, 4}, {6 * day, 1}}, go_: []int{0, 1}},
		{name: "all old", sets: []set{{9 * day, 5}, {8 * day, 4}}, go_: []int{0, 1}},
		{name: "too much", sets: []set{{5 * day, 4}, {4 * day, 4}, {3 * day, 4}, {day, 1}}, go_: []int{0}},
		{name: "the largest stays", sets: []set{{5 * day, 30}, {4 * day, 4}, {3 * day, 4}, {day, 1}}, go_: []int{1, 2}},
		{name: "the newest stays", sets: []set{{5 * day, 3}, {4 * day, 1}, {day, 30}}, go_: []int{0, 1}},
		{name: "until they are old", sets: []set{{7 * day, 30}, {day, 1}}, go_: []int{0}},
		{name: "disk nearly full", sets: []set{{5 * day, 2}, {4 * day, 2}, {3 * day, 3}, {day, 1}}, short: 2, go_: []int{0}},
		{name: "disk full", sets: []set{{5 * day, 2}, {4 * day, 2}, {3 * day, 3}, {day, 1}}, short: 100, go_: []int{0, 1}},
		{name: "room again", sets: []set{{5 * day, 2}, {day, 1}}, short: -5},
		{name: "waits for a leader", sets: []set{{50 * day, 20}, {20 * day, 20}, {day, 1}}, short: 100, busy: "wait"},
		{name: "somebody's file", sets: []set{{9 * day, 5}, {8 * day, 4}}, foreign: 1, go_: []int{1}},
		{name: "all asked for", sets: []set{{day, 5}, {0, 4}}, limits: Limits{Bytes: 10}, go_: []int{0, 1}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var list []Replaced
			for i, s := range c.sets {
				list = append(list, Replaced{Name: fmt.Sprint(i), When: now.Add(-s.age), Disk: s.disk})
			}
			if c.foreign > 0 {
				list[c.foreign-1].foreign = "notes.txt"
			}
			limits := Limits{Age: 7 * day, Bytes: 10}
			if c.limits != (Limits{}) {
				limits = c.limits
			}
			remove, stay := limits.choose(list, now, c.short, c.busy)
			var gone []int
			for i := range c.sets {
				if slices.ContainsFunc(remove, func(r Replaced) bool { return r.Name == fmt.Sprint(i) && r.Reason != "" }) {
					gone = append(gone, i)
				}
			}
			if !slices.Equal(gone, c.go_) || len(remove)+len(stay) != len(list) {
				t.Errorf("%v go, want %v; %+v stay", gone, c.go_, stay)
			}
		})
	}
}

// replacedHistories are directories of a server that went back, of an older release
// and of somebody else, and their names.
func replacedHistories(t *testing.T, j Job) (old, young, older, foreign string) {
	t.Helper()
	s, _ := stored.Recover(t, storage.Options{DataDir: j.DataDir, LogDir: j.LogDir, PreAllocKB: 1})
	must(t, s.Truncate(11))
	must(t, s.Close())
	names := testutil.Glob(t, filepath.Join(j.DataDir, "replaced-*"), 0)
	now := time.Now()
	young, old = filepath.Base(names[0]), replaced.Name(replaced.ByServer, now.Add(-8*24*time.Hour))
	older, foreign = replaced.Name(replaced.ByRejoin, now.Add(-9*24*time.Hour)), replaced.Name(replaced.ByCut, now.Add(-9*24*time.Hour))
	for _, home := range []string{j.DataDir, j.LogDir} {
		must(t, os.CopyFS(filepath.Join(home, old), os.DirFS(filepath.Join(home, young))))
	}
	for dir, file := range map[string]string{older: "currentEpoch", foreign: "notes.txt", "replaced-x": "snapshot.1", "version-2.aside": "snapshot.1"} {
		must(t, os.MkdirAll(filepath.Join(j.DataDir, dir), 0o755))
		must(t, os.WriteFile(filepath.Join(j.DataDir, dir, file), []byte("1"), 0o600))
	}
	return old, young, older, foreign
}

func namesOf(list []Replaced) (names []string) {
	for _, r := range list {
		names = append(names, r.Name)
	}
	slices.Sort(names)
	return names
}

func withFreeSpace(string) (free, size int64, err error) { return 1 << 40, 1 << 40, nil }

// TestPurgeReplaced purges real directories.
func TestPurgeReplaced(t *testing.T) {
	j := jobWithSnapshots(t)
	j.statfs = withFreeSpace
	old, young, older, foreign := replacedHistories(t, j)
	_, r, err := j.Run(t.Context())
	must(t, err)
	if len(r.Replaced) > 0 {
		t.Errorf("without limits %q went", namesOf(r.Replaced))
	}
	limits := DefaultLimits()
	j.Replaced = &limits
	for file, reason := range map[string]string{"zkctl.rejoin": "followed", "zkctl.rejoining": "interrupted", "zkctl.intent": "being replaced"} {
		path := testutil.WriteFile(t, filepath.Join(j.DataDir, versionDir, file), "", 0o600)
		p, r, err := j.Run(t.Context())
		if err != nil || len(r.Replaced) > 0 || !strings.Contains(p.Busy, reason) || len(p.Aside) != 4 {
			t.Errorf("%s: %+v, %v", file, p, err)
		}
		must(t, os.Remove(path))
	}
	p, err := j.Plan()
	want := []string{old, older}
	slices.Sort(want)
	if err != nil || !slices.Equal(namesOf(p.Replaced), want) || len(p.Aside) != 2 {
		t.Fatalf("to go are %+v, to stay %+v, %v", p.Replaced, p.Aside, err)
	}
	// The copy has files of its own, the other shares what leads up to the cut.
	if o, y := p.Replaced[slices.IndexFunc(p.Replaced, func(r Replaced) bool { return r.Name == old })], p.Aside[len(p.Aside)-1]; o.Disk <= y.Disk || y.Disk == 0 {
		t.Errorf("%s takes %d bytes, %s %d", o.Name, o.Disk, y.Name, y.Disk)
	}
	r, err = j.Apply(t.Context(), p)
	if err != nil || !slices.Equal(namesOf(r.Replaced), want) {
		t.Fatalf("%+v, %v", r, err)
	}
	for _, home := range []string{j.DataDir, j.LogDir} {
		for name, stays := range map[string]bool{old: false, young: true} {
			if _, err := os.Stat(filepath.Join(home, name)); (err == nil) != stays {
				t.Errorf("%s in %s: %v", name, home, err)
			}
		}
	}
	for name, stays := range map[string]bool{older: false, foreign: true, "replaced-x": true, "version-2.aside": true} {
		if _, err := os.Stat(filepath.Join(j.DataDir, name)); (err == nil) != stays {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestPurgeReplacedFails: what cannot be removed, or looked at, keeps no snapshot from
// going.
func TestPurgeReplacedFails(t *testing.T) {
	limits := DefaultLimits()
	j := jobWithSnapshots(t)
	j.Replaced, j.statfs = &limits, withFreeSpace
	old, _, older, _ := replacedHistories(t, j)
	j.around = func(op, name string, act func() error) error {
		if strings.Contains(name, old) {
			return &fs.PathError{Op: op, Path: name, Err: syscall.EIO}
		}
		return act()
	}
	_, r, err := j.Run(t.Context())
	if !errors.Is(err, syscall.EIO) || !strings.Contains(err.Error(), old) || !slices.Equal(namesOf(r.Replaced), []string{older}) || len(r.Removed) == 0 {
		t.Errorf("%+v, %v", r, err)
	}
	j = jobWithSnapshots(t)
	j.Replaced = &limits
	j.statfs = func(string) (free, size int64, err error) { return 0, 0, syscall.EIO }
	replacedHistories(t, j)
	if _, r, err = j.Run(t.Context()); !errors.Is(err, syscall.EIO) || len(r.Replaced) > 0 || len(r.Removed) == 0 {
		t.Errorf("%+v, %v", r, err)
	}
}

// TestNearlyFull: a tenth of the disk is kept free, or 10 GiB.
func TestNearlyFull(t *testing.T) {
	for _, c := range []struct{ free, size, want int64 }{{10, 100, 0}, {4, 100, 6}, {11 << 30, 1 << 40, -1 << 30}, {9 << 30, 1 << 40, 1 << 30}} {
		j := Job{DataDir: t.TempDir(), statfs: func(string) (free, size int64, err error) { return c.free, c.size, nil }}
		if got, err := j.shortOfRoom(); err != nil || got != max(c.want, 0) {
			t.Errorf("%d free of %d: short of %d, %v", c.free, c.size, got, err)
		}
	}
	j := Job{DataDir: t.TempDir()}
	if free, size, err := j.room(j.DataDir); err != nil || free <= 0 || size < free {
		t.Errorf("%d free of %d, %v", free, size, err)
	}
}
