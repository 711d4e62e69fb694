package clients

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/watchquery"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// An adminAnswer has the fields of the commands cons, dump and wchc of an AdminServer
// (Commands.java). Sessions are signed decimal numbers.
type adminAnswer struct {
	Error   *string             `json:"error"`
	Do      string              `json:"do"`
	Plain   []adminConnection   `json:"connections"`
	Secure  []adminConnection   `json:"secure_connections"`
	Expiry  map[string][]int64  `json:"expiry_time_to_session_ids"`
	Owners  map[string][]string `json:"session_id_to_ephemeral_paths"`
	Watched map[string][]string `json:"session_id_to_watched_paths"`

	watchquery.Result     // of a query for watches
	fourletter.LognAnswer // of logn

	Report json.RawMessage `json:"report"` // of applications

	Hidden int64 `json:"hidden"` // entries that the caller may not read

	// Of busy, which only zkctl's servers have.
	CountedMS    int64         `json:"counted_ms"`
	Writes       int64         `json:"writes"`
	Bytes        int64         `json:"bytes"`
	BusySessions []adminWrites `json:"sessions"`
	BusyPaths    []adminWrites `json:"paths"`
}

type adminConnection struct {
	Remote      string `json:"remote_socket_address"`
	Queued      int64  `json:"outstanding_requests"`
	Received    int64  `json:"packets_received"`
	Sent        int64  `json:"packets_sent"`
	Session     int64  `json:"session_id"`
	LastOp      string `json:"last_operation"`
	Established int64  `json:"established"`
	Timeout     int64  `json:"session_timeout"`
	Last        int64  `json:"last_latency"`
	Min         int64  `json:"min_latency"`
	Avg         int64  `json:"avg_latency"`
	Max         int64  `json:"max_latency"`
}

type adminWrites struct {
	Session int64  `json:"session_id"`
	Path    string `json:"path"`
	Below   int64  `json:"below"`
	Writes  int64  `json:"writes"`
	Bytes   int64  `json:"bytes"`
}

// unauthorized is the error of an AdminServer that needs a login.
type unauthorized string

func (e unauthorized) Error() string { return string(e) }

// An AdminError is the error of an AdminServer, with a remedy.
type AdminError struct {
	URL string
	Err error
}

// Error returns the error in one line.
func (e *AdminError) Error() string { return fmt.Sprintf("AdminServer %s: %v", e.URL, e.Err) }

// Unwrap returns Err.
func (e *AdminError) Unwrap() error { return e.Err }

// Remedy returns an instruction, without a full stop, if the server did not answer.
func (e *AdminError) Remedy() string {
	var refused *net.OpError
	if !errors.As(e.Err, &refused) && !errors.Is(e.Err, context.DeadlineExceeded) {
		return ""
	}
	return "check admin.serverAddress and admin.serverPort in zoo.cfg: zkctl's servers answer only on their own host unless the address is set"
}

// CloseSession ends a session, which deletes its ephemerals and locks. The server must lead the ensemble, and the
// authorization (a scheme, a space and its data) must be one from [Server.Authorization] that may act on the server. Only
// zkctl's servers can do this.
func (s Server) CloseSession(ctx context.Context, id fourletter.SessionID, authorization string) error {
	_, err := s.askAdmin(ctx, http.MethodPost, s.Admin+"/close_session?session="+id.String(), authorization)
	if r, ok := errors.AsType[refusal](err); ok && strings.HasPrefix(r.Error(), "Unknown command") {
		return fmt.Errorf("%s is Apache ZooKeeper, or keeps this command to its own host: use an inventory without --admin-port, or stop the client and let its session expire", s.Name)
	}
	return err
}

// ErrNotClosed means that a session is not connected to the server, or that it is local and would end with its connection.
var ErrNotClosed = errors.New("the connection was not closed")

// A refusal is the error with which an AdminServer has answered a command.
type refusal struct {
	error
	status int
}

// CloseConnection closes the connection of a session to this server. The session stays. The authorization is that of
// [Server.CloseSession]. Only zkctl's servers can do this.
func (s Server) CloseConnection(ctx context.Context, id fourletter.SessionID, authorization string) error {
	_, err := s.askAdmin(ctx, http.MethodPost, s.Admin+"/close_connection?session="+id.String(), authorization)
	if r, _ := errors.AsType[refusal](err); r.status == http.StatusNotFound || r.status == http.StatusConflict {
		return fmt.Errorf("%w: %w", ErrNotClosed, r)
	}
	return err
}

// CheckCloseConnection returns an error if the AdminServer does not answer, or lacks [Server.CloseConnection]. It needs no login.
func (s Server) CheckCloseConnection(ctx context.Context) error {
	_, err := s.askAdmin(ctx, http.MethodGet, s.Admin+"/close_connection", "")
	if errors.As(err, new(unauthorized)) {
		return nil
	}
	if r, ok := errors.AsType[refusal](err); ok && strings.HasPrefix(r.Error(), "Unknown command") {
		return errors.New("its server is Apache ZooKeeper or an earlier release of zkctl, which cannot close a single one")
	}
	return err
}

