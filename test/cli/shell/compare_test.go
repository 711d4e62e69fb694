package shell

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

func TestMain(m *testing.M) { os.Exit(ensemble.Main(m)) }

// differences are the commands of testdata/commands.txt whose output is not that of zkCli.sh, by reason. All of them are
// messages; the results of the commands are the same.
func differences() map[string]string {
	known := make(map[string]string)
	for reason, lines := range map[string][]string{
		"zkCli.sh says that an old form is deprecated": {"ls /a watch", "get /a watch", "stat /a watch"},
		"zkctl says what is wrong, and what to write instead": {
			"create /a/bad data nonsense", "create /missing/parent x", "create nopath x", "create /a/ x", "ls a", "ls", "ls -q /a", "set /a",
			"setAcl /a world:anyone", "setquota -n 5 /", "setquota /deep", "setquota -n x /deep", "setquota -n 5 /deep/1", "reconfig -remove 3",
			"nonsense", "redo 999",
		},
		"zkCli.sh says: version No is not valid":    {"set -v 99 /a data4", "delete -v 5 /a/c", "setAcl -v 9 /a world:anyone:crwda"},
		"zkCli.sh writes KeeperErrorCode before it": {"removewatches /missing"},
	} {
		for _, line := range lines {
			known[line] = reason
		}
	}
	return known
}

// TestSameAsZkCli runs the same commands with zkCli.sh and zkctl shell, each on an ensemble of its own.
func TestSameAsZkCli(t *testing.T) {
	type version struct{ name, release string }
	own, java38, java39 := version{"zkctl", ""}, version{"3.8", ""}, version{"3.9", ensemble.Reference}
	for _, c := range []struct{ cli, server version }{{java38, own}, {java38, java38}, {java39, own}, {java39, java39}} {
		t.Run("zkCli.sh "+c.cli.name+" on "+c.server.name, func(t *testing.T) {
			sample.Case(t, c.cli == java38 && c.server == own)
			launch := ensemble.Zkctl(t)
			if c.server != own {
				launch = ensemble.JavaOf(t, c.server.release, "zookeeper.extendedTypesEnabled=true")
			}
			start := func() string {
				return ensemble.Start(t, ensemble.Options{
					Config: map[string]string{"extendedTypesEnabled": "true"}, Launch: func(int) ensemble.Launcher { return launch },
				}).ConnectString()
			}
			lines, script := commands(t)
			theirs := run(t, zkCli(t, c.cli.release, start()), script, lines)
			ours := run(t, exec.Command(ensemble.Binary(t), "shell", "--keep-going", "--servers", start()), script, lines)
			compare(t, lines, theirs, ours)
		})
	}
}

// compare checks that the outputs are equal, but for the known differences.
func compare(t *testing.T, lines, theirs, ours []string) {
	known := differences()
	for i, line := range lines {
		reason, differs := known[line]
		switch equal := theirs[i] == ours[i]; {
		case equal && differs:
			t.Errorf("%s: the output is that of zkCli.sh now; remove it from differences (%s)", line, reason)
		case !equal && !differs:
			t.Errorf("%s\n--- zkCli.sh:\n%s--- zkctl shell:\n%s", line, theirs[i], ours[i])
		}
	}
}

// commands returns the commands, and a script with a marker before each one: a znode that does not exist.
func commands(t *testing.T) (lines []string, script string) {
	t.Helper()
	data := testutil.ReadFile(t, filepath.Join("testdata", "commands.txt"))
	var b strings.Builder
	for i, line := range strings.Split(strings.TrimSpace(string(data)), "\n") {
		lines = append(lines, line)
		fmt.Fprintf(&b, "ls /--%d\n%s\n", i, line)
	}
	return lines, b.String()
}

func zkCli(t *testing.T, release, servers string) *exec.Cmd {
	t.Helper()
	var jars []string
	for jar := range strings.SplitSeq(ensemble.ClassPathOf(t, release), ":") {
		if filepath.Base(jar) != "jline.jar" { // without it, zkCli.sh prints no prompts
			jars = append(jars, jar)
		}
	}
	return exec.Command("java", "-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=off",
		"-cp", strings.Join(jars, ":"), "org.apache.zookeeper.ZooKeeperMain", "-server", servers)
}

var (
	marker = regexp.MustCompile(`^Node does not exist: /--(\d+)$`)
	ofOurs = regexp.MustCompile(`^zkctl: line \d+: `)
	// masked are values that differ between two runs.
	masked = regexp.MustCompile(`^([cmp]Zxid|[cm]time|ephemeralOwner) = .*[^0x\n].*$`)
	// usage are the lines with which zkCli.sh answers to an unknown command.
	usage = regexp.MustCompile(`^(ZooKeeper -server .*|\t.*)$`)
)

// run returns the output of each command.
func run(t *testing.T, cmd *exec.Cmd, script string, lines []string) []string {
	t.Helper()
	var out bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(script), &out, &out
	cmd.Env = append(os.Environ(), "TZ=UTC")
	_ = cmd.Run() // both exit with a failure, since some commands fail
	outputs := make([]string, len(lines))
	at := -1
	for line := range strings.Lines(out.String()) {
		line = ofOurs.ReplaceAllString(strings.TrimSuffix(line, "\n"), "")
		if m := marker.FindStringSubmatch(line); m != nil {
			_, err := fmt.Sscan(m[1], &at)
			testutil.Must(t, err)
			continue
		}
		event := line == "WATCHER::" || strings.HasPrefix(line, "WatchedEvent ")
		if at < 0 || line == "" || event || usage.MatchString(line) || strings.HasPrefix(line, "  try: ") {
			continue
		}
		line = strings.Replace(line, " : /", ": /", 1)      // in some messages of zkCli.sh
		if paths, ok := strings.CutPrefix(line, "[/"); ok { // from getEphemerals, which Apache's servers answer in no order
			list := strings.Split(strings.TrimSuffix(paths, "]"), ", /")
			slices.Sort(list)
			line = "[/" + strings.Join(list, ", /") + "]"
		}
		outputs[at] += masked.ReplaceAllString(line, "$1 = ...") + "\n"
	}
	if at < 0 {
		t.Fatalf("%s: no command was run:\n%s", cmd, &out)
	}
	return outputs
}
