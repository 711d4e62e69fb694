package fourletter

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// Busy asks who writes to the ensemble, and where. Only zkctl's servers know this word, so it is not
// one of [Words]; others close the connection. A server answers it if busy or dump is in its whitelist.
const Busy = "busy"

// Writes is a number of writes, and their bytes in paths and data.
type Writes struct{ Count, Bytes int64 }

// SessionWrites are the writes of a session. The ID 0 stands for the leader's own deletions of
// containers, and for sessions with few writes.
type SessionWrites struct {
	ID SessionID
	Writes
}

// PathWrites are the changes at a path. To create or delete a znode counts as a change below its
// parent.
type PathWrites struct {
	Path string
	Writes
	Below int64 // how many of them were to znodes below Path
}

// BusyAnswer has the writes of the last minutes in the whole ensemble. The lists begin with those that
// have most writes.
type BusyAnswer struct {
	Over     time.Duration // how long the server has counted
	Total    Writes
	Sessions []SessionWrites
	Paths    []PathWrites
	Hidden   int64 // changes of znodes that the caller may not read; they are not in Paths
}

// hiddenWrites ends the answer to busy if writes are hidden.
const hiddenWrites = "Hidden: %d writes to znodes that the caller may not read"

// Write prints the answer to busy.
func (a BusyAnswer) Write(w io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "Writes in %d ms: %d with %d bytes\n", a.Over.Milliseconds(), a.Total.Count, a.Total.Bytes)
	fmt.Fprintf(&b, "Sessions (%d):\n", len(a.Sessions))
	for _, s := range a.Sessions {
		fmt.Fprintf(&b, "\t%d\t%d\t%s\n", s.Count, s.Bytes, s.ID)
	}
	fmt.Fprintf(&b, "Paths (%d):\n", len(a.Paths))
	for _, p := range a.Paths {
		fmt.Fprintf(&b, "\t%d\t%d\t%d below %s\n", p.Count, p.Bytes, p.Below, p.Path)
	}
	if a.Hidden > 0 {
		fmt.Fprintf(&b, hiddenWrites+"\n", a.Hidden)
	}
	return flush(w, &b)
}

// ParseBusy reads the answer to busy.
func ParseBusy(answer []byte) (BusyAnswer, error) {
	s := newScan(Busy, answer)
	var a BusyAnswer
	var ms, n int64
	s.want("Writes in %d ms: %d with %d bytes", &ms, &a.Total.Count, &a.Total.Bytes)
	a.Over = time.Duration(ms) * time.Millisecond
	s.want("Sessions (%d):", &n)
	for _, line := range s.indented() {
		w, id := s.writes(line)
		a.Sessions = append(a.Sessions, SessionWrites{s.session(id), w})
	}
	s.want("Paths (%d):", &n)
	for _, line := range s.indented() {
		w, path := s.writes(line)
		count, path, ok := strings.Cut(path, " below ")
		p := PathWrites{Path: path, Writes: w}
		if !into(&p.Below)(count) || !ok {
			s.fail(line)
		}
		a.Paths = append(a.Paths, p)
	}
	if strings.HasPrefix(s.peek(), "Hidden: ") {
		s.want(hiddenWrites, &a.Hidden)
	}
	return a, s.err
}

// writes reads a line with writes, bytes and whose they are.
func (s *scan) writes(line string) (w Writes, of string) {
	fields := strings.SplitN(line, "\t", 3)
	if len(fields) < 3 || !into(&w.Count)(fields[0]) || !into(&w.Bytes)(fields[1]) {
		s.fail(line)
		return Writes{}, ""
	}
	return w, fields[2]
}
