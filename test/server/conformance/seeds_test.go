package conformance

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// seedSums is the file with a hash of the answers of 3.9 for each seed.
var seedSums = filepath.Join("testdata", "golden", apache39, "seeds.sums")

// TestSeeds runs generated cases with 3.9 and with zkctl, and compares the
// answers. Without Java, it compares zkctl's answers with the stored hashes for
// 3.9.
func TestSeeds(t *testing.T) {
	first, n := 0, *seeds
	if *seed >= 0 {
		first, n = *seed, 1
	}
	answers := make(map[string][]string)
	t.Run("play", func(t *testing.T) {
		for _, target := range []string{apache39, ours} {
			got := make([]string, n)
			answers[target] = got
			t.Run(target, func(t *testing.T) {
				t.Parallel()
				p := start(t, target, "plain")
				for i := range n {
					text, err := p.play(generate(uint64(first+i)), fmt.Sprintf("/s-%d", first+i))
					if err != nil {
						t.Fatalf("seed %d: %v\n%s", first+i, err, text)
					}
					got[i] = text
				}
			})
		}
	})
	sums := loadSums(t)
	for i := range n {
		compareSeed(t, first+i, answers[apache39][i], answers[ours][i], sums)
	}
	if *update && !t.Failed() && answers[apache39][0] != "" && *seed < 0 {
		saveSums(t, answers[apache39])
	}
	if *seed >= 0 {
		t.Logf("seed %d:\n%s", *seed, answers[ours][0])
	}
}

func compareSeed(t *testing.T, seed int, apache, mine string, sums map[int]string) {
	t.Helper()
	again := fmt.Sprintf("go test ./test/server/conformance -run Seeds -seed %d", seed)
	sum, known := sums[seed]
	switch {
	case mine == "":
	case apache != "" && apache != mine:
		t.Errorf("seed %d (%s) %s", seed, again, diff(apache, mine))
	case apache != "" && known && sumOf(apache) != sum && !*update:
		t.Errorf("seed %d: 3.9 answers otherwise than when its hash was taken: go test ./test/server/conformance -run Seeds -update", seed)
	case apache == "" && known && sumOf(mine) != sum:
		t.Errorf("seed %d: not what 3.9 answered; where Java is, this shows how it went there: %s\n%s", seed, again, mine)
	}
}

func sumOf(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text)))[:20] }

func loadSums(t *testing.T) map[int]string {
	t.Helper()
	sums := make(map[int]string)
	text, err := os.ReadFile(seedSums)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		var seed int
		var sum string
		if _, err := fmt.Sscan(line, &seed, &sum); err != nil {
			t.Fatalf("%s: %q: %v", seedSums, line, err)
		}
		sums[seed] = sum
	}
	return sums
}

func saveSums(t *testing.T, answers []string) {
	t.Helper()
	var b strings.Builder
	for i, text := range answers {
		fmt.Fprintf(&b, "%d %s\n", i, sumOf(text))
	}
	testutil.Must(t, os.WriteFile(seedSums, []byte(b.String()), 0o644))
}

// oldSeeds is the number of generated cases for 3.8.
const oldSeeds = 25

var oldCreates = regexp.MustCompile(`^create(2|Container) `)

// TestSeeds38 runs generated cases with 3.8.0 and with zkctl. They contain only
// requests for which 3.8 behaves like 3.9.
func TestSeeds38(t *testing.T) {
	answers := make(map[string][]string)
	for _, target := range []string{apache38, ours} {
		p := start(t, target, "plain")
		for i := range oldSeeds {
			text, err := p.play(generateFor(uint64(i), true), fmt.Sprintf("/s-%d", i))
			if err != nil {
				t.Fatalf("seed %d: %v\n%s", i, err, text)
			}
			answers[target] = append(answers[target], eventZxid.ReplaceAllString(text, "${1}z-1"))
		}
	}
	for i := range oldSeeds {
		if apache, mine := answers[apache38][i], answers[ours][i]; apache != mine {
			t.Errorf("seed %d %s", i, diff(apache, mine))
		}
	}
}

// TestGenerateIsStable: a seed always generates the same case.
func TestGenerateIsStable(t *testing.T) {
	for seed := range uint64(20) {
		a, b := generate(seed), generate(seed)
		if fmt.Sprint(a.steps) != fmt.Sprint(b.steps) || len(a.steps) < generatedSteps {
			t.Errorf("seed %d: %d steps, then %d", seed, len(a.steps), len(b.steps))
		}
	}
}

const generatedSteps = 50

// A generator generates random cases.
type generator struct {
	*rand.Rand
	lines []string
	open  map[string]bool
	old   bool // omit everything in which 3.8 is known to differ, see docs/reference/compatibility.md
}

func generate(seed uint64) *script { return generateFor(seed, false) }

