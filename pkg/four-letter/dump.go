package fourletter

import (
	"bufio"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"time"
)

// javaDate is how java.util.Date prints itself.
const javaDate = "Mon Jan 02 15:04:05 MST 2006"

// SessionSet is a set of sessions that expire together.
type SessionSet struct {
	At       time.Time // to the second, in the server's zone
	Sessions []SessionID
}

// SessionTimeout is a session in the dump of a learner.
type SessionTimeout struct {
	ID      SessionID
	Timeout time.Duration
}

// DumpConnection is a connection. Its session is 0 if it has none yet.
type DumpConnection struct {
	Address string // host:port of the client
	Session SessionID
}

// ConnectionSet is a set of connections that are closed together unless a request arrives.
type ConnectionSet struct {
	At          time.Time // to the second, in the server's zone
	Connections []DumpConnection
}

// DumpAnswer has the sessions of a server, the owners of ephemerals, and the connections. Source:
// DumpCommand.java, SessionTrackerImpl.java, LearnerSessionTracker.java, NIOServerCnxnFactory.java.
type DumpAnswer struct {
	// HasLocal: local sessions are on, and LocalSets lists them.
	HasLocal  bool
	LocalSets []SessionSet
	// Learner: a follower or observer lists Global sessions with their timeouts; a
	// leader or standalone server lists Sets by the time they expire.
	Learner    bool
	Sets       []SessionSet
	Global     []SessionTimeout
	Ephemerals []SessionPaths
	// HasConnections is false in 3.4, which has no such part.
	HasConnections bool
	Connections    []ConnectionSet
	// Hidden counts the ephemerals that the caller may not read. Only zkctl's servers hide any, with 4lw.checkACL.
	Hidden int64
}

// hiddenEphemerals follows the ephemerals if some are hidden.
const hiddenEphemerals = "Hidden: %d ephemerals that the caller may not read"

// Write prints the answer to dump in the form of 3.5 and later.
func (a DumpAnswer) Write(w io.Writer) error {
	sessions, paths := make([]int64, len(a.Ephemerals)), make(map[int64][]string)
	for i, s := range a.Ephemerals {
		sessions[i], paths[int64(s.ID)] = int64(s.ID), s.Paths
	}
	return a.WriteWith(w, sessions, func(id int64) iter.Seq[string] { return slices.Values(paths[id]) })
}

// WriteWith is Write for ephemerals that are read while they are written. It ignores a.Ephemerals.
func (a DumpAnswer) WriteWith(w io.Writer, owners []int64, paths func(owner int64) iter.Seq[string]) error {
	b := bufio.NewWriter(w)
	b.WriteString("SessionTracker dump:\n")
	if a.HasLocal {
		b.WriteString("Local ")
		writeSets(b, a.LocalSets)
	}
	if a.Learner {
		fmt.Fprintf(b, "Global Sessions(%d):\n", len(a.Global))
		for _, s := range a.Global {
			fmt.Fprintf(b, "%s\t%dms\n", s.ID, s.Timeout.Milliseconds())
		}
	} else {
		if a.HasLocal {
			b.WriteString("Global ")
		}
		writeSets(b, a.Sets)
	}
	fmt.Fprintf(b, "ephemeral nodes dump:\nSessions with Ephemerals (%d):\n", len(owners))
	for _, id := range owners {
		fmt.Fprintf(b, "%s:\n", SessionID(id))
		for path := range paths(id) {
			b.WriteByte('\t')
			b.WriteString(path)
			if err := b.WriteByte('\n'); err != nil {
				return err
			}
		}
	}
	if a.Hidden > 0 {
		fmt.Fprintf(b, hiddenEphemerals+"\n", a.Hidden)
	}
	a.writeConnections(b)
	return b.Flush()
}

func writeSets(b *bufio.Writer, sets []SessionSet) {
	sessions := 0
	for _, set := range sets {
		sessions += len(set.Sessions)
	}
	fmt.Fprintf(b, "Session Sets (%d)/(%d):\n", len(sets), sessions)
	for _, set := range sets {
		fmt.Fprintf(b, "%d expire at %s:\n", len(set.Sessions), set.At.Format(javaDate))
		for _, id := range set.Sessions {
			fmt.Fprintf(b, "\t%s\n", id)
		}
	}
}

