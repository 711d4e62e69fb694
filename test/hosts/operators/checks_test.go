package operators

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// A view is what a check has seen of an ensemble.
type view struct {
	serving []*host // their servers have acknowledged a write
	leader  *host
	had     writes // all of them had these writes
	whole   bool   // every member serves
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
	}
}

// settle gives the servers time for an election if enough of them run. It fails no test: it makes it more likely that the
// next command finds an ensemble to work on.
func (w *world) settle(c *cluster) {
	running := where(w.members(c), func(h *host) bool { return h.server(c) != "" })
	if 2*len(running) <= len(c.current().members) {
		return
	}
	for began := time.Now(); time.Since(began) < 5*time.Second; time.Sleep(200 * time.Millisecond) {
		var modes []string
		for _, h := range running {
			modes = append(modes, c.writers[h.index].mode(w.t.Context()))
		}
		if !slices.Contains(modes, "") && (slices.Contains(modes, "leader") || slices.Contains(modes, "standalone")) {
			return
		}
	}
}

// checkWrites writes through every server of an ensemble. A server that acknowledges the write must have all earlier ones.
func (w *world) checkWrites(c *cluster) {
	owed := c.ledger.now()
	has, modes := make([]writes, len(w.hosts)), make([]string, len(w.hosts))
	w.each(where(w.hosts, func(h *host) bool { return c.writers[h.index].counts() }), func(h *host) error {
		wr := c.writers[h.index]
		for range 2 { // the first attempt may find a connection to a server that is gone
			if modes[h.index] = wr.mode(w.t.Context()); modes[h.index] == "" {
				break
			}
			if found, err := wr.write(w.t.Context(), true); err == nil {
				has[h.index] = found
				break
			}
		}
		return nil
	})
	c.view = view{had: owed}
	for _, h := range w.hosts {
		if has[h.index] == nil {
			continue
		}
		if lost := owed.without(has[h.index]); len(lost) > 0 {
			w.fail("lost writes: the server of %s on %s serves without %d of %d acknowledged writes, such as %s", c.label, h.Name, len(lost), len(owed), lost[0])
		}
		c.view.serving = append(c.view.serving, h)
		if modes[h.index] == "leader" {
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

// checkHealthy checks the writes, and that zkctl status says HEALTHY with an inventory only if that is true. An election can
// begin between the two looks, so a verdict is wrong only if it is wrong several times.
func (w *world) checkHealthy(c *cluster, s *sheet) {
	for attempt := 1; ; attempt++ {
		r := w.run("zkctl status -o json --timeout 1s -i " + w.save(c, s))
		var status struct{ Verdict string }
		if err := json.Unmarshal([]byte(r.stdout), &status); err != nil && r.status != 1 {
			w.fail("zkctl status has exit status %d and prints no JSON: %v\n%s", r.status, err, r.text)
		}
		w.checkWrites(c)
		if status.Verdict != "healthy" && r.status != 0 {
			w.reach.checked("verdicts other than HEALTHY", 1)
			return
		}
		problem := w.unhealthy(c, s)
		if problem == "" {
			w.reach.checked("verdicts HEALTHY that were true", 1)
			return
		}
		if w.misled {
			return // one report is enough, and the seed may find more
		}
		if attempt == 3 {
			w.quote(w.run("zkctl status -i " + w.save(c, s)).text)
			w.complain("false HEALTHY: zkctl status -i %s says so, but %s", w.save(c, s), problem)
			w.misled = true
			return
		}
		w.settle(c)
	}
}

// checkClaim checks the HEALTHY with which a command has ended.
func (w *world) checkClaim(c *cluster, s *sheet) {
	for attempt := 1; w.unhealthy(c, s) != "" && !w.misled; attempt++ {
		if w.misled = attempt == 3; w.misled {
			w.complain("false HEALTHY: the command says so, but %s", w.unhealthy(c, s))
		}
		w.settle(c)
		w.checkWrites(c)
	}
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
