package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/bench"
)

func TestSteady(t *testing.T) {
	for _, c := range []struct {
		rates []float64
		want  bool
	}{
		{[]float64{100, 100, 100, 100, 100}, false},
		{[]float64{100, 100, 100, 101, 102, 102}, false},
		{[]float64{100, 100, 100, 101, 102, 102, 102}, true},
		{[]float64{80, 90, 100, 110, 120, 130, 75}, false}, // one slow pass does not end it
		{[]float64{10, 50, 100, 104, 98, 97, 103, 101, 99}, true},
	} {
		if got := steady(c.rates); got != c.want {
			t.Errorf("%v: got %v", c.rates, got)
		}
	}
}

func TestDiskWritesAreWithoutFlushes(t *testing.T) {
	got, err := parseDiskWork("  10 0 80 1  200 0 800 1 0 1 1 0 0 0 0  90 1\n")
	if want := (diskWork{writes: 110, flushes: 90, bytes: 800 * 512}); err != nil || got != want {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := parseDiskWork("10 0 80 1 200 0 800 1 0 1 1\n"); err == nil {
		t.Error("a kernel that does not count flushes is accepted")
	}
}

func TestChangeCells(t *testing.T) {
	got := changeCells([]change{{pause: afterChange, idlers: 20, writers: 4, failed: 3}, {pause: 5 * time.Millisecond}, {pause: 9 * time.Millisecond, writers: 1, failed: 1}})
	if want := "9 ms, at least 3,000 ms | 20 of 60 | 5 of 12 | 4"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSectionIsWrittenAtOnce(t *testing.T) {
	s := &suite{o: options{docs: t.TempDir()}, log: io.Discard}
	if err := write(s.o, sample(), io.Discard); err != nil {
		t.Fatal(err)
	}
	s.addSection("New", "text")
	page, err := os.ReadFile(filepath.Join(s.o.docs, "benchmarks.md"))
	if err != nil || !strings.Contains(string(page), "## New") || !strings.Contains(string(page), "## Requests to three servers") {
		t.Errorf("%v\n%s", err, page)
	}
}

// TestFloorServesTheLoads runs each load of the tables on the floor. The load generator checks the order of the answers.
func TestFloorServesTheLoads(t *testing.T) {
	ctx := t.Context()
	path, err := executable(ctx, t.TempDir(), "", "./floor")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		servers int
		flags   []string
	}{{1, nil}, {3, nil}, {3, []string{"-thread"}}} {
		// Not every file system allows direct writes.
		g, err := start(ctx, nameFloor, t.TempDir(), floor(path, append(c.flags, "-direct=false", "-log=65536")...), c.servers, "")
		if g != nil {
			t.Cleanup(g.end)
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, j := range tableJobs(c.servers) {
			b, err := g.openJob(ctx, j, false)
			if err != nil {
				t.Fatal(err)
			}
			j.load.Duration = 10 * time.Millisecond
			for r := new(bench.Result); err == nil && r.Latency.Count() == 0; j.load.Duration *= 2 { // the machine may be busy
				r, err = g.load(ctx, b, j.load)
			}
			if closed := b.Close(ctx); err != nil || closed != nil {
				t.Fatalf("%+v, %+v: %v, %v", c, j, err, closed)
			}
		}
	}
}
