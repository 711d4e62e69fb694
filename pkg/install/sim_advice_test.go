package install

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/pkg/install/problem"
)

// simAdvice turns advice into steps of the form "work by hand; command". The work has the form of the faults of a case.
//
//	SAME    the refused command; ALL is the same without --only, KEEPING without --delete-data, UNEDITED without edits
//	EDITS   its edits of the inventory, and its --revert
//	HOST    one of the hosts in the words, or else in the error; ONLY limits a command to all of them
//	ANY     one of the first three hosts
//	AWAY    one of the hosts that cannot be reached; WORKING takes them all out of the inventory
var simAdvice = []struct {
	words *regexp.Regexp
	step  string
}{
	{regexp.MustCompile(`zkctl ((?:install|start|stop|restart|rollback|uninstall|recover|migrate|tls rotate|remove zk\d|replace zk\d)(?: --[a-z-]+(?: zk\d)?)*)`), "$1 EDITS"},
	{regexp.MustCompile(`zkctl migrate replaces`), "migrate"},
	{regexp.MustCompile(`migrate the others with --only`), "migrate --only ANY"},
	{regexp.MustCompile(`zkctl tls enable`), "install +tls"},
	{regexp.MustCompile(`zkctl doctor says what is wrong with the others`), "status"}, // the ensemble serves
	{regexp.MustCompile(`\bstart zk[\dzk, and]* first`), "start ONLY EDITS"},
	{regexp.MustCompile(`add (--revert|--delete-data|--allow-downgrade)`), "SAME $1"},
	{regexp.MustCompile(`add --start-empty`), "install --start-empty EDITS"},
	{regexp.MustCompile(`add( --only zk\d)+`), "ALL ONLY"},
	{regexp.MustCompile(`run the command without --only`), "ALL"},
	{regexp.MustCompile(`name one of zk.*`), "leader HOST"},
	{regexp.MustCompile(`--from.*`), "recover --from HOST EDITS"},
	{regexp.MustCompile(`with --address`), "SAME --address"},
	{regexp.MustCompile(`restore a backup`), "restore EDITS"},
	{regexp.MustCompile(`(uninstall without|leave out) --delete-data`), "KEEPING"},
	{regexp.MustCompile(`zkctl remove takes out`), "remove AWAY EDITS"},
	{regexp.MustCompile(`start zk.* remove (?:it|them|one of them) first`), "remove HOST EDITS"},

	{regexp.MustCompile(`--start-empty on hosts that work`), "install --start-empty EDITS WORKING"},
	{regexp.MustCompile(`--revert if most hosts are lost`), "install --start-empty --revert EDITS WORKING"},
	{regexp.MustCompile(`change its name in the inventory`), "install EDITS"},
	{regexp.MustCompile(`take lost hosts out`), "ALL WORKING"},
	{regexp.MustCompile(`add hosts to the inventory`), "install +grown"},
	{regexp.MustCompile(`most of the weight .* zkctl install`), "install ^weights ^heavy"},
	{regexp.MustCompile(`most of the weight .* again`), "SAME ^weights ^heavy"},
	{regexp.MustCompile(`keep all but 1 of them`), "UNEDITED +without-zk3"},
	{regexp.MustCompile(`put it back into the inventory|keep them in the inventory|migrate with the old settings|get the current secrets|copy the directory`), "UNEDITED"},
	{regexp.MustCompile(`zkctl inventory pull`), "UNEDITED +pulled"},

	{regexp.MustCompile(`make .* reachable|when it is back|when all hosts can be reached|SSH`), "all:back; SAME"},
	{regexp.MustCompile(`stop the server there|switch these hosts off`), "all:off; SAME"},
	{regexp.MustCompile(`if zk\d has the right data, move version-2`), "HOST:right; SAME"},
	{regexp.MustCompile(`put the file back on the host`), "all:apache; SAME"},
	{regexp.MustCompile(`copy version-2 there`), "all:copy; SAME"},
	{regexp.MustCompile(`( --only zk\d)+, then zkctl server rejoin`), "HOST:empty; SAME"},
	{regexp.MustCompile(`copy it there`), "all:stores; SAME"},
}

