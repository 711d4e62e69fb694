package fourletter

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/internal/wire/apps"
	"github.com/zkctl/zkctl/internal/wire/givenup"
	"github.com/zkctl/zkctl/internal/wire/links"
	"github.com/zkctl/zkctl/internal/wire/preference"
	"github.com/zkctl/zkctl/internal/wire/reach"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/events"
)

// State is the state of a server.
type State int

// Unreachable means that there is no usable answer. A NotServing server answers, but has no
// leader. A Mute server answers, but neither srvr nor stat is in its whitelist, so nothing else
// is known (3.4 only; later versions always answer srvr). A Serving server answers clients.
const (
	Unreachable State = iota
	NotServing
	Mute
	Serving
)

// String describes the state.
func (s State) String() string {
	return [...]string{"unreachable", "not serving", "unknown", "serving"}[s]
}

// Unknown is the value of a figure that a server did not report, because mntr is not in its
// whitelist or its version does not have the figure.
const Unknown = -1

// Status is the status that a server reports with srvr and mntr.
type Status struct {
	Address string // host:port as asked
	State   State
	// Err is the reason why State is not Serving, an [AskError]; otherwise nil.
	Err error
	// MntrErr is the reason why the values of mntr are Unknown; otherwise nil.
	MntrErr error

	Role        string // leader, follower, observer, standalone or read-only; "" unless Serving
	Version     string // as the server writes it
	ReadOnly    bool
	Zxid        Zxid
	Latency     Latency
	Received    int64
	Sent        int64
	Connections int64
	Outstanding int64
	NodeCount   int64

	// From mntr; Unknown or "" if missing.
	PeerState       string        // "leading - broadcast", from 3.6
	DataSize        int64         // bytes of paths and data in the tree
	Watches         int64         // data and child watches
	Ephemerals      int64         // znodes
	Uptime          time.Duration // from 3.6
	Followers       int64         // of a leader: learners connected, from 3.6 with observers
	SyncedFollowers int64         // of a leader: followers that are up to date
	PendingSyncs    int64         // of a leader

	// DataDir and DataLogDir are the space in the file systems of these directories; nil if unknown. Apache's servers and
	// older releases do not report it.
	DataDir, DataLogDir *Space
	// Mntr is the whole answer to mntr; empty if there is none.
	Mntr MntrAnswer

	// Conditions is what the server says is wrong with it, errors first: zkctl's servers do
	// so in envi, also while they do not serve; mntr has the codes alone. Apache's servers
	// and older releases have none.
	Conditions []condition.Condition
	// Events are the last start, election and purge, and what happened often during the past hour, from the envi of
	// zkctl's servers.
	Events []events.Event
	// Heavy are sessions that hold extraordinarily much, from the envi of zkctl's servers.
	Heavy []HeavySession
	// Counters are the sequence counters that are closest to their end, likewise.
	Counters []Counter
	// Applications is what a server of zkctl tells about clients with trouble and about large subtrees, in JSON. It is ""
	// if the server does not tell that.
	Applications string
	// Backup is the state of the scheduled backups on its host; nil if there are none, or it does not report them.
	Backup *Backup
	// UndoSince is the time from which on it has the history without a gap; zero if it does not report that.
	UndoSince time.Time
	// Stretches are all parts of the history that it has; none if it does not report them.
	Stretches []reach.Stretch
	// Links is what a member knows about its links to the others; nil if it does not report that.
	Links *links.Report
	// Preference is what a leader of zkctl says about priorities; nil without them.
	Preference *preference.Report
	// GaveUp are the former members that a recovery has given up, if this server has its data.
	GaveUp []givenup.Server
	// EnviErr is the error of envi; otherwise nil.
	EnviErr error

	// NoVote: it follows, but the ensemble's member list does not name it. Servers do not
	// say so of themselves; who knows the list sets it before [Evaluate].
	NoVote bool
	// GivenUp: it is among the GaveUp of another server, and so no part of the ensemble. Like NoVote, it is set before [Evaluate].
	GivenUp bool
}

// Space is the free space and the size of a file system, in bytes.
type Space struct{ Free, Total int64 }

