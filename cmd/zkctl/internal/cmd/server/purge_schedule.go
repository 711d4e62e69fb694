package server

import (
	"context"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/datadir"
)

// A purgeSchedule tells a server what its scheduled purge keeps.
type purgeSchedule struct {
	keep    func(context.Context) int
	keepFor func(context.Context) time.Duration
}

func newPurgeSchedule(zooCfg string) purgeSchedule {
	s := datadir.NewPurgeSchedule(zooCfg)
	return purgeSchedule{s.Keep, s.KeepFor}
}
