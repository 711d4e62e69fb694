package clients

import (
	"context"
	"errors"
	"net"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// A Server is a server to ask.
type Server struct {
	Name    string            // for reports
	Address string            // host:port of its client port
	Client  fourletter.Client // sends the words
	// Admin is the URL of the commands of its AdminServer, such as http://zk1:8080/commands. It
	// is asked for what the whitelist hides; "" means never.
	Admin string
	// Via connects to the AdminServer from its own host. If it is nil, the connection is direct.
	Via Dialer
	// Credentials are used if the server hides paths; nil for none.
	Credentials *Credentials
	// Host is asked for the paths that Credentials do not reveal; nil for none.
	Host *Host
	// Token is the header Authorization that [Server.AsOperator] has read on the host. It replaces Credentials.
	Token string
}

// A Dialer connects to an address with TCP.
type Dialer interface {
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// Connections returns the connections that have a session.
func (s Server) Connections(ctx context.Context) ([]fourletter.Connection, error) {
	a, err := ask(ctx, s, fourletter.Cons, fourletter.ParseCons, (*adminAnswer).cons)
	return lists.Filter(a.Connections, func(c fourletter.Connection) bool { return c.Session != nil && c.Session.ID != 0 }), err
}

// Dump returns the sessions and the owners of ephemerals. Every server knows them for the whole
// ensemble.
func (s Server) Dump(ctx context.Context) (fourletter.DumpAnswer, error) {
	a, err := ask(ctx, s, fourletter.Dump, fourletter.ParseDump, (*adminAnswer).dump)
	if a.Hidden > 0 {
		a = askAgain(ctx, s, fourletter.Dump, fourletter.ParseDump, a)
	}
	if all := s.reveal(ctx, a.Hidden, fourletter.Dump); all != nil { // the AdminServer tells less of the sessions
		a.Ephemerals, a.Hidden = sessionPaths(all.Owners), all.Hidden
	}
	return a, err
}

// Watches returns the watched paths of each session of this server. Child watches and persistent
// watches are not among them.
func (s Server) Watches(ctx context.Context) ([]fourletter.SessionPaths, error) {
	a, err := ask(ctx, s, fourletter.Wchc, fourletter.ParseWchc, (*adminAnswer).watches)
	if !errors.Is(err, fourletter.ErrNotWhitelisted) {
		return a.Sessions, err
	}
	byPath, otherErr := ask(ctx, Server{Name: s.Name, Address: s.Address, Client: s.Client}, fourletter.Wchp, fourletter.ParseWchp, nil)
	if otherErr != nil {
		return nil, err
	}
	return bySession(byPath.Paths), nil
}

// ErrNotCounted means that a server does not count who writes.
var ErrNotCounted = errors.New("the server does not count who writes: only those of zkctl do")

// Busy returns the writes of the last minutes in the whole ensemble.
func (s Server) Busy(ctx context.Context) (fourletter.BusyAnswer, error) {
	ours, err := s.isZkctl(ctx)
	if err != nil {
		return fourletter.BusyAnswer{}, err
	}
	notCounted := &fourletter.AskError{Word: fourletter.Busy, Address: s.Address, Err: ErrNotCounted,
		Try: "find the writers in the transaction log, on the host of the server: zkctl txnlog stats DATALOGDIR"}
	if !ours {
		return fourletter.BusyAnswer{}, notCounted
	}
	a, err := ask(ctx, s, fourletter.Busy, fourletter.ParseBusy, (*adminAnswer).busy)
	if errors.Is(err, fourletter.ErrEmpty) { // an earlier version
		err = notCounted
	}
	if a.Hidden > 0 {
		a = askAgain(ctx, s, fourletter.Busy, fourletter.ParseBusy, a)
	}
	if all := s.reveal(ctx, a.Hidden, fourletter.Busy); all != nil {
		a = all.busy()
	}
	return a, err
}

func bySession(paths []fourletter.PathSessions) []fourletter.SessionPaths {
	at := make(map[fourletter.SessionID]int)
	var out []fourletter.SessionPaths
	for _, p := range paths {
		for _, id := range p.Sessions {
			i, ok := at[id]
			if !ok {
				i = len(out)
				at[id] = i
				out = append(out, fourletter.SessionPaths{ID: id})
			}
			out[i].Paths = append(out[i].Paths, p.Path)
		}
	}
	return out
}

// ask sends a word, or the AdminServer's command of the same name if the whitelist hides the word.
func ask[A any](ctx context.Context, s Server, word string, parse func([]byte) (A, error), convert func(*adminAnswer) A) (A, error) {
	var none A
	text, err := s.Client.Ask(ctx, s.Address, word)
	if errors.Is(err, fourletter.ErrNotWhitelisted) && s.Admin != "" && convert != nil {
		answer, err := s.askAdminAs(ctx, s.Admin+"/"+word)
		if err != nil {
			return none, err
		}
		return convert(answer), nil
	}
	if err != nil {
		return none, err
	}
	a, err := parse(text)
	if err != nil {
		return none, &fourletter.AskError{Word: word, Address: s.Address, Err: err, Try: "check that a ZooKeeper server listens there"}
	}
	return a, nil
}

// askAgain sends a word after a login. If that fails, it returns the first answer.
func askAgain[A any](ctx context.Context, s Server, word string, parse func([]byte) (A, error), first A) A {
	if text, err := s.askAs(ctx, word, ""); err == nil {
		if a, err := parse(text); err == nil {
			return a
		}
	}
	return first
}

// isZkctl reports whether the server may know the words that zkctl adds. A server that does not know a word takes it for a
// length, and logs that as an error.
func (s Server) isZkctl(ctx context.Context) (bool, error) {
	text, err := s.Client.Ask(ctx, s.Address, fourletter.Srvr)
	srvr, invalid := fourletter.ParseSrvr(text)
	return invalid == nil && strings.Contains(srvr.Version, "-zkctl-"), err
}