var (
	simHostName = regexp.MustCompile(`zk\d`)
	simOnly     = regexp.MustCompile(` --only zk\d`)
	simEdit     = regexp.MustCompile(` [+^]\S+| --revert`)
)

func (w simWorld) away() (names []string) {
	for _, h := range w.members() {
		if h.away {
			names = append(names, h.name)
		}
	}
	return names
}

// advised returns the steps that the refusal of a command names.
func (w simWorld) advised(line string, err error) (steps []string) {
	advice := strings.ReplaceAll(strings.Join(problem.Remedies(err), "\n"), ",zk", " --only zk")
	for _, a := range simAdvice {
		for _, words := range a.words.FindAllString(advice, -1) {
			hosts := simHostName.FindAllString(words, -1)
			if hosts == nil {
				hosts = simHostName.FindAllString(err.Error(), 1)
			}
			if strings.Contains(a.step, "AWAY") {
				hosts = w.away()
			} else if strings.Contains(a.step, "ANY") {
				hosts = []string{"zk1", "zk2", "zk3"}
			}
			step := a.words.ReplaceAllString(words, a.step)
			if strings.Contains(step, "--only EDITS") { // the operator would have to fill in a name
				continue
			}
			step = strings.NewReplacer("SAME", line, "KEEPING", strings.ReplaceAll(line, " --delete-data", ""), "AWAY", "HOST", "ANY", "HOST", " WORKING", strings.Join(append([]string{""}, w.away()...), " +without-"),
				"ALL", simOnly.ReplaceAllString(line, ""), "UNEDITED", simEdit.ReplaceAllString(line, ""),
				" EDITS", strings.Join(simEdit.FindAllString(line, -1), ""), "ONLY", "--only "+strings.Join(hosts, " --only ")).Replace(step)
			if !strings.Contains(step, "HOST") {
				steps, hosts = append(steps, step), nil
			}
			for _, h := range hosts {
				steps = append(steps, strings.Replace(step, "HOST", h, 1))
			}
		}
	}
	return steps
}

// A simTry is a command, the way to it, and its answer.
type simTry struct {
	world  simWorld
	line   string
	way    []string
	answer simAnswer
}

// simPatience limits the steps of a way. Each fault of a case may cause a refusal of its own.
const simPatience = 8

// follow takes the advised steps, the shortest ways first, until a command is accepted. Another command than the refused one
// must have something to do. If there is none, it describes what it has tried.
func (t simTry) follow() (accepted simTry, tried string) {
	seen := map[string]bool{t.key(): true}
	all := []simTry{t}
	for i := 0; i < len(all) && len(all[i].way) < simPatience; i++ {
		last := all[i]
		for _, step := range last.world.advised(last.line, last.answer.err) {
			next := simTry{world: last.world, line: step, way: append(slices.Clone(last.way), step)}
			if work, line, ok := strings.Cut(step, "; "); ok {
				next.world, next.line = last.world.after(work), line
			}
			if seen[next.key()] {
				continue
			}
			seen[next.key()], next.answer = true, next.world.ask(next.line)
			switch verb := strings.Fields(next.line)[0]; {
			case next.answer.err != nil:
				all = append(all, next)
			case !next.answer.Empty() || verb == "status" || strings.HasPrefix(t.line, verb):
				return next, ""
			default:
				tried += fmt.Sprintf("%q has nothing to do\n", next.way)
			}
		}
	}
	for _, refused := range all {
		tried += fmt.Sprintf("%q %s", refused.way, t.world.describe(refused.answer))
	}
	return t, tried
}

// key identifies the command and the state of the hosts.
func (t simTry) key() string {
	key := fmt.Sprint(slices.Compact(slices.Sorted(strings.FieldsSeq(t.line))))
	for _, h := range t.world.machines {
		key += fmt.Sprint(h.away, h.runs(), h.history, len(h.files))
	}
	return key
}