func generateFor(seed uint64, old bool) *script {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 20260101)), open: make(map[string]bool), old: old}
	for _, c := range []string{"a", "b", "c"} {
		g.say("%s open timeout=60000", c)
		g.open[c] = true
	}
	g.say("a auth digest data=\"a:a\"")
	g.say("b auth digest data=\"b:b\"")
	g.say("a create ~/p%s", g.data())
	g.say("b create ~/p/x%s%s", g.data(), g.acl())
	g.say("c create ~/q%s%s", g.acl(), g.one("", " flags=e"))
	for len(g.lines) < generatedSteps {
		g.step()
	}
	s := &script{name: fmt.Sprint("seed-", seed), file: "generated"}
	for i, line := range g.lines {
		s.steps = append(s.steps, step{line: i + 1, text: line})
	}
	if err := s.parseSteps(); err != nil {
		panic(err) // generated steps are always valid
	}
	return s
}

func (g *generator) say(format string, args ...any) {
	g.lines = append(g.lines, fmt.Sprintf(format, args...))
}

// one returns a random word.
func (g *generator) one(words ...string) string { return words[g.IntN(len(words))] }

func (g *generator) path() string {
	return g.one("~/p", "~/p", "~/q", "~/p/x", "~/p/x", "~/p/y", "~/q/x", "~/p/x/z", "~/e", "~")
}

func (g *generator) version() string { return g.one("", "", "", " v=0", " v=1", " v=2", " v=7") }

func (g *generator) data() string {
	return g.one("", " data=null", ` data="1"`, ` data="two"`, " data=*300")
}

func (g *generator) acl() string {
	if g.old { // 3.8.0 does not check the read permission for events and for exists
		return g.one("", "", "", " acl=cdra:world:anyone,w:auth:", " acl=none")
	}
	return g.one("", "", "", "", "", " acl=cdrwa:auth:", " acl=r:world:anyone", " acl=cdwa:world:anyone", " acl=cdra:world:anyone,w:auth:",
		" acl=none", " acl=cr:ip:127.0.0.1", " acl=cdrwa:digest:a:x")
}

// write returns a random change.
func (g *generator) write() string {
	switch g.IntN(10) {
	case 0, 1, 2, 3:
		op := g.one("create", "create", "create2", "createContainer")
		flags := ""
		if op != "createContainer" {
			flags = g.one("", "", "", " flags=e", " flags=ps", " flags=es")
		}
		return op + " " + g.path() + g.data() + g.acl() + flags
	case 4, 5:
		return "delete " + g.path() + g.version()
	case 6:
		return "check " + g.path() + g.version() // only valid in a multi
	}
	return "setData " + g.path() + g.data() + g.version()
}

func (g *generator) alone() string {
	for {
		if w := g.write(); !strings.HasPrefix(w, "check") {
			return w
		}
	}
}

func (g *generator) read() string {
	watch := g.one("", " watch")
	switch g.IntN(9) {
	case 0, 1:
		return "exists " + g.path() + watch
	case 2, 3:
		return "getData " + g.path() + watch
	case 4:
		return "getChildren " + g.path() + watch
	case 5:
		return "getChildren2 " + g.path() + watch
	case 6:
		return "getACL " + g.path()
	case 7:
		return g.one("getEphemerals ", "getAllChildrenNumber ", "sync ") + g.path()
	}
	return "multiRead getData " + g.path() + " ; getChildren " + g.path() + " ; getData " + g.path()
}

func (g *generator) watching() string {
	if g.old { // it has only one kind of watch on a path
		return g.read()
	}
	switch g.IntN(4) {
	case 0, 1:
		return "addWatch " + g.path() + g.one(" 0", " 1")
	case 2:
		return g.one("removeWatches ", "checkWatches ") + g.path() + g.one(" 1", " 2", " 3", " 4", " 5")
	}
	return fmt.Sprintf("setWatches2 +%d data=%s,%s exist=%s child=%s persistent=%s recursive=%s", g.IntN(generatedSteps),
		g.path(), g.path(), g.path(), g.path(), g.path(), g.path())
}

// step adds a random step of one client.
func (g *generator) step() {
	c := g.one("a", "b", "c")
	if !g.open[c] {
		g.say("%s open timeout=60000", c)
		g.open[c] = true
		return
	}
	switch n := g.IntN(100); {
	case n < 38:
		g.say("%s %s", c, g.alone())
	case n < 54:
		g.say("%s multi %s", c, g.several())
	case n < 74:
		g.say("%s %s", c, g.read())
	case n < 86:
		g.say("%s %s", c, g.watching())
	case n < 90:
		g.say("%s setACL %s%s", c, g.one("~/p", "~/q", "~/p/x", "~/e"), g.acl())
	case n < 96:
		g.pipelined(c)
	case n < 98:
		g.say("%s close sorted", c)
		g.open[c] = false
	default:
		g.say("%s drop", c)
		g.say("%s open session=%s", c, c)
	}
}

func (g *generator) several() string {
	ops := make([]string, 1+g.IntN(4))
	for i := range ops {
		ops[i] = g.write()
		if g.old { // 3.8.0 answers these like create
			ops[i] = oldCreates.ReplaceAllString(ops[i], "create ")
		}
	}
	return strings.Join(ops, " ; ")
}

// pipelined sends several requests without waiting for answers.
func (g *generator) pipelined(c string) {
	for range 1 + g.IntN(4) {
		g.say("%s+ %s", c, g.one(g.alone(), g.read(), "multi "+g.several()))
	}
	g.say("%s %s", c, g.read())
}
