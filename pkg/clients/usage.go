package clients

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/parallel"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// A Client is a connection with a session.
type Client struct {
	Server string // its name
	fourletter.Connection
	// Login is nil if it is not known. Only [ClientsWithLogins] sets it.
	Login *fourletter.Login
}

// A Missing answer is one that a server did not give.
type Missing struct {
	Server string // its name
	Err    error
}

// Clients returns the clients of all servers, by address, and the servers that did not tell theirs.
func Clients(ctx context.Context, servers []Server) (out []Client, missing []Missing) {
	lists, missing := each(servers, func(s Server) ([]fourletter.Connection, error) { return s.Connections(ctx) })
	for i, list := range lists {
		for _, c := range list {
			out = append(out, Client{Server: servers[i].Name, Connection: c})
		}
	}
	slices.SortFunc(out, func(a, b Client) int {
		return cmp.Or(cmp.Compare(a.Address, b.Address), cmp.Compare(a.Session.ID, b.Session.ID))
	})
	return out, missing
}

// A Session is a session of the ensemble.
type Session struct {
	ID fourletter.SessionID
	// Client is nil if no server that answered has a connection of the session.
	Client     *Client
	Timeout    time.Duration // 0 if not known
	Local      bool          // only its server knows it; the AdminServer does not tell that
	Ephemerals []string      // paths, sorted
	Requests   []Request     // the locks that it holds or waits for; their znodes are in Ephemerals
}

// Held counts the locks that the session holds.
func (s Session) Held() (n int) {
	return lists.Count(s.Requests, Request.Holds)
}

// Sessions returns the sessions of the ensemble, by id, and the servers that did not tell their
// clients. If no server told the owners of ephemerals, dumpErrs has a reason for each.
func Sessions(ctx context.Context, servers []Server) (out []Session, missing, dumpErrs []Missing) {
	out, _, missing, dumpErrs = SessionsAndHidden(ctx, servers)
	return out, missing, dumpErrs
}

// SessionsAndHidden is [Sessions], and also counts the ephemerals that are left out because the caller may not read them.
func SessionsAndHidden(ctx context.Context, servers []Server) (out []Session, hidden int64, missing, dumpErrs []Missing) {
	var found []Client
	var wg sync.WaitGroup
	wg.Go(func() { found, missing = Clients(ctx, servers) })
	dumps, dumpErrs := each(servers, func(s Server) (*fourletter.DumpAnswer, error) {
		a, err := s.Dump(ctx)
		if err != nil {
			return nil, err
		}
		return &a, nil
	})
	wg.Wait()
	dumps = slices.DeleteFunc(dumps, func(d *fourletter.DumpAnswer) bool { return d == nil })
	if len(dumps) > 0 {
		hidden, dumpErrs = best(dumps).Hidden, nil // one of them is enough
	}
	return merge(found, dumps), hidden, missing, dumpErrs
}

func merge(found []Client, dumps []*fourletter.DumpAnswer) []Session {
	byID := make(map[fourletter.SessionID]*Session)
	get := func(id fourletter.SessionID) *Session {
		if byID[id] == nil {
			byID[id] = &Session{ID: id}
		}
		return byID[id]
	}
	for i := range found {
		c := &found[i]
		s := get(c.Session.ID)
		// A client that has just moved may still have a connection to its former server.
		if s.Client == nil || c.Session.Established.After(s.Client.Session.Established) {
			s.Client, s.Timeout = c, c.Session.Timeout
		}
	}
	for _, d := range dumps {
		addSessions(d, get)
	}
	if d := best(dumps); d != nil {
		for _, owner := range d.Ephemerals {
			s := get(owner.ID)
			s.Ephemerals = slices.Sorted(slices.Values(owner.Paths))
		}
		for _, r := range Requests(d.Ephemerals) {
			s := get(r.Session)
			s.Requests = append(s.Requests, r)
		}
	}
	out := make([]Session, 0, len(byID))
	for _, s := range byID {
		out = append(out, *s)
	}
	slices.SortFunc(out, func(a, b Session) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

func addSessions(d *fourletter.DumpAnswer, get func(fourletter.SessionID) *Session) {
	for i, set := range slices.Concat(d.Sets, d.LocalSets) {
		for _, id := range set.Sessions {
			s := get(id)
			s.Local = s.Local || i >= len(d.Sets)
		}
	}
	for _, global := range d.Global {
		if s := get(global.ID); s.Timeout == 0 {
			s.Timeout = global.Timeout
		}
	}
}

// best returns the dump of the leader, which is the newest, or any other. Those that hide nothing come first.
func best(dumps []*fourletter.DumpAnswer) *fourletter.DumpAnswer {
	if whole := lists.Filter(dumps, func(d *fourletter.DumpAnswer) bool { return d.Hidden == 0 }); len(whole) > 0 {
		dumps = whole
	}
	for _, d := range dumps {
		if !d.Learner && len(d.Sets) > 0 {
			return d
		}
	}
	if len(dumps) > 0 {
		return dumps[0]
	}
	return nil
}

// Busy returns the writes of the last minutes. Every server that counts them knows those of the whole
// ensemble, so the answer is that of the one that counted most. If there is none, missing has a reason
// for each server.
func Busy(ctx context.Context, servers []Server) (most *fourletter.BusyAnswer, missing []Missing) {
	answers, missing := each(servers, func(s Server) (*fourletter.BusyAnswer, error) {
		a, err := s.Busy(ctx)
		if err != nil {
			return nil, err
		}
		return &a, nil
	})
	for _, a := range answers {
		if a != nil && (most == nil || a.Total.Count > most.Total.Count) {
			most, missing = a, nil
		}
	}
	return most, missing
}

// A Watch is a znode that a session watches with exists or getData.
type Watch struct {
	Path    string
	Session fourletter.SessionID
	Server  string // the name of the one to which the client is connected
}

// Watches returns the watches of all servers, by path, and the servers that did not tell theirs.
func Watches(ctx context.Context, servers []Server) (out []Watch, missing []Missing) {
	lists, missing := each(servers, func(s Server) ([]fourletter.SessionPaths, error) { return s.Watches(ctx) })
	for i, list := range lists {
		for _, s := range list {
			for _, path := range s.Paths {
				out = append(out, Watch{path, s.ID, servers[i].Name})
			}
		}
	}
	slices.SortFunc(out, func(a, b Watch) int {
		return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.Session, b.Session))
	})
	return out, missing
}

// parallelAsks limits the number of servers that are asked at the same time.
const parallelAsks = 64

// each asks all servers. The answers are in their order; those that failed are also in missing.
func each[A any](servers []Server, ask func(Server) (A, error)) (answers []A, missing []Missing) {
	answers, errs := make([]A, len(servers)), make([]error, len(servers))
	parallel.Do(servers, parallelAsks, func(i int, s Server) { answers[i], errs[i] = ask(s) })
	for i, err := range errs {
		if err != nil {
			missing = append(missing, Missing{servers[i].Name, err})
		}
	}
	return answers, missing
}