func (s Server) askAdmin(ctx context.Context, method, url, authorization string) (*adminAnswer, error) {
	watch := func(r io.Reader) io.Reader { return r }
	if timeout := s.Client.Timeout; timeout > 0 {
		var stop func()
		ctx, watch, stop = limit.Paced(ctx, timeout)
		defer stop()
	}
	a, err := s.sendAdmin(ctx, method, url, authorization, watch)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return nil, &AdminError{url, err}
	}
	return a, nil
}

// adminClient returns a client that connects to the server itself: it uses no proxy and follows no redirect.
func (s Server) adminClient() *http.Client {
	way := &http.Transport{DisableKeepAlives: true}
	if s.Via != nil {
		way.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) { return s.Via.Dial(ctx, address) }
		way.TLSClientConfig = &tls.Config{InsecureSkipVerify: true} // the connection does not leave the host
	}
	return &http.Client{Transport: way, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

func (s Server) sendAdmin(ctx context.Context, method, url, authorization string, watch func(io.Reader) io.Reader) (*adminAnswer, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return nil, err
	}
	if s.Via != nil { // on a loopback address, the server refuses other names than its own
		req.Host = "localhost"
	}
	if authorization != "" {
		req.Header.Set("Authorization", authorization)
	}
	resp, err := s.adminClient().Do(req)
	if err != nil {
		return nil, errors.Unwrap(err) // without the URL, which AdminError has
	}
	defer resp.Body.Close()
	a := new(adminAnswer)
	body := &io.LimitedReader{R: watch(resp.Body), N: limit.Answer}
	if err := json.NewDecoder(body).Decode(a); err != nil {
		if resp.StatusCode != http.StatusOK {
			return nil, fmt.Errorf("status %s", resp.Status)
		}
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return nil, fmt.Errorf("the answer was cut after %d bytes", limit.Answer-body.N)
		}
		return nil, fmt.Errorf("the answer is not that of an AdminServer: %w", err)
	}
	switch {
	case a.Error != nil && resp.StatusCode == http.StatusUnauthorized:
		return nil, unauthorized(*a.Error)
	case a.Error != nil && a.Do != "":
		return nil, fmt.Errorf("%s: %s", *a.Error, a.Do)
	case a.Error != nil:
		return nil, refusal{errors.New(*a.Error), resp.StatusCode}
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("status %s", resp.Status)
	}
	return a, nil
}

func (a *adminAnswer) cons() (out fourletter.ConsAnswer) {
	for _, c := range append(a.Plain, a.Secure...) {
		out.Connections = append(out.Connections, fourletter.Connection{
			Address: c.Remote, Queued: c.Queued, Received: c.Received, Sent: c.Sent,
			Session: &fourletter.SessionStats{
				ID: fourletter.SessionID(c.Session), LastOp: c.LastOp, Established: time.UnixMilli(c.Established),
				Timeout: time.Duration(c.Timeout) * time.Millisecond, LastLatency: c.Last, MinLatency: c.Min, AvgLatency: c.Avg, MaxLatency: c.Max,
			},
		})
	}
	return out
}

func (a *adminAnswer) dump() (out fourletter.DumpAnswer) {
	for _, ids := range a.Expiry {
		set := fourletter.SessionSet{}
		for _, id := range ids {
			set.Sessions = append(set.Sessions, fourletter.SessionID(id))
		}
		out.Sets = append(out.Sets, set)
	}
	out.Ephemerals, out.Hidden = sessionPaths(a.Owners), a.Hidden
	return out
}

func (a *adminAnswer) watches() fourletter.WchcAnswer {
	return fourletter.WchcAnswer{Sessions: sessionPaths(a.Watched)}
}

func (a *adminAnswer) busy() fourletter.BusyAnswer {
	out := fourletter.BusyAnswer{Over: time.Duration(a.CountedMS) * time.Millisecond, Total: fourletter.Writes{Count: a.Writes, Bytes: a.Bytes}, Hidden: a.Hidden}
	for _, s := range a.BusySessions {
		out.Sessions = append(out.Sessions, fourletter.SessionWrites{ID: fourletter.SessionID(s.Session), Writes: fourletter.Writes{Count: s.Writes, Bytes: s.Bytes}})
	}
	for _, p := range a.BusyPaths {
		out.Paths = append(out.Paths, fourletter.PathWrites{Path: p.Path, Writes: fourletter.Writes{Count: p.Writes, Bytes: p.Bytes}, Below: p.Below})
	}
	return out
}

func sessionPaths(byID map[string][]string) (out []fourletter.SessionPaths) {
	for text, paths := range byID {
		if id, err := strconv.ParseInt(text, 10, 64); err == nil {
			out = append(out, fourletter.SessionPaths{ID: fourletter.SessionID(id), Paths: paths})
		}
	}
	return out
}
