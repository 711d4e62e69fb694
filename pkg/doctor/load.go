package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/openfiles"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// Limits of the findings about load.
const (
	muchLag      = 1000    // transactions
	manyRequests = 500     // outstanding requests; by default a server stops reading at 1000
	nearLimit    = 80      // percent of a limit
	maxBuffer    = 0xfffff // bytes, the default of jute.maxbuffer
)

// lag: a follower does not have what the leader had a second earlier, or is in an older epoch.
func lag(f Facts) []Finding {
	e := f.roles()
	var out []Finding
	var lead fourletter.Zxid
	if e.Leader >= 0 && f.Servers[e.Leader].Before != nil {
		lead = f.Servers[e.Leader].Before.Zxid
	}
	for i, m := range e.Members {
		s := f.Servers[i]
		found := Finding{Code: Lags, On: s.Name, Advice: "check its disk, its load and its network. Move other work off this host, or give it a faster disk", Commands: commands(s.on("top -b -n 1 | head -n 15"))}
		switch {
		case m.LagKnown && lead.Epoch() == m.Zxid.Epoch() && int64(lead)-int64(m.Zxid) >= muchLag:
			found.What = fmt.Sprintf("it lacks %d transactions that the leader had a second earlier", lead-m.Zxid)
		case m.OtherEpoch && m.Role != fourletter.ModeLeader: // else two-leaders says it
			found.Code, found.Advice = OldEpoch, "if this lasts, restart it"
			found.Commands = []string{f.restart(s)}
			found.What = fmt.Sprintf("its last transaction is from epoch %d, and the leader is in epoch %d", m.Zxid.Epoch(), e.Members[e.Leader].Zxid.Epoch())
		default:
			continue
		}
		out = append(out, found)
	}
	return out
}

// requests: requests wait for their answers.
func requests(f Facts, s Server) []Finding {
	if s.Serves() && s.Before != nil && min(s.Status.Outstanding, s.Before.Outstanding) >= manyRequests {
		return []Finding{{
			Code: RequestsWait, On: s.Name, What: fmt.Sprintf("%d requests wait for their answers", s.Status.Outstanding),
			Advice: "check the disk of the leader, and which clients send so much. Slow these down, or give the transaction log a faster disk", Commands: []string{f.word(fourletter.Cons, s)},
		}}
	}
	return nil
}

// connections: an address has nearly as many connections as it may have.
func connections(f Facts, s Server) (out []Finding) {
	if s.MaxConns <= 0 {
		return nil
	}
	for _, address := range slices.Sorted(maps.Keys(s.Clients)) {
		n := s.Clients[address]
		if n*100 < s.MaxConns*nearLimit {
			continue
		}
		out = append(out, Finding{
			Code: NearConnLimit, On: s.Name, What: fmt.Sprintf("the client %s has %d connections, and may have %d", address, n, s.MaxConns),
			Advice: "find out why it opens so many, or raise maxClientCnxns", Commands: []string{f.word(fourletter.Cons, s)},
		})
	}
	return out
}

// openFiles: the server has nearly as many files and connections open as it may have. With a low limit, it refuses clients before nearLimit.
func openFiles(f Facts, s Server) []Finding {
	used, limit := int64(s.Metrics["open_file_descriptor_count"]), int64(s.Metrics["max_file_descriptor_count"])
	if limit <= 0 || used*100 < limit*nearLimit && limit-used > int64(openfiles.Reserve(int(limit))) {
		return nil
	}
	return []Finding{{
		Code: NearFileLimit, On: s.Name, What: fmt.Sprintf("the server has %d files and connections open, and may have %d", used, limit) + s.dropIns(),
		Advice: "find out which clients open so many connections, or raise service.maxOpenFiles (LimitNOFILE of the unit)", Commands: []string{f.word(fourletter.Cons, s)},
	}}
}

// largeData: a write or an answer had nearly the size that a packet may have, or an answer had more.
func largeData(f Facts, s Server) (out []Finding) {
	if s.Status.Applications != "" { // its account knows the client and the znode, and whether they are still there
		return nil
	}
	limit := int64(maxBuffer)
	if s.Host != nil && s.Host.MaxBuffer > 0 {
		limit = s.Host.MaxBuffer
	}
	for _, m := range []struct {
		metric, what, do string
		writes           bool
	}{
		{"max_proposal_size", "a write", "store large data elsewhere, and only its location in a znode", true},
		{"max_client_response_size", "an answer", "split znodes with long lists of children or large data", false},
	} {
		n := int64(s.Metrics[m.metric])
		if n*100 < limit*nearLimit || n > limit && m.writes { // a larger write shows that the limit is another one
			continue
		}
		what := fmt.Sprintf("%s had %s since the start of the server, and %s are allowed (jute.maxbuffer)", m.what, humanize.Size(n), humanize.Size(limit))
		if n > limit { // servers send answers of any size
			what = fmt.Sprintf("%s had %s since the start of the server, and Java clients refuse more than %s unless their jute.maxbuffer is larger", m.what, humanize.Size(n), humanize.Size(limit))
		}
		out = append(out, Finding{
			Code: LargeData, On: s.Name, What: what, Advice: m.do, Commands: commands(cmp.Or(s.largest(m.writes), f.word(fourletter.Mntr, s))),
		})
	}
	return out
}
