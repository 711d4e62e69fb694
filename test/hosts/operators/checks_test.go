package operators

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/test/internal/hostclient"
)

// A view is what a check has seen of an ensemble.
type view struct {
	serving []*host // their servers have acknowledged a write
	leader  *host
	roles   roles  // just before those writes
	had     writes // all of them had these writes
	whole   bool   // every member serves
}

// roles has the roles of the servers of an ensemble, by the index of the host.
type roles []role

// probe asks the port of an ensemble on every host for the role of its server.
func (w *world) probe(c *cluster) roles {
	all := make(roles, len(w.hosts))
	w.each(where(w.hosts, func(h *host) bool { return h.On() && w.isFor(c, h) }), func(h *host) error {
		all[h.index] = c.writers[h.index].role(w.t.Context())
		return nil
	})
	return all
}

// check examines both ensembles after a step. It asks zkctl status about those that the step concerned.
func (w *world) check(concerned ...*cluster) {
	for _, c := range w.clusters {
		w.enginesOf(c)
		if slices.Contains(concerned, c) {
			w.settle(c)
			w.checkHealthy(c, c.current())
		} else {
			w.checkWrites(c)
		}
		w.checkHistory(c)
	}
}

// settle gives the servers time for an election if enough of them run. It fails no test: it makes it more likely that the
// next command finds an ensemble to work on.
func (w *world) settle(c *cluster) {
	running := where(w.members(c), func(h *host) bool { return h.server(c) != "" })
	if 2*len(running) <= len(c.current().members) {
		return
	}
	addresses := lists.Map(running, func(h *host) string { return c.writers[h.index].address() })
	for began := time.Now(); time.Since(began) < 5*time.Second; time.Sleep(200 * time.Millisecond) {
		if _, _, err := hostclient.Leader(w.t.Context(), w.fixture.Controller(), addresses, answerLimit); err == nil {
			return
		}
	}
}

// checkWrites writes through every server of an ensemble. A server that acknowledges the write must have all earlier ones.
func (w *world) checkWrites(c *cluster) {
	owed := c.ledger.now()
	has, seen := make([]writes, len(w.hosts)), w.probe(c)
	w.each(where(w.hosts, func(h *host) bool { return seen[h.index].mode != "" && c.writers[h.index].counts() }), func(h *host) error {
		has[h.index] = c.writers[h.index].list(w.t.Context())
		return nil
	})
	c.view = view{had: owed, roles: seen}
	for _, h := range w.hosts {
		if has[h.index] == nil {
			continue
		}
		if lost := owed.without(has[h.index]); len(lost) > 0 {
			w.fail("lost writes: the server of %s on %s serves without %d of %d acknowledged writes, such as %s", c.label, h.Name, len(lost), len(owed), lost[0])
		}
		c.view.serving = append(c.view.serving, h)
		if seen[h.index].mode == "leader" {
			c.view.leader = h
		}
	}
	c.view.whole = !slices.ContainsFunc(w.members(c), func(h *host) bool { return has[h.index] == nil })
	if c.view.whole {
		c.ledger.open()
	}
	if len(c.view.serving) > 0 {
		c.lastServed = c.view
	}
	w.reach.checked("servers that had all acknowledged writes", len(c.view.serving))
}

// without returns the sorted writes that are not in another set.
func (a writes) without(b writes) []string {
	return where(slices.Sorted(maps.Keys(a)), func(name string) bool { return !b[name] })
}

// checkHealthy checks the writes, and that zkctl status says HEALTHY with an inventory only if that is true.
func (w *world) checkHealthy(c *cluster, s *sheet) {
	file := w.save(c, s)
	w.checkVerdict(c, s, "zkctl status -i "+file, w.probe(c), func() bool {
		r := w.run("zkctl status -o json --timeout 1s -i " + file)
		var status struct{ Verdict string }
		if err := json.Unmarshal([]byte(r.Stdout), &status); err != nil && r.Code != 1 {
			w.fail("zkctl status has exit status %d and prints no JSON: %v\n%s", r.Code, err, r.text)
		}
		return status.Verdict == "healthy" || r.Code == 0
	})
}

// checkClaim checks the HEALTHY with which a command has ended. atEnd is from that moment. A server that serves only later
// does not make the claim true.
func (w *world) checkClaim(c *cluster, s *sheet, atEnd roles) {
	late := where(w.hostsOf(s), func(h *host) bool { return atEnd[h.index].mode == "" && !c.writers[h.index].givenUp.Load() })
	if len(late) > 0 {
		w.complain("false HEALTHY: the command says so, but %s did not serve when it ended", names(late))
		return
	}
	w.checkVerdict(c, s, "the command", atEnd, func() bool { return true })
}

// checkVerdict gets a verdict, checks the writes, and compares the two. An election can begin in between, so it looks again
// if a role or an epoch has changed since the probe before. It forgives nothing else.
func (w *world) checkVerdict(c *cluster, s *sheet, who string, before roles, saysHealthy func() bool) {
	for range 10 {
		healthy := saysHealthy()
		if w.checkWrites(c); !healthy {
			w.reach.checked("verdicts other than HEALTHY", 1)
			return
		}
		problem := w.unhealthy(c, s)
		if problem == "" {
			w.reach.checked("verdicts HEALTHY that were true", 1)
			return
		}
		after := w.probe(c)
		if slices.Equal(before, c.view.roles) && slices.Equal(before, after) {
			w.complain("false HEALTHY: %s says so, but %s", who, problem)
			return
		}
		w.tell("%s says HEALTHY, and %s; the roles were %v, then %v and %v", who, problem, before, c.view.roles, after)
		w.reach.checked("verdicts HEALTHY during which a role changed", 1)
		w.settle(c)
		before = w.probe(c)
	}
	w.complain("%s says HEALTHY, but the roles of %s keep changing", who, c.label)
}

// unhealthy returns why the servers of an inventory are not a healthy ensemble in the last view, or "".
func (w *world) unhealthy(c *cluster, s *sheet) string {
	for _, h := range w.hostsOf(s) {
		if !w.isFor(c, h) {
			return fmt.Sprintf("the server on %s belongs to %s", h.Name, w.other(c).label)
		}
		if !slices.Contains(c.view.serving, h) && !c.writers[h.index].givenUp.Load() {
			return fmt.Sprintf("a client cannot write through %s", h.Name)
		}
	}
	ids := make(map[string]*host)
	for _, h := range c.view.serving {
		id := strings.TrimSpace(h.read(c.dataDir() + "/myid"))
		if twin := ids[id]; twin != nil && id != "" {
			return fmt.Sprintf("%s and %s both serve with the id %s", twin.Name, h.Name, id)
		}
		ids[id] = h
	}
	return ""
}
