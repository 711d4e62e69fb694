package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/internal/wire/apps"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/events"
)

// Limits of the findings about sessions.
const (
	// A wave is at least a quarter of all sessions, and at least 10. Clients that end without closing their session, as
	// scripts do, are fewer at a time.
	waveSessions = 10
	waveShare    = 4 // one of so many
	// If sessions expire in more than so many minutes of an hour, clients regularly end without closing them.
	everyday = 12

	// The client of a large ensemble watches about one znode for each topic of Kafka, region of HBase or table of
	// ClickHouse. That is thousands, and rarely more than 50,000.
	manyWatches = 200_000
	// A server needs about 200 bytes for a watch.
	manyOnServer = 1_000_000
	// The end of a session deletes its ephemerals in one transaction. With paths of 50 bytes, 20,000 of them fill a packet
	// of Apache's servers (jute.maxbuffer), and larger ones are refused. Clients of large ensembles own up to 10,000.
	manyEphemerals = 20_000
)

// expiredSessions: many sessions expired at the same time.
func expiredSessions(f Facts) []Finding {
	var worst events.Event
	var on Server
	waves := 0
	for _, s := range f.Servers {
		n, of := 0, 0
		var largest events.Event
		for _, e := range f.recent(s) {
			if e.Kind != events.Sessions || f.explainsWave(e) {
				continue
			}
			if of++; e.Count >= waveSessions && e.Count*waveShare >= e.Of && e.Of > 0 {
				n++
				if e.Count > largest.Count {
					largest = e
				}
			}
		}
		if of > everyday {
			continue
		}
		if waves += n; largest.Count > worst.Count {
			worst, on = largest, s
		}
	}
	if waves == 0 {
		return nil
	}
	found := Finding{
		Code: SessionsExpired, Since: worst.Time, Commands: f.events(on),
		What:   fmt.Sprintf("%d of about %d sessions expired within a minute", worst.Count, worst.Of),
		Advice: "unless somebody stopped these clients, the servers or the network did not answer them in time. If the events show a slow disk or an election before that, repair the disk or the network. Else raise the clients' session timeout",
	}
	// The event outlasts a restart, but what explainsWave needs does not. An event counts the minute before it.
	if slices.ContainsFunc(f.Servers, func(s Server) bool { return s.Status.Uptime < f.At.Sub(worst.Time)+time.Minute }) {
		found.Advice = "look for failed logins in the servers' logs: their sessions expire, and a restarted server no longer reports them. Otherwise, " + found.Advice
	}
	if waves > 1 {
		found.What += fmt.Sprintf(". This happened %d times during the last hour", waves)
	}
	return []Finding{found}
}

// explainsWave reports whether most sessions of an event had failed to log in, or have a finding about their client.
func (f Facts) explainsWave(e events.Event) bool {
	ago, known := f.At.Sub(e.Time), int64(0)
	for _, x := range f.account.Unadmitted {
		if d := x.Ago.Duration() - ago; d > -30*time.Second && d < 2*time.Minute { // both are groups of up to a minute
			known += x.Count
		}
	}
	for _, a := range f.account.Applications {
		for _, n := range a.Notes {
			if (n.Kind == apps.Expired || n.Kind == apps.Abandoned) && n.Repeats(oftenAbandoned) && n.First.Duration() >= ago {
				known += n.Count
			}
		}
	}
	return known*2 >= e.Count
}

// watches: a client, or a server, holds extraordinarily many watches.
func watches(f Facts, s Server) []Finding {
	if !s.Serves() {
		return nil
	}
	found := Finding{
		Code: ManyWatches, On: s.Name, Commands: []string{"zkctl watches " + f.ask(s) + " --sort session --top 10"},
		What:   fmt.Sprintf("the clients of the server hold %d watches", s.Status.Watches),
		Advice: "find out which clients set so many, and let them watch fewer znodes",
	}
	heavy := heaviest(s, func(h fourletter.HeavySession) int64 { return h.Watches })
	if heavy.Watches >= manyWatches {
		found.What = fmt.Sprintf("%s holds %d watches", heavy, heavy.Watches)
		found.Advice = "find out what the client watches, and why it sets so many. Replace them by a persistent recursive watch"
		found.Commands = append(found.Commands, "zkctl clients "+f.ask(s)+heavy.from())
	} else if s.Status.Watches < manyOnServer {
		return nil
	}
	return []Finding{found}
}

// ephemerals: a session owns extraordinarily many ephemeral znodes.
func ephemerals(f Facts) []Finding {
	var worst client
	var on Server
	for _, s := range f.Servers {
		h := heaviest(s, func(h fourletter.HeavySession) int64 { return h.Ephemerals })
		if h.Ephemerals < manyEphemerals {
			continue
		}
		// All servers know the owners, but only one knows the address of the client.
		if worst.Ephemerals == 0 || h.Session != worst.Session && h.Ephemerals > worst.Ephemerals || h.Session == worst.Session && h.Address != "" {
			worst, on = h, s
		}
	}
	if worst.Ephemerals == 0 {
		return nil
	}
	found := Finding{
		Code: ManyEphemerals, What: fmt.Sprintf("%s owns %d ephemeral znodes", worst, worst.Ephemerals),
		Advice:   "find out why the client creates so many, and distribute them among several sessions",
		Commands: []string{"zkctl sessions " + f.ask(on) + " --sort ephemerals --top 10"},
	}
	if worst.Address != "" {
		found.On = on.Name
	}
	return []Finding{found}
}

// client is a session that holds much.
type client struct{ fourletter.HeavySession }

func (c client) String() string {
	if c.Address == "" {
		return "the session " + c.Session.String()
	}
	return fmt.Sprintf("the client %s (session %s)", c.Address, c.Session)
}

// from returns the flag that selects the client.
func (c client) from() string {
	if c.Address == "" {
		return ""
	}
	return " --from " + shellquote.Word(c.Address)
}

// heaviest returns the session for which of is greatest.
func heaviest(s Server, of func(fourletter.HeavySession) int64) (out client) {
	for _, h := range s.Status.Heavy {
		if of(h) > of(out.HeavySession) {
			out = client{h}
		}
	}
	return out
}

// ask returns the flag that names the servers for commands that ask them.
func (f Facts) ask(s Server) string {
	return cmp.Or(f.Network, "--servers "+shellquote.Word(s.Status.Address))
}
