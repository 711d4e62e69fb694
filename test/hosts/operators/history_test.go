package operators

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/past"
	"github.com/zkctl/zkctl/test/internal/history"
	"github.com/zkctl/zkctl/test/internal/hostclient"
)

// A memory says which writes the files of the voters must show. A seed is much shorter than keepFor, so that is all of
// them, except for a voter whose data began later:
//
//   - it joined, was replaced or rejoined, lost its disk, or ran with another or an older one;
//   - its disk was full, so that it purged early;
//   - the ensemble was restored, recovered or deleted, lost a voter for good, or still had Apache ZooKeeper.
type memory struct {
	before map[*host]writes // the writes before the data of a voter began; no entry until it has served with them
	voters int
	since  time.Time // of the ledger
}

// excuse notes that the data of a host begin anew.
func (c *cluster) excuse(h *host) { delete(c.memory.before, h) }

// excuseBy notes the servers whose data a command sets aside.
func (w *world) excuseBy(cmd command) {
	words := strings.Fields(cmd.line)
	for _, m := range cmd.sheet.members {
		replaced := verb(cmd.line) == "replace" && slices.Contains(words, m.Name)
		if replaced || slices.Contains(words, "rejoin") && strings.Contains(cmd.line, m.Address) {
			cmd.c.excuse(w.hostAt(m.Address))
		}
	}
}

// checkHistory checks that any quorum of the voters that serve has the history of all acknowledged writes.
func (w *world) checkHistory(c *cluster) {
	voters := w.hostsOf(&sheet{members: where(c.current().members, func(m member) bool { return m.Role != "observer" })})
	m, since := &c.memory, c.ledger.began()
	if m.before == nil || len(voters) < m.voters || !since.Equal(m.since) || c.current().apache {
		m.before = make(map[*host]writes)
	}
	c.excuse(w.full)
	m.voters, m.since = len(voters), since
	maps.DeleteFunc(m.before, func(h *host, _ writes) bool { return !slices.Contains(voters, h) })
	if c.unfinished != nil || c.current().apache { // it is open who votes, or what the data are
		return
	}
	serving := where(voters, func(h *host) bool { return slices.Contains(c.view.serving, h) })
	for _, h := range serving {
		if m.before[h] == nil {
			m.before[h] = c.ledger.now()
		}
	}
	for _, quorum := range history.Subsets(serving, len(voters)/2+1) {
		w.checkQuorumsHistory(c, quorum)
	}
}

func (w *world) checkQuorumsHistory(c *cluster, quorum []*host) {
	owed := maps.Clone(c.view.had)
	var hosts past.HostList
	for _, h := range quorum {
		maps.DeleteFunc(owed, func(name string, _ bool) bool { return c.memory.before[h][name] })
		root, err := h.Root()
		must(w.t, err)
		answer, err := hostclient.Srvr(w.t.Context(), w.fixture.Controller(), c.writers[h.index].address(), answerLimit)
		if err != nil || answer.Mode == "" { // an election has begun
			return
		}
		hosts = append(hosts, history.Host(h.Name, int64(answer.Zxid), root+c.dataDir(), root+c.txnDir()))
	}
	has, err := history.Created(w.t.Context(), hosts, parent, past.Point{})
	if lost := owed.without(has); len(lost) > 0 {
		w.complain("lost history: %s of %s lack %d of %d acknowledged writes, such as %s (%v)", names(quorum), c.label, len(lost), len(owed), lost[0], err)
	}
	w.reach.checked("quorums that had all history", 1)
}

// began returns when the ledger was last reset or opened.
func (l *ledger) began() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.since
}
