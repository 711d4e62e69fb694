package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/zkctl/zkctl/pkg/bench"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// The load at a fixed rate.
const (
	fixedRate    = 3000 // sets per second
	fixedClients = 64
	fixedRounds  = 2
)

// rateRow is the result of one kind of servers at the fixed rate.
type rateRow struct {
	Name string
	cell
	Snapshots int     // that all servers wrote meanwhile
	DiskPause float64 // ms; see probeDisk
}

// measureRate measures latencies at a rate that both kinds of servers can bear. Its rounds are long, so that they contain
// whole snapshots.
func (s *suite) measureRate(ctx context.Context) (err error) {
	groups, err := s.warmEnsembles(ctx)
	if err != nil {
		return err
	}
	benches, err := openAll(ctx, groups, job{as: shape{fixedClients, 1}, keys: usedZnodes})
	defer func() { err = errors.Join(err, closeAll(ctx, benches)) }()
	if err != nil {
		return err
	}
	load := bench.Load{Kind: bench.Set, Rate: fixedRate, Warmup: s.o.warmup, Duration: s.o.rateDuration / fixedRounds}
	rows, results := make([]rateRow, len(groups)), make([][]*bench.Result, len(groups))
	for _, i := range turns(len(groups), fixedRounds) {
		g, row := groups[i], &rows[i]
		s.progress("%s: %d sets per second", g.name, fixedRate)
		if err := errors.Join(emptyCache(groups), sleep(ctx, load.Duration/10)); err != nil {
			return err
		}
		before, stop := g.snapshots(), probeDisk(ctx, g.dir)
		r, err := g.load(ctx, benches[i], load)
		pause, probed := stop()
		row.Snapshots += g.snapshots() - before
		if err := errors.Join(err, probed, g.rest(ctx)); err != nil {
			return err
		}
		results[i] = append(results[i], r)
		row.Name, row.cell, row.DiskPause = g.name, newCell(results[i]), max(row.DiskPause, milliseconds(pause))
	}
	s.figures.Rate = rateTable{PerSecond: fixedRate, Clients: fixedClients, Seconds: s.o.rateDuration.Seconds(), Rows: rows}
	return nil
}

// emptyCache writes the files of all servers to the disk, and drops them from the page cache. Otherwise the kernel would do
// that during the next round, which would pay for what the other kind of servers has written.
func emptyCache(groups []*group) error {
	var files []string
	for _, g := range groups {
		files = append(files, g.files("*")...)
	}
	for _, path := range files {
		f, err := disk.OS{}.OpenFile(path, os.O_RDONLY, 0)
		if errors.Is(err, fs.ErrNotExist) { // a snapshot was renamed
			continue
		} else if err != nil {
			return err
		}
		err = f.Sync()
		disk.DropCache(f, 0, 0)
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return nil
}

// rateTable has the results at the fixed rate.
type rateTable struct {
	PerSecond, Clients int
	Seconds            float64
	Rows               []rateRow
}

// files returns the data files of all servers that match a pattern.
func (g *group) files(pattern string) []string {
	files, _ := filepath.Glob(filepath.Join(g.dir, "*", "version-2", pattern)) // the pattern is valid
	return files
}

// snapshots returns the number of snapshots of all servers.
func (g *group) snapshots() int { return len(g.files("snapshot.*")) }

// probeEvery is the pause between the writes of probeDisk.
const probeEvery = 20 * time.Millisecond

// probeDisk overwrites and syncs one block in dir again and again. Stop ends that, and returns the longest time that it took.
// The disk of a virtual machine stands still now and then, which no server can hide.
func probeDisk(ctx context.Context, dir string) (stop func() (time.Duration, error)) {
	ctx, cancel := context.WithCancel(ctx)
	var longest time.Duration
	ended := make(chan error, 1)
	go func() {
		f, err := os.Create(filepath.Join(dir, "probe"))
		if err != nil {
			ended <- fmt.Errorf("probe the disk: %w", err)
			return
		}
		block := make([]byte, 4096)
		for more := true; more; more = err == nil && sleep(ctx, probeEvery) == nil {
			began := time.Now()
			if _, err = f.WriteAt(block, 0); err == nil {
				err = f.Sync()
			}
			longest = max(longest, time.Since(began))
		}
		ended <- errors.Join(err, f.Close())
	}()
	return func() (time.Duration, error) {
		cancel()
		err := <-ended
		return longest, err
	}
}
