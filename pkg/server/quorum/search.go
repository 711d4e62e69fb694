package quorum

import (
	"fmt"
	"strings"
	"time"

	"github.com/zkctl/zkctl/pkg/server/zab"
)

// searchAgain is the interval at which the log repeats that there is no leader.
const searchAgain = time.Minute

// reportSearch logs, if no leader was found for a while, which voters are connected and why
// the others are not. An operator needs this to repair an ensemble that does not serve.
func (p *Peer) reportSearch(now time.Time) {
	since := p.counts.idleSince
	if since.IsZero() || p.place.Role != zab.Looking || p.status.Load().ReplacedBy != nil {
		return
	}
	due := since.Add(p.cfg.SearchWait)
	if last := p.counts.searchReported; last.After(since) {
		due = last.Add(searchAgain)
	}
	if now.Before(due) {
		return
	}
	p.counts.searchReported = now
	m := p.zab.Status().Members
	connected, silent := p.election.reach(m.Voters)
	p.log.Warn("no leader is found", "for", now.Sub(since).Round(time.Second).String(), "voters", fmt.Sprint(m.Voters),
		"connected", fmt.Sprint(connected), "not reached", strings.Join(silent, "; "))
}

// reach returns the servers that are connected, and for each other one why it is not.
func (e *election) reach(sids []zab.Sid) (connected []zab.Sid, silent []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, sid := range sids {
		c := e.others[sid]
		switch {
		case sid == e.cfg.Self:
		case c == nil:
			silent = append(silent, fmt.Sprintf("server %d: not tried yet", sid))
		case c.conn != nil:
			connected = append(connected, sid)
		case c.dialErr != nil:
			silent = append(silent, fmt.Sprintf("server %d: %v", sid, c.dialErr))
		default: // the server with the larger sid dials, see election
			silent = append(silent, fmt.Sprintf("server %d: it does not connect to us, at %s", sid, strings.Join(e.member(e.cfg.Self).ElectionAddresses(), " or ")))
		}
	}
	return connected, silent
}