func (a DumpAnswer) writeConnections(b *bufio.Writer) {
	if !a.HasConnections {
		return
	}
	n := 0
	for _, set := range a.Connections {
		n += len(set.Connections)
	}
	fmt.Fprintf(b, "Connections dump:\nConnections Sets (%d)/(%d):\n", len(a.Connections), n)
	for _, set := range a.Connections {
		fmt.Fprintf(b, "%d expire at %s:\n", len(set.Connections), set.At.Format(javaDate))
		for _, c := range set.Connections {
			fmt.Fprintf(b, "\tip: /%s sessionId: %s\n", c.Address, c.Session)
		}
	}
}

// ParseDump reads the answer to dump. It ignores the text that a 3.4 follower prints instead of its
// sessions.
func ParseDump(answer []byte) (DumpAnswer, error) {
	s := newScan(Dump, answer)
	var a DumpAnswer
	if !s.accept("SessionTracker dump:") {
		s.fail(s.peek())
	}
	for s.more() && s.peek() != "ephemeral nodes dump:" {
		s.tracker(&a)
	}
	if !s.accept("ephemeral nodes dump:") {
		s.fail(s.peek())
	}
	var n int64
	s.want("Sessions with Ephemerals (%d):", &n)
	for s.more() && strings.HasPrefix(s.peek(), "0x") {
		id, _ := strings.CutSuffix(s.take(), ":")
		a.Ephemerals = append(a.Ephemerals, SessionPaths{ID: s.session(id), Paths: s.indented()})
	}
	if strings.HasPrefix(s.peek(), "Hidden: ") {
		s.want(hiddenEphemerals, &a.Hidden)
	}
	if s.accept("Connections dump:") {
		a.HasConnections = true
		if s.more() { // servers with Netty list none
			a.Connections = s.connectionSets()
		}
	}
	if s.more() {
		s.fail(s.peek())
	}
	return a, s.err
}

// tracker reads one section of the session tracker.
func (s *scan) tracker(a *DumpAnswer) {
	line := s.take()
	switch {
	case strings.HasPrefix(line, "Local Session Sets ("):
		a.HasLocal = true
		a.LocalSets = s.sessionSets()
	case strings.HasPrefix(line, "Global Sessions("):
		a.Learner = true
		for s.more() && strings.HasPrefix(s.peek(), "0x") {
			a.Global = append(a.Global, s.timeout())
		}
	case strings.HasPrefix(line, "Session Sets ("), strings.HasPrefix(line, "Global Session Sets ("):
		a.Sets = s.sessionSets()
	case strings.HasPrefix(line, "org.apache.zookeeper."):
		a.Learner = true
	default:
		s.fail(line)
	}
}

func (s *scan) timeout() SessionTimeout {
	line := s.take()
	id, ms, ok := strings.Cut(line, "\t")
	var n int64
	if !ok || !scanLine(ms, "%dms", &n) {
		s.fail(line)
	}
	return SessionTimeout{ID: s.session(id), Timeout: time.Duration(n) * time.Millisecond}
}

func (s *scan) sessionSets() []SessionSet {
	var sets []SessionSet
	for s.more() && strings.Contains(s.peek(), " expire at ") {
		set := SessionSet{At: s.expiry()}
		for _, id := range s.indented() {
			set.Sessions = append(set.Sessions, s.session(id))
		}
		sets = append(sets, set)
	}
	return sets
}

func (s *scan) connectionSets() []ConnectionSet {
	if line := s.take(); !strings.HasPrefix(line, "Connections Sets (") {
		s.fail(line)
	}
	var sets []ConnectionSet
	for s.more() && strings.Contains(s.peek(), " expire at ") {
		set := ConnectionSet{At: s.expiry()}
		for _, line := range s.indented() {
			rest, ok := strings.CutPrefix(line, "ip: /")
			address, id, ok2 := strings.Cut(rest, " sessionId: ")
			if !ok || !ok2 {
				s.fail(line)
			}
			set.Connections = append(set.Connections, DumpConnection{Address: address, Session: s.session(id)})
		}
		sets = append(sets, set)
	}
	return sets
}

func (s *scan) expiry() time.Time {
	line := s.take()
	_, date, _ := strings.Cut(line, " expire at ")
	at, err := time.Parse(javaDate, strings.TrimSuffix(date, ":"))
	if err != nil {
		s.fail(line)
	}
	return at
}
