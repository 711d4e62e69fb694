// Package drops notices clients that lose their connection at every attempt. They see only a lost connection, and try again.
package drops

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/zkctl/zkctl/internal/openfiles"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

const (
	often   = 3                // drops that are reported
	quiet   = 30 * time.Second // without a drop, after which the count begins again
	catchUp = 5 * time.Second  // within which a server that only lags reaches what a client has seen
)

// TooLarge is the error for a request above jute.maxbuffer.
type TooLarge struct{ Size, Limit int }

func (e TooLarge) Error() string {
	return fmt.Sprintf("a frame of %d bytes, at most %d are allowed (jute.maxbuffer)", e.Size, e.Limit)
}

// Ahead is the error for a client that has seen a later transaction than the server's last one.
type Ahead struct{ Seen, Last, Epoch int64 }

func (e Ahead) Error() string { return fmt.Sprintf("0x%x, here 0x%x", e.Seen, e.Last) }

// Full is the error for a connection above a limit that applies to all clients together. It says which limit.
type Full string

func (e Full) Error() string { return string(e) }

// A series counts drops with the same cause.
type series struct {
	n    int
	last time.Time
	text string // about the last one
}

func (s *series) add(now time.Time, text string) {
	if now.Sub(s.last) > quiet {
		s.n = 0
	}
	s.n, s.last, s.text = s.n+1, now, text
}

func (s *series) lasts(now time.Time) bool { return s.n >= often && now.Sub(s.last) <= quiet }

// A Record counts the drops of one server. It is safe for concurrent use. A nil *Record counts nothing.
type Record struct {
	mu             sync.Mutex
	large, ahead   series
	full           series
	awaited        int64     // a zxid that a client has seen, and this server has not
	since, refused time.Time // when it was first awaited, and when the last client was ahead
}

// Add counts the end of a client's connection, if its error is one of this package.
func (r *Record) Add(now time.Time, client netip.Addr, err error) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if e, ok := errors.AsType[TooLarge](err); ok {
		r.large.add(now, fmt.Sprintf("the client %s sends requests of %d bytes, and jute.maxbuffer allows %d", client, e.Size, e.Limit))
	}
	if e, ok := errors.AsType[Full](err); ok {
		r.full.add(now, e.Error())
	}
	if e, ok := errors.AsType[Ahead](err); ok && r.neverReaches(now, e) {
		r.ahead.add(now, fmt.Sprintf("the client %s has seen zxid 0x%x, which is ahead of this ensemble's history", client, e.Seen))
	}
}

// neverReaches reports whether the server will not catch up with a client. One that only lags refuses clients too.
func (r *Record) neverReaches(now time.Time, e Ahead) bool {
	if e.Last >= r.awaited || now.Sub(r.refused) > quiet {
		r.awaited, r.since = e.Seen, now
	}
	r.refused = now
	return e.Seen>>32 > max(e.Epoch, e.Last>>32) || e.Seen >= r.awaited && now.Sub(r.since) >= catchUp
}

// Report sets or clears the conditions.
func (r *Record) Report(now time.Time, to *condition.Registry) {
	r.mu.Lock()
	large, ahead, full := r.large, r.ahead, r.full
	r.mu.Unlock()
	if full.lasts(now) {
		to.Set(openfiles.Code, "new clients are refused: "+full.text, "stop the clients that leak connections, or raise the limit")
	} else {
		to.Clear(openfiles.Code)
	}
	var text, do []string
	if large.lasts(now) {
		text, do = append(text, large.text), append(do, "let the client write less at once, or raise jute.maxbuffer on all servers")
	}
	if ahead.lasts(now) {
		text, do = append(text, ahead.text), append(do, "restart the client that is ahead: it knows an ensemble that was restored or built anew")
	}
	if text == nil {
		to.Clear(condition.ClientsDropped)
		return
	}
	to.Set(condition.ClientsDropped, "clients lose their connection at every attempt: "+strings.Join(text, ", and "), strings.Join(do, "; "))
}
