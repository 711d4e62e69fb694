package recipes

import (
	"bufio"
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/recipes/process"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/need"
)

func TestMain(m *testing.M) { os.Exit(ensemble.IntegrationMain(m)) }

var roundsFlag = flag.Int("recipes.rounds", 5, "how often each client gets each lock")

// TestOtherClients lets zkctl, Curator and kazoo compete for the same locks while a leader is killed, clients are suspended for
// less than their session timeout, and a leader is cut off.
func TestOtherClients(t *testing.T) {
	rounds := *roundsFlag
	e := ensemble.Start(t, ensemble.Options{Servers: 3, Config: map[string]string{"maxSessionTimeout": "60000"}})
	e.WaitAll()
	dir := t.TempDir()
	programs := map[string]*program{
		"curator": start(t, "java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", curatorPath(t), "testdata/Recipes.java", e.ConnectString(), dir, strconv.Itoa(rounds)),
		"kazoo":   start(t, kazoo(t), "testdata/recipes.py", e.ConnectString(), dir, strconv.Itoa(rounds)),
	}
	for name, p := range programs {
		p.await(t, name)
	}
	var all sync.WaitGroup
	for _, c := range []struct {
		history, mode, line string
		rounds              int
	}{
		{"curator-mutex", "exclusive", "lock", rounds},
		{"curator-rw", "exclusive", "lock", rounds},
		{"curator-rw", "shared", "lock --shared", rounds},
		{"curator-latch", "exclusive", "elect", rounds},
		{"curator-selector", "exclusive", "elect", rounds},
		{"kazoo-mutex", "exclusive", "lock", rounds},
		{"kazoo-rw", "exclusive", "lock", rounds},
		{"kazoo-rw", "shared", "lock --shared", rounds},
		{"kazoo-reader", "exclusive", "lock", 1},
		{"kazoo-election", "exclusive", "elect", rounds},
		{"kazoo-semaphore", "slot", "lock --slots 2", rounds},
	} {
		all.Go(func() {
			who := "zkctl-" + c.mode
			section := fmt.Sprintf("echo begin %s %s >> %s; sleep 0.03; echo end %s >> %[3]s", who, c.mode, filepath.Join(dir, c.history), who)
			args := append(strings.Fields(c.line), "/"+c.history, "--servers", e.ConnectString(), "--timeout", "60s", "--", "sh", "-c", section)
			for range c.rounds {
				if out, err := zkctl(t, args...).CombinedOutput(); err != nil {
					t.Errorf("zkctl %s: %v\n%s", strings.Join(args, " "), err, out)
					return
				}
			}
		})
	}
	for _, p := range programs {
		p.begin(t)
	}
	leader := e.WaitLeader()
	e.Kill(leader)
	e.WaitLeader(leader)
	e.Restart(leader)
	for _, p := range programs {
		_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGSTOP) // it may have ended
		time.Sleep(500 * time.Millisecond)
		_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGCONT)
	}
	e.WaitAll()
	leader = e.WaitLeader()
	e.Isolate(leader)
	e.WaitLeader(leader)
	e.Heal()
	all.Wait()
	for name, p := range programs {
		if err := p.cmd.Wait(); err != nil {
			t.Errorf("%s: %v\n%s", name, err, p.stderr.String())
		}
	}
	for history, sections := range map[string]int{
		"curator-mutex": 2 * rounds, "curator-rw": 4 * rounds, "curator-latch": 2 * rounds, "curator-selector": 2 * rounds,
		"kazoo-mutex": 2 * rounds, "kazoo-rw": 3 * rounds, "kazoo-reader": 3, "kazoo-election": 2 * rounds, "kazoo-semaphore": 3 * rounds,
	} {
		check(t, filepath.Join(dir, history), sections)
	}
}

// check reads a history of sections. Exclusive ones must be alone, and at most two can have a slot.
func check(t *testing.T, path string, sections int) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Error(err)
		return
	}
	inside := make(map[string]string) // modes by name
	for line := range strings.Lines(string(text)) {
		f := strings.Fields(line)
		if f[0] == "end" {
			delete(inside, f[1])
			continue
		}
		sections--
		inside[f[1]] = f[2]
		modes := make(map[string]int)
		for _, mode := range inside {
			modes[mode]++
		}
		if modes["exclusive"] > 0 && len(inside) > 1 || modes["slot"] > 2 {
			t.Errorf("%s: held at the same time: %v\n%s", filepath.Base(path), inside, text)
			return
		}
	}
	if sections != 0 {
		t.Errorf("%s: %d sections are missing\n%s", filepath.Base(path), sections, text)
	}
}

// zkctl returns a command of the program under test. It ends with the test.
func zkctl(t *testing.T, args ...string) *exec.Cmd {
	return endsWithTest(exec.CommandContext(t.Context(), ensemble.Binary(t), args...))
}

// endsWithTest ends a command and its children when its context or the test's process ends.
func endsWithTest(cmd *exec.Cmd) *exec.Cmd {
	cmd.SysProcAttr = process.EndsWithParent()
	cmd.SysProcAttr.Setpgid = true
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// program is a client that waits for the start of the test.
type program struct {
	cmd    *exec.Cmd
	in     *os.File
	out    *bufio.Reader
	stderr bytes.Buffer
}

func start(t *testing.T, name string, args ...string) *program {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 4*ensemble.Patience)
	t.Cleanup(cancel)
	p := &program{cmd: endsWithTest(exec.CommandContext(ctx, name, args...))}
	p.cmd.Stderr = &p.stderr
	out, err := p.cmd.StdoutPipe()
	must(t, err)
	p.out = bufio.NewReader(out)
	stdin, in, err := os.Pipe()
	must(t, err)
	p.in, p.cmd.Stdin = in, stdin
	t.Cleanup(func() { _ = in.Close() })
	must(t, p.cmd.Start())
	_ = stdin.Close()
	return p
}

// await waits until the program is connected.
func (p *program) await(t *testing.T, name string) {
	t.Helper()
	if line, err := p.out.ReadString('\n'); err != nil || line != "ready\n" {
		_ = p.cmd.Wait()
		t.Fatalf("%s: %q, %v\n%s", name, line, err, p.stderr.String())
	}
}

func (p *program) begin(t *testing.T) {
	if _, err := p.in.WriteString("\n"); err != nil {
		t.Error(err)
	}
}

func kazoo(t *testing.T) string {
	return need.Python(t, "kazoo", "python3-kazoo")
}

func curatorPath(t *testing.T) string {
	paths := []string{ensemble.ClassPath(t)}
	for _, name := range []string{"curator-client", "curator-framework", "curator-recipes", "guava"} {
		jar := "/usr/share/java/" + name + ".jar"
		need.File(t, jar, "libcurator-recipes-java")
		paths = append(paths, jar)
	}
	return strings.Join(paths, ":")
}