// All returns the status of every server, in the order of servers. It asks at most most servers
// at a time.
func (c Client) All(ctx context.Context, servers []string, most int) []Status {
	all := make([]Status, len(servers))
	parallel.Do(servers, most, func(i int, address string) { all[i] = c.Status(ctx, address) })
	return all
}

// Unasked returns the status of a server that could not be asked.
func Unasked(address string, err error) Status {
	return Status{
		Address: WithPort(address), Err: err, DataSize: Unknown, Watches: Unknown, Ephemerals: Unknown, Uptime: Unknown,
		Followers: Unknown, SyncedFollowers: Unknown, PendingSyncs: Unknown,
	}
}

// Status returns the status of one server. It uses srvr, or stat if only that is in the whitelist,
// and also mntr and envi if they are. Errors are in Err, MntrErr and EnviErr.
func (c Client) Status(ctx context.Context, address string) Status {
	address = WithPort(address)
	return StatusFrom(address, func(word string) ([]byte, error) { return c.Ask(ctx, address, word) })
}

// Figures returns the status of one server without what envi tells. It is for programs that ask often.
func (c Client) Figures(ctx context.Context, address string) Status {
	address = WithPort(address)
	return asker{address, func(word string) ([]byte, error) { return c.Ask(ctx, address, word) }}.figures()
}

// StatusFrom returns the status of a server whose answers come from ask. Address is only for messages.
func StatusFrom(address string, ask func(word string) ([]byte, error)) Status {
	from := asker{address, ask}
	s := from.figures()
	if s.State == Unreachable {
		return s
	}
	if envi, err := parsed(from, Envi, ParseEnvi); err != nil {
		s.EnviErr = err
	} else {
		s.takeEnvi(envi)
	}
	return s
}

// An asker gets a server's answers to the words of a [Status].
type asker struct {
	address string // host:port
	ask     func(word string) ([]byte, error)
}

// parsed returns the answer to a word.
func parsed[A SrvrAnswer | StatAnswer | MntrAnswer | EnviAnswer](a asker, word string, parse func([]byte) (A, error)) (answer A, err error) {
	text, err := a.ask(word)
	if err != nil {
		return answer, err
	}
	if err := refusal(string(text)); err != nil {
		return answer, &AskError{word, a.address, err, Client{}.advice(word, a.address, err)}
	}
	answer, err = parse(text)
	return answer, asAskError(word, a.address, err)
}

// takeEnvi replaces the conditions, of which mntr has only the codes.
func (s *Status) takeEnvi(a EnviAnswer) {
	s.Conditions = nil
	for _, p := range a.Pairs {
		if one, ok := condition.Parse(p.Key, p.Value); ok {
			key, _ := one.CausePair()
			if cause, told := a.Get(key); told {
				one.Cause = condition.Cause(cause)
			}
			s.Conditions = append(s.Conditions, one)
		} else if e, ok := events.ParsePair(p.Key, p.Value); ok {
			s.Events = append(s.Events, e)
		} else if h, ok := ParseHeavySession(p.Key, p.Value); ok {
			s.Heavy = append(s.Heavy, h)
		} else if c, ok := parseCounter(p.Key, p.Value); ok {
			s.Counters = append(s.Counters, c)
		} else if b, ok := parseBackup(p.Key, p.Value); ok {
			s.Backup = &b
		} else if p.Key == links.Key {
			s.Links = links.Parse(p.Value)
		} else if p.Key == preference.Key {
			s.Preference = preference.Parse(p.Value)
		} else if p.Key == givenup.Key {
			s.GaveUp = givenup.Parse(p.Value)
		} else if p.Key == apps.Key {
			s.Applications = p.Value
		} else if p.Key == reach.Key {
			s.UndoSince, _ = time.Parse(time.RFC3339, p.Value) // it stays unknown
		} else if p.Key == reach.StretchesKey {
			s.Stretches = reach.Parse(p.Value)
		}
	}
	s.judgeExpiry()
}

// judgeExpiry makes one error of an expired certificate. Servers report it as a warning, and only later releases add the
// error certificate-invalid.
func (s *Status) judgeExpiry() {
	at := slices.IndexFunc(s.Conditions, func(c condition.Condition) bool {
		return c.Code == condition.CertificateExpires && c.Cause == condition.Expired
	})
	switch {
	case at < 0:
	case slices.ContainsFunc(s.Conditions, func(c condition.Condition) bool { return c.Code == condition.CertificateInvalid }):
		s.Conditions = slices.Delete(s.Conditions, at, at+1)
	default:
		s.Conditions[at].Gravity = condition.Error
	}
}

