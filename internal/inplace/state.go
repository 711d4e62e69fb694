// Package inplace restarts a server without closing the connections of its clients. The process calls exec, and keeps its
// sockets open. A [State] in an anonymous file in memory tells the next program what they are.
//
// See "A restart that keeps connections" in docs/dev/design.md.
package inplace

import (
	"bufio"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/credential"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// Format is the version of [State]. A field may be added if a program that ignores it, or finds it zero, is still right.
const (
	Format       = 2
	OldestFormat = 1 // each session lists its watches
)

// ErrRestart is the cause with which the parts of a server are stopped for such a restart.
var ErrRestart = errors.New("the server restarts in place")

// Asked reports whether ctx has ended with ErrRestart.
func Asked(ctx context.Context) bool { return errors.Is(context.Cause(ctx), ErrRestart) }

// A State is what a server passes on to its next program.
type State struct {
	Server  int64          // its id
	Epoch   int64          // in which it served last
	Zxid    int64          // of its tree. The clients have all events up to there, or get them with Conn.Unsent
	Digest  uint64         // of that tree
	Paused  Time           // when it stopped reading requests
	Clients int            // the sessions that were connected then
	Closed  map[string]int // how many of them were closed, by reason

	Listeners []Listener
	Conns     []*Conn
	Watched   []Watched `json:",omitzero"` // since format 2

	PIDFile int    // descriptor of the locked file
	Unit    string // see [System.UnitVersion]; as of the start of the process
}

// Lose notes why the connection of a session is closed.
func (s *State) Lose(why string) {
	if s.Closed == nil {
		s.Closed = make(map[string]int)
	}
	s.Closed[why]++
}

// Losses describes Closed, or returns "".
func (s *State) Losses() string {
	return strings.Join(lists.Map(slices.Sorted(maps.Keys(s.Closed)), func(why string) string { return fmt.Sprintf("%s (%d)", why, s.Closed[why]) }), "; ")
}

// A Listener is a client port.
type Listener struct {
	FD int

	socket net.Listener
}

// A Conn is a connection without TLS.
type Conn struct {
	FD      int
	Unread  []byte   // read from the socket, and not executed; it begins with a frame
	Unsent  []byte   // may begin within a frame
	Session *Session // nil before the handshake

	socket net.Conn
	late   *time.Timer // closes socket at Session.Deadline
}

// A Session is what a server knows about the client of a connection.
type Session struct {
	ID                 int64
	Timeout, Requested int32 // in ms
	IsLocal            bool  // only this server knows it
	Opened             time.Time

	Touched  Time // since when every leader's timer for it runs, at the earliest
	Answered Time // when the client got its last answer
	Deadline Time // when the connection must be closed, unless the server serves again

	IDs                []proto.ID
	Logins             []credential.Credential
	TriedSASL, Unnamed bool
	Watches            []Watch // in format 1
	Number             uint32  `json:",omitzero"` // in [Watched]; it begins with 1

	// Held has the events of transactions that the server has logged, but may never commit. They are whole frames without
	// their lengths, and follow Conn.Unsent.
	Held [][]byte
}

// A Watch is one watch of a connection. Kind is a watcher type of the client protocol.
type Watch struct {
	Path string
	Kind int32
}

// A Watched is a watch that some sessions have. Many clients often watch the same znodes, so each path is written once.
type Watched = struct {
	Watch Watch
	By    []uint32 // see Session.Number; some of them may not be passed on
}

// ListWatches moves the watches to their sessions, for a program that reads only OldestFormat.
func ListWatches(s *State) {
	sessions := make(map[uint32]*Session)
	for _, c := range s.Conns {
		if c.Session != nil {
			sessions[c.Session.Number] = c.Session
		}
	}
	for _, w := range s.Watched {
		for _, number := range w.By {
			if session := sessions[number]; session != nil {
				session.Watches = append(session.Watches, w.Watch)
			}
		}
	}
	s.Watched = nil
}

func header(format int) string { return fmt.Sprintf("zkctl restart %d\n", format) }

// Encode writes the state, in the oldest format that can hold it.
func (s *State) Encode(w io.Writer) error {
	format := OldestFormat
	if len(s.Watched) > 0 {
		format = Format
	}
	if _, err := io.WriteString(w, header(format)); err != nil {
		return err
	}
	return gob.NewEncoder(w).Encode(s)
}

// Decode reads what Encode has written. It does not touch the descriptors.
func Decode(r io.Reader) (*State, error) {
	in := bufio.NewReader(r)
	if line, _ := in.ReadString('\n'); line != header(Format) && line != header(OldestFormat) {
		return nil, fmt.Errorf("it begins with %.20q, but this program reads formats %d to %d", line, OldestFormat, Format)
	}
	s := new(State)
	return s, gob.NewDecoder(in).Decode(s)
}
