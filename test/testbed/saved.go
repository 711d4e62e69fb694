package testbed

import (
	"context"
	"fmt"
	"path/filepath"
)

// Saved is a copy of the disks of a testbed. Any number of testbeds can start
// from it, see [Options].
type Saved struct {
	dir        string
	system     System
	key        keyPair
	machineIDs []string
}

// Save powers all hosts off and copies their disks to a folder, which must exist
// as long as the result is used.
func (tb *Testbed) Save(ctx context.Context, dir string) (*Saved, error) {
	s := &Saved{dir: dir, system: tb.opts.System, key: tb.key}
	for _, h := range tb.hosts {
		s.machineIDs = append(s.machineIDs, h.machineID)
	}
	err := tb.each(func(h *Host) error {
		if err := h.Kill(ctx); err != nil {
			return err
		}
		return copyImage(ctx, h.image(), s.image(h.Name))
	})
	if err == nil {
		err = copyImage(ctx, tb.path("golden.img"), s.image("golden"))
	}
	if err != nil {
		return nil, fmt.Errorf("testbed: save the disks: %w", err)
	}
	return s, nil
}

func (s *Saved) image(name string) string { return filepath.Join(s.dir, name+".img") }