// Rounds is how often a server is asked at most, while its answers disagree on whether it serves.
const Rounds = 3

// Contradicts reports whether the status and the error of another word come from different states of the server: it
// served for one, and did not serve or listen for the other. The caller should ask for both again.
func (s Status) Contradicts(err error) bool {
	return s.State == Serving && (errors.Is(err, ErrNotServing) || errors.Is(err, syscall.ECONNREFUSED))
}

func (a asker) figures() Status {
	for round := 1; ; round++ {
		if s := a.figuresOnce(); round == Rounds || !s.Contradicts(s.MntrErr) {
			return s
		}
	}
}

func (a asker) figuresOnce() Status {
	s := Status{Address: a.address, DataSize: Unknown, Watches: Unknown, Ephemerals: Unknown, Uptime: Unknown,
		Followers: Unknown, SyncedFollowers: Unknown, PendingSyncs: Unknown}
	srvr, err := a.srvrOrStat()
	if err != nil {
		s.Err = err
		switch {
		case errors.Is(err, ErrNotServing):
			s.State = NotServing
		case errors.Is(err, ErrNotWhitelisted):
			s.State = Mute
		}
		return s
	}
	s.State = Serving
	s.takeSrvr(srvr)
	mntr, err := parsed(a, Mntr, ParseMntr)
	if err != nil {
		s.MntrErr = err
		return s
	}
	s.takeMntr(mntr)
	return s
}

func (a asker) srvrOrStat() (SrvrAnswer, error) {
	srvr, err := parsed(a, Srvr, ParseSrvr)
	if errors.Is(err, ErrNotWhitelisted) {
		if stat, err := parsed(a, Stat, ParseStat); !errors.Is(err, ErrNotWhitelisted) {
			return stat.SrvrAnswer, err
		}
	}
	return srvr, err
}

func asAskError(word, address string, err error) error {
	if err == nil {
		return nil
	}
	return &AskError{word, address, err, "check that a ZooKeeper server listens there"}
}

func (s *Status) takeSrvr(a SrvrAnswer) {
	s.Role, s.Version, s.ReadOnly, s.Zxid, s.Latency = a.Mode, a.Version, a.ReadOnly, a.Zxid, a.Latency
	s.Received, s.Sent, s.Connections, s.Outstanding, s.NodeCount = a.Received, a.Sent, a.Connections, a.Outstanding, a.NodeCount
}

func (s *Status) takeMntr(a MntrAnswer) {
	s.Mntr = a
	s.PeerState, _ = a.Get("peer_state")
	for key, field := range map[string]*int64{
		"approximate_data_size": &s.DataSize, "watch_count": &s.Watches, "ephemerals_count": &s.Ephemerals,
		"synced_followers": &s.SyncedFollowers, "pending_syncs": &s.PendingSyncs,
	} {
		if n, ok := a.Int(key); ok {
			*field = n
		}
	}
	if ms, ok := a.Int("uptime"); ok {
		s.Uptime = time.Duration(ms) * time.Millisecond
	}
	for _, p := range a.Pairs {
		if code, ok := condition.OfMetric(p.Key); ok && p.Value == "1" {
			s.Conditions = append(s.Conditions, condition.Condition{Code: code, Gravity: code.Gravity(),
				Text: "more is not known here, as envi is not in its 4lw.commands.whitelist", Do: "look for condition=" + string(code) + " in its log"})
		}
	}
	s.DataDir, s.DataLogDir, s.Backup = space(a, "data_dir"), space(a, "data_log_dir"), backupOf(a)
	for _, key := range []string{"followers", "learners"} { // 3.4 and 3.5; 3.6 and later
		if n, ok := a.Int(key); ok {
			s.Followers = n
		}
	}
}

func space(a MntrAnswer, of string) *Space {
	free, ok1 := a.Int(of + "_free_bytes")
	total, ok2 := a.Int(of + "_total_bytes")
	if !ok1 || !ok2 || total <= 0 {
		return nil
	}
	return &Space{free, total}
}
