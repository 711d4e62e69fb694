package operators

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/test/internal/fixture"
)

var (
	// changesHost matches the advised commands for a host that change something and need no terminal. Mounts are
	// left to the step "mounts return", which knows when they are safe.
	changesHost = regexp.MustCompile(`^ssh (-t )?[^-].* ('?(mv|kill|echo)|server (rejoin|start|stop)) `)
	// newAddress and placeholder match the words that an operator has to fill in.
	newAddress  = regexp.MustCompile(`--address [A-Z_<][^ ]*`)
	placeholder = regexp.MustCompile(` [A-Z_]{3,}\b|<[a-z]+>`)
)

// worthTyping reports whether an advised command can change something.
func (w *world) worthTyping(line string) bool {
	if placeholder.MatchString(newAddress.ReplaceAllString(line, "")) {
		return false
	}
	name := verb(line)
	return changesHost.MatchString(line) || name == "inventory pull" || name != "" && w.tools.knows(w.t, name, "--dry-run")
}

// doctor returns the findings of zkctl doctor, and whether it could look for them.
func (w *world) doctor(c *cluster, s *sheet) ([]fixture.Finding, bool) {
	file := w.save(c, s)
	r := w.run("zkctl doctor -o json --timeout 2s -i " + file)
	var report fixture.Diagnosis
	if err := json.Unmarshal([]byte(r.Stdout), &report); err != nil && r.Code != 1 {
		w.fail("zkctl doctor has exit status %d and prints no JSON: %v\n%s", r.Code, err, r.text)
	}
	var codes []string
	for _, f := range report.Findings {
		codes = append(codes, f.On+": "+string(f.Code))
	}
	w.tell("$ zkctl doctor -i %s    # exit status %d, %q", file, r.Code, codes)
	return report.Findings, r.Code != 1
}

// decide takes a step that doctor names only in words, because it may give up writes.
func (w *world) decide(c *cluster) {
	findings, _ := w.doctor(c, c.current())
	advises := func(words string) bool {
		return slices.ContainsFunc(findings, func(f fixture.Finding) bool { return strings.Contains(f.Advice, words) })
	}
	switch {
	case c.unfinished != nil && advises("run it again"):
		w.enter(*c.unfinished)
	case advises("zkctl recover -i"):
		w.reach.step("advice to recover", w.zkctl(c, c.current(), "recover").outcome)
	}
}

// followAdvice runs zkctl doctor and types the commands of at most limit findings. The result is that of the last command.
func (w *world) followAdvice(c *cluster, s *sheet, limit int) outcome {
	findings, ok := w.doctor(c, s)
	if !ok {
		return refused
	}
	useful := where(findings, func(f fixture.Finding) bool { return slices.ContainsFunc(f.Commands, w.worthTyping) })
	w.rand.Shuffle(len(useful), func(i, j int) { useful[i], useful[j] = useful[j], useful[i] })
	last := done
	for _, f := range useful[:min(limit, len(useful))] {
		s, last = w.typeAdvice(c, s, f)
	}
	return last
}

// typeAdvice types the commands of a finding until one fails. It returns the inventory, which they may have changed.
func (w *world) typeAdvice(c *cluster, s *sheet, f fixture.Finding) (*sheet, outcome) {
	for _, line := range where(f.Commands, w.worthTyping) {
		if newAddress.MatchString(line) {
			h := w.spareFor(c)
			if h == nil {
				return s, refused
			}
			line = newAddress.ReplaceAllString(line, "--address "+h.Addr.String())
		}
		r := w.enter(command{c, s, w.confirmed(line)})
		w.reach.step("advice for "+string(f.Code), r.outcome)
		if r.asksForRevert() {
			w.complain("zkctl refuses what doctor has advised, because the inventory is outdated")
		}
		if r.outcome != done {
			return s, r.outcome
		}
		if r.inventory != s.text {
			s = w.parse(r.inventory).as("", s.file)
		}
	}
	return s, done
}
