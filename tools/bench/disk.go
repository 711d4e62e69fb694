package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/zkctl/zkctl/pkg/bench"
)

// diskWork is what a device has completed.
type diskWork struct{ writes, flushes, bytes int64 }

// parseDiskWork reads the file stat of a device (Documentation/block/stat.rst). The kernel counts each flush also as a write.
func parseDiskWork(text string) (diskWork, error) {
	const writes, sectors, flushes, sectorSize = 4, 6, 15, 512
	fields := strings.Fields(text)
	if len(fields) <= flushes {
		return diskWork{}, fmt.Errorf("%q has no count of flushes, which needs Linux 5.5", text)
	}
	w, err1 := strconv.ParseInt(fields[writes], 10, 64)
	s, err2 := strconv.ParseInt(fields[sectors], 10, 64)
	f, err3 := strconv.ParseInt(fields[flushes], 10, 64)
	return diskWork{writes: w - f, flushes: f, bytes: s * sectorSize}, errors.Join(err1, err2, err3)
}

// work returns what the whole disk has done, because a partition has no count of flushes.
func (d device) work() (diskWork, error) {
	dir := d.path
	if _, err := os.Stat(filepath.Join(dir, "partition")); err == nil {
		dir = filepath.Dir(dir)
	}
	text, err := os.ReadFile(filepath.Join(dir, "stat"))
	if err != nil {
		return diskWork{}, err
	}
	return parseDiskWork(string(text))
}

// measureDisk counts what the disk writes for a client that waits for each answer.
func (s *suite) measureDisk(ctx context.Context) error {
	d, err := blockDevice(s.dir)
	if err != nil {
		return err
	}
	groups, err := s.startGroups(ctx, append(slices.Clone(s.launchers), s.floors[0]), 1, "")
	defer endAll(groups)
	if err != nil {
		return err
	}
	text := fmt.Sprintf("What the disk %s does for each set of a lone client on one server. The kernel counts a flush also as a write; these\n"+
		"writes are without flushes.\n\n| server | writes | flushes | KB |\n|---|---|---|---|\n", d.name)
	for _, g := range groups {
		row, err := s.diskRow(ctx, g, d)
		if err != nil {
			return err
		}
		text += row
	}
	s.addSection("Disk writes", text)
	return nil
}

func (s *suite) diskRow(ctx context.Context, g *group, d device) (row string, err error) {
	b, err := g.open(ctx, shape{1, 1}, 1, false)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, b.Close(ctx)) }()
	if _, err := g.load(ctx, b, bench.Load{Kind: bench.Set, Duration: s.o.warmup}); err != nil {
		return "", err
	}
	unix.Sync() // the writes of earlier parts would count
	before, err1 := d.work()
	r, err2 := g.load(ctx, b, bench.Load{Kind: bench.Set, Duration: s.o.duration / 2})
	after, err3 := d.work()
	if err := errors.Join(err1, err2, err3); err != nil {
		return "", err
	}
	n := requestsOf(r)
	return fmt.Sprintf("| %s | %.2f | %.2f | %.1f |\n", g.name,
		float64(after.writes-before.writes)/n, float64(after.flushes-before.flushes)/n, float64(after.bytes-before.bytes)/n/1000), nil
}
