// Package report is what operators see of a running server: the four-letter words, the commands of the AdminServer, the web
// page and the gauges. It reaches the server only through [Parts].
package report

import (
	"crypto/rand"
	"log/slog"
	"time"

	"github.com/zkctl/zkctl/internal/apache"
	"github.com/zkctl/zkctl/internal/wire/givenup"
	"github.com/zkctl/zkctl/internal/wire/reach"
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

// Parts are the parts of a server that a Reporter uses. The fields do not change while the ports are served.
// What does change is behind a function, which any goroutine may call.
type Parts struct {
	Config     *config.Config
	Version    string
	Start      time.Time
	Log        *slog.Logger
	Metrics    *metrics.Metrics
	Conditions *condition.Registry
	Events     *events.Log // may be nil
	Samples    *Sampler    // nil without the page
	Auth       *auth.Policy
	Store      *storage.Store
	Pipeline   *pipeline.Pipeline
	Consensus  quorum.Consensus
	Peer       *quorum.Peer    // nil when standalone
	Fronts     []*front.Server // set after WithWords, because the ports need its result

	Members                      func() config.Membership
	ClientAddress, SecureAddress func() (host string, port int) // port 0 means that there is none
	InMemory                     func() *MemoryCopy             // nil while the files are in place
	GivenUp                      func() []givenup.Server
	Stretches                    func() []reach.Stretch    // of the history on disk; none if unknown
	Backup                       func() *fourletter.Backup // nil without scheduled backups
	FreeSpace                    func() float32            // bytes on the disk of the log; NaN if unknown
	HostGauges                   func(*metrics.Gauges)     // adds those of disks, backups and memory
}

// A Reporter answers for one run of a server. A server that restarts within its process has new parts, and needs a new one.
type Reporter struct {
	Parts
	words   words
	exposed apache.Version // of exposeLike
	token   string
}

// New returns a Reporter for the parts.
func New(p Parts) *Reporter {
	s := &Reporter{Parts: p, token: rand.Text()}
	s.words.s = s
	s.exposed, _ = apache.ParseVersion(p.Config.ExposeLike) // none without the key
	s.words.traceMask.Store(defaultTraceMask)
	return s
}

// Token returns the secret with which a request from this host to the AdminServer acts as the super user.
func (s *Reporter) Token() string { return s.token }

// WithWords returns the configuration of a client port with the functions that answer four-letter words.
func (s *Reporter) WithWords(c front.Config) front.Config {
	c.IsWord, c.Word, c.LongWord = s.words.known, s.words.answer, s.words.longAnswer
	return c
}
