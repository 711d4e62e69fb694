package clients

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/zkctl/zkctl/internal/watchquery"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// A WatchResult is the answer of one server to a query for watches.
type WatchResult struct {
	watchquery.Result
	Server string // its name; "" if it did not answer
	// Partial means that the server does not tell the watches of getChildren. Apache's servers and earlier ones of zkctl
	// do not. Untold is about their number, or 0 if that is unknown.
	Partial bool
	Untold  int64
}

// QueryWatches runs a query on all servers. The results are in their order. A server that has answered srvr gets at least
// patience for its watches.
func QueryWatches(ctx context.Context, servers []Server, q watchquery.Query, patience time.Duration) ([]WatchResult, []Missing) {
	return each(servers, func(s Server) (r WatchResult, err error) {
		ours, err := s.isZkctl(ctx)
		if err != nil && !errors.Is(err, fourletter.ErrNotWhitelisted) {
			return r, err
		}
		s.Client.Timeout = max(s.Client.Timeout, patience)
		err = errNoQuery
		if ours {
			r, err = s.askQuery(ctx, q)
		}
		if all := s.reveal(ctx, int64(r.Totals.Hidden), watchquery.Command+"?"+q.Encode()); all != nil {
			r.Result = all.Result
		}
		if errors.Is(err, errNoQuery) {
			r, err = s.runQuery(ctx, q)
		}
		if err != nil {
			return WatchResult{}, err
		}
		r.Server = s.Name
		for i := range r.Rows {
			r.Rows[i].Server = s.Name
		}
		return r, nil
	})
}

// errNoQuery means that a server does not run queries, or that its whitelist hides them.
var errNoQuery = errors.New("the server does not run queries")

// askQuery lets the server filter and count.
func (s Server) askQuery(ctx context.Context, q watchquery.Query) (r WatchResult, err error) {
	text, err := s.Client.AskWith(ctx, s.Address, watchquery.Word, q.Encode())
	if errors.Is(err, fourletter.ErrNotWhitelisted) || err == nil && watchquery.Hides(text) {
		if again, err2 := s.askAs(ctx, watchquery.Word, q.Encode()); err2 == nil {
			text, err = again, nil
		}
	}
	switch {
	case errors.Is(err, fourletter.ErrNotWhitelisted) && s.Admin != "":
		answer, err := s.askAdminAs(ctx, s.Admin+"/"+watchquery.Command+"?"+q.Encode())
		if err != nil {
			return r, err
		}
		return WatchResult{Result: answer.Result}, nil
	case errors.Is(err, fourletter.ErrNotWhitelisted), errors.Is(err, fourletter.ErrEmpty): // the latter from an earlier version
		return r, errNoQuery
	case err != nil:
		return r, err
	}
	if r.Result, err = watchquery.Parse(string(text)); err != nil {
		return r, &fourletter.AskError{Word: watchquery.Word, Address: s.Address, Err: err, Try: "run the command again; the server may have stopped"}
	}
	return r, nil
}

// runQuery fetches all watches of the server, and filters and counts them here.
func (s Server) runQuery(ctx context.Context, q watchquery.Query) (WatchResult, error) {
	sessions, err := s.Watches(ctx)
	if err != nil {
		return WatchResult{}, err
	}
	connected, err := s.Connections(ctx)
	if err != nil && q.From != "" { // otherwise only the addresses are missing
		return WatchResult{}, fmt.Errorf("the addresses of the clients are unknown: %w", err)
	}
	addresses := make(map[fourletter.SessionID]string)
	for _, c := range connected {
		addresses[c.Session.ID] = c.Address
	}
	r := WatchResult{Partial: true}
	r.Totals = q.ForEach(2).Run(func(yield func(watchquery.Row) bool) { // the watches of a path are not adjacent
		for _, x := range sessions {
			for _, path := range x.Paths {
				if !yield(watchquery.Row{Path: path, Session: int64(x.ID), Address: addresses[x.ID]}) {
					return
				}
			}
		}
	}, func(row watchquery.Row) bool { r.Rows = append(r.Rows, row); return true })
	r.Untold = s.Client.Figures(ctx, s.Address).Watches
	for _, x := range sessions {
		r.Untold -= int64(len(x.Paths))
	}
	r.Untold = max(r.Untold, 0)
	return r, nil
}
