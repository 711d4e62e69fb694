package server

import (
	"log/slog"
	"time"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/auth"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/events"
	"github.com/zkctl/zkctl/pkg/server/front"
	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/pkg/server/pipeline"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

// reportedParts are the parts of a server that a reporter uses. The fields do not change while the ports are served.
// What does change is behind a function, which any goroutine may call.
type reportedParts struct {
	cfg        *config.Config
	version    string
	start      time.Time
	log        *slog.Logger
	metrics    *metrics.Metrics
	conditions *condition.Registry
	events     *events.Log // may be nil
	samples    *sampler    // nil without the page
	auth       *auth.Policy
	store      *storage.Store
	pipeline   *pipeline.Pipeline
	consensus  quorum.Consensus
	peer       *quorum.Peer    // nil when standalone
	fronts     []*front.Server // set after withWords, because the ports need its result

	members                      func() config.Membership
	clientAddress, secureAddress func() (host string, port int) // port 0 means that there is none
	inMemory                     func() *memoryCopy             // nil while the files are in place
	undoSince                    func() *time.Time              // nil or zero if unknown
	backup                       func() *fourletter.Backup      // nil without scheduled backups
	freeSpace                    func() float32                 // bytes on the disk of the log; NaN if unknown
	hostGauges                   func(*metrics.Gauges)          // adds those of disks, backups and memory
}

// A reporter answers for one run of a server. A server that restarts within its process has new parts, and needs a new one.
type reporter struct {
	reportedParts
	words words
}

// newReporter returns a reporter for the parts.
func newReporter(p reportedParts) *reporter {
	s := &reporter{reportedParts: p}
	s.words.s = s
	s.words.traceMask.Store(defaultTraceMask)
	return s
}

// withWords returns the configuration of a client port with the functions that answer four-letter words.
func (s *reporter) withWords(c front.Config) front.Config {
	c.IsWord, c.Word, c.LongWord = s.words.known, s.words.answer, s.words.longAnswer
	return c
}
