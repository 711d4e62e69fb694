package smalldisk

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/purge"
	"github.com/zkctl/zkctl/pkg/server"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/pkg/server/storage/replaced"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/freeport"
)

// A host has a server with a scheduled purge, a replaced history and two older backups, each of 6 MiB.
type host struct {
	dir, log string
	valuable []string // in the order in which they are given up
	client   *client.Client
}

func newHost(t *testing.T, free int64, keep int, settings string) *host {
	t.Helper()
	h, address := &host{dir: mount(t, "tmpfs", free)}, freeport.Address(t)
	aside := filepath.Join(h.dir, replaced.Name(replaced.ByServer, time.Now()))
	testutil.Must(t, os.Mkdir(aside, 0o755))
	for _, file := range []string{aside + "/snapshot.5", h.dir + "/older", h.dir + "/old"} {
		h.valuable = append(h.valuable, testutil.WriteFile(t, file, strings.Repeat("x", 6*mib), 0o600))
	}
	_, port, _ := net.SplitHostPort(address)
	cfg, _, err := config.Parse("zoo.cfg", strings.NewReader(
		"tickTime=100\nmaxSessionTimeout=120000\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\n"+settings+"dataDir="+h.dir+"\nclientPort="+port))
	testutil.Must(t, err)
	record := events.Open(h.dir, slog.New(slog.DiscardHandler))
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, log.Close()) })
	h.log = log.Name()
	s := server.New(cfg, server.Options{
		Logger:           slog.New(slog.NewTextHandler(log, nil)),
		Events:           record,
		ScheduledPurge:   func(context.Context) int { return keep },
		ScheduledKeepFor: func(context.Context) time.Duration { return 48 * time.Hour },
		SpareFiles: func() []server.SpareFile {
			return []server.SpareFile{{Path: h.valuable[1], Data: true}, {Path: h.valuable[2], Data: true}}
		},
	})
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	t.Cleanup(func() { stop(); testutil.Must(t, <-ended); record.Close() })
	h.client = open(t, address)
	return h
}

// left returns how many of the valuable files are left. They must be the last ones.
func (h *host) left(t *testing.T) (n int) {
	t.Helper()
	for _, file := range h.valuable {
		if _, err := os.Stat(file); err == nil {
			n++
		} else if n > 0 {
			t.Fatalf("%s is gone before a less valuable file", file)
		}
	}
	return n
}

func (h *host) snapshots(t *testing.T) []string {
	t.Helper()
	return testutil.Glob(t, h.dir+"/version-2/snapshot.*", 1)
}

func (h *host) awaitEvent(t *testing.T, text string) {
	t.Helper()
	ensemble.Eventually(t, "an event with "+text, func() bool {
		list, err := events.Read(h.dir)
		return err == nil && slices.ContainsFunc(list, func(e events.Event) bool { return strings.Contains(e.Text, text) })
	})
}

func TestOrderOfLosses(t *testing.T) {
	h := newHost(t, 64*mib, 3, "")
	l := newLoad(t, h.client, 0, large, 1)
	l.overwrite(t, h.client, 128*mib)
	if left, snapshots := h.left(t), len(h.snapshots(t)); left != 3 || snapshots < 3 {
		t.Fatalf("overwrites of a small tree left %d valuable files and %d snapshots", left, snapshots)
	}
	h.awaitEvent(t, "too small for purge.keepFor")
	for size := large; size < 29*mib; size += large {
		_, err := h.client.Create(t.Context(), "/more", l.value, client.Sequential)
		testutil.Must(t, err)
		if h.left(t) < 3 && size < 16*mib {
			t.Fatalf("a valuable file is gone for a tree of %d bytes", size)
		}
	}
	l.overwrite(t, h.client, 32*mib)
	if left := h.left(t); left != 0 {
		t.Errorf("%d valuable files are left", left)
	}
	h.awaitEvent(t, "removed "+h.valuable[2])
}

func TestAnotherProgramCostsNoHistory(t *testing.T) {
	h := newHost(t, 256*mib, 3, "snapSizeLimitInKb=4096\n")
	l := newLoad(t, h.client, 0, large, 1)
	for range 30 {
		l.overwrite(t, h.client, large)
	}
	oldest := h.snapshots(t)
	for leave := int64(128 * mib); leave > 0; leave /= 4 {
		fill(t, h.dir, leave-leave%4096)
		for range 10 { // the server looks at its disk meanwhile
			_, err := h.client.Create(t.Context(), "/lock", nil, client.Sequential)
			testutil.Must(t, err)
			time.Sleep(10 * time.Millisecond)
		}
	}
	if now := h.snapshots(t); h.left(t) != 3 || slices.ContainsFunc(oldest, func(f string) bool { return !slices.Contains(now, f) }) {
		t.Errorf("%d valuable files are left, and %v of %v", h.left(t), now, oldest)
	}
	l.overwrite(t, h.client, 128*mib) // now the server needs the room itself
}

// A program that keeps filling the disk gets nothing of the preallocated log.
func TestPreallocationOutlastsAnotherProgram(t *testing.T) {
	h := newHost(t, 1024*mib, 3, "")
	l := newLoad(t, h.client, 0, large, 1)
	for range 40 {
		fill(t, h.dir, 0)
		l.overwrite(t, h.client, large)
		time.Sleep(10 * time.Millisecond) // the server looks at its disk meanwhile
	}
	if left := h.left(t); left != 3 {
		t.Errorf("%d valuable files are left", left)
	}
}

// A backup holds the lock of the purge while it reads the files.
func TestWritesWaitForTheLock(t *testing.T) {
	h := newHost(t, 48*mib, 3, "")
	l := newLoad(t, h.client, 0, large, 1)
	release, err := purge.Hold(t.Context(), h.dir)
	testutil.Must(t, err)
	go func() {
		defer release()
		for st := new(syscall.Statfs_t); syscall.Statfs(h.dir, st) == nil && int64(st.Bavail)*int64(st.Bsize) > 4*mib && t.Context().Err() == nil; {
			time.Sleep(100 * time.Millisecond)
		}
	}()
	l.overwrite(t, h.client, 96*mib)
	if left := h.left(t); left != 3 {
		t.Errorf("%d valuable files are left", left)
	}
}

func TestSnapshotWaitsForTheLock(t *testing.T) {
	h := newHost(t, 48*mib, 3, "")
	l := newLoad(t, h.client, 10*mib, large, 1)
	l.overwrite(t, h.client, 32*mib)
	release, err := purge.Hold(t.Context(), h.dir)
	for errors.Is(err, purge.ErrLocked) {
		release, err = purge.Hold(t.Context(), h.dir)
	}
	testutil.Must(t, err)
	time.AfterFunc(time.Second, release)
	l.overwrite(t, h.client, 32*mib)
	testutil.Lacks(t, string(testutil.ReadFile(t, h.log)), "snapshot not written")
}

func TestWithoutPurgeNothingChanges(t *testing.T) {
	h := newHost(t, 64*mib, 0, "")
	first := h.snapshots(t)
	newLoad(t, h.client, 0, large, 1).overwrite(t, h.client, 42*mib)
	if now := h.snapshots(t); h.left(t) != 3 || !slices.Equal(now, first) {
		t.Errorf("%d valuable files are left, and the snapshots %v became %v", h.left(t), first, now)
	}
}
