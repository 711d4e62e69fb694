package recipes

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/recipes"
	"github.com/zkctl/zkctl/test/ensemble"
)

// scattering starts processes that leave the group, the session and the parent of the job, and that ignore SIGTERM. Each adds
// its id to the file pids. The job ends when the file stay is deleted.
const scattering = `
work='trap "" TERM; echo $$ >>pids; exec sleep 600'
timeout 600 sh -c "$work" &
setsid sh -c "$work" &
(setsid env -i /bin/sh -c "$work" &)
echo $PPID >guard
echo $$ >>pids
while test -e stay; do sleep 0.05; done`

// job is zkctl with the command scattering.
type job struct {
	*exec.Cmd
	stderr bytes.Buffer
	pids   []int
	guard  int
}

func startJob(t *testing.T, args ...string) *job {
	t.Helper()
	j := &job{Cmd: zkctl(t, append(args, "--", "sh", "-c", scattering)...)}
	j.Dir, j.Stderr, j.WaitDelay = t.TempDir(), &j.stderr, time.Second // a process that is left keeps the pipe
	must(t, errors.Join(os.WriteFile(filepath.Join(j.Dir, "stay"), nil, 0o600), j.Start()))
	ensemble.Eventually(t, "the processes of the job", func() bool { j.pids = numbersIn(filepath.Join(j.Dir, "pids")); return len(j.pids) == 4 })
	j.guard = numbersIn(filepath.Join(j.Dir, "guard"))[0]
	t.Cleanup(func() {
		for _, pid := range j.running() {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	})
	return j
}

func numbersIn(file string) (list []int) {
	text, _ := os.ReadFile(file)
	for word := range strings.FieldsSeq(string(text)) {
		if n, err := strconv.Atoi(word); err == nil {
			list = append(list, n)
		}
	}
	return list
}

// running returns the processes of the job that still run in its directory.
func (j *job) running() (list []int) {
	for _, pid := range j.pids {
		if dir, _ := os.Readlink("/proc/" + strconv.Itoa(pid) + "/cwd"); dir == j.Dir {
			list = append(list, pid)
		}
	}
	return list
}

var must = testutil.Must

// TestDescendantsEndFirst ends a holder in each way. The next holder must find none of its processes.
func TestDescendantsEndFirst(t *testing.T) {
	t.Parallel()
	e := ensemble.Start(t, ensemble.Options{Config: map[string]string{"maxSessionTimeout": "60000"}})
	var all sync.WaitGroup
	for name, end := range map[string]func(*job) error{
		"it ends":            func(j *job) error { return os.Remove(filepath.Join(j.Dir, "stay")) },
		"zkctl is ended":     func(j *job) error { return j.Process.Signal(syscall.SIGTERM) },
		"its parent is told": func(j *job) error { return syscall.Kill(j.guard, syscall.SIGTERM) },
		"zkctl is killed":    func(j *job) error { return syscall.Kill(-j.Process.Pid, syscall.SIGKILL) },
		"zkctl is suspended": func(j *job) error { return j.Process.Signal(syscall.SIGSTOP) },
		"guard is suspended": func(j *job) error {
			return errors.Join(syscall.Kill(j.guard, syscall.SIGSTOP), os.Remove(filepath.Join(j.Dir, "stay")))
		},
		"guard is killed": func(j *job) error { return syscall.Kill(j.guard, syscall.SIGKILL) },
	} {
		for _, command := range []string{"lock", "elect", "register"} {
			if command == "register" && strings.HasSuffix(name, "is suspended") { // its command has no deadline
				continue
			}
			test := func(t *testing.T) {
				path, c := "/"+command+"/"+name, open(t, e)
				j := startJob(t, command, path, "--servers", e.ConnectString(), "--timeout", "60s", "--session-timeout", "10s")
				listed := func() bool { names, _, _ := c.Children(t.Context(), path); return len(names) > 0 }
				ensemble.Eventually(t, "the znode", listed)
				must(t, end(j))
				ensemble.Eventually(t, "the end of the znode", func() bool { return !listed() })
				if left := j.running(); len(left) > 0 {
					t.Errorf("the znode is gone, but these processes run: %v of %v", left, j.pids)
				}
				_ = j.Process.Kill() // it may be suspended
				_ = j.Wait()
			}
			all.Go(func() { t.Run(command+"/"+name, test) }) // they mostly wait
		}
	}
	all.Wait()
}

// TestDeletedZnode deletes each znode of a holder. Its session timeout is so long that only a watch can tell it in time.
func TestDeletedZnode(t *testing.T) {
	t.Parallel()
	e := ensemble.Start(t, ensemble.Options{Config: map[string]string{"maxSessionTimeout": "3600000"}})
	c := open(t, e)
	for i, kind := range []string{"", "", "", "--shared", "--slots=2"} {
		path := "/" + strconv.Itoa(i)
		j := startJob(t, strings.Fields("lock "+path+" --session-timeout 1h --servers "+e.ConnectString()+" "+kind)...)
		names, _, err := c.Children(t.Context(), path)
		must(t, err)
		node := path + "/" + names[i%len(names)]
		_, err = c.Set(t.Context(), node, nil, client.AnyVersion) // this uses up the first watch
		must(t, errors.Join(err, c.Delete(t.Context(), node, client.AnyVersion)))
		ensemble.Eventually(t, "the end of the job", func() bool { return len(j.running()) == 0 })
		if _ = j.Wait(); j.ProcessState.ExitCode() != exitLost || !strings.Contains(j.stderr.String(), recipes.ErrDeleted.Error()) {
			t.Errorf("%s was deleted: %v\n%s", node, j.ProcessState, &j.stderr)
		}
	}
}

// TestCheckLeavesNothing lets the check of register start processes and hang. The entry must go, and so must they.
func TestCheckLeavesNothing(t *testing.T) {
	t.Parallel()
	e := ensemble.Start(t, ensemble.Options{})
	c := open(t, e)
	j := &job{Cmd: zkctl(t, "register", "/web", "--servers", e.ConnectString(), "--every", "2s", "--check", "test -e stay || exit 0; "+scattering)}
	j.Dir = t.TempDir()
	must(t, j.Start())
	listed := func() bool { names, _, _ := c.Children(t.Context(), "/web"); return len(names) > 0 }
	ensemble.Eventually(t, "the entry", listed)
	must(t, os.WriteFile(filepath.Join(j.Dir, "stay"), nil, 0o600))
	ensemble.Eventually(t, "the processes of the check", func() bool { j.pids = numbersIn(filepath.Join(j.Dir, "pids")); return len(j.pids) >= 4 })
	ensemble.Eventually(t, "the end of the entry and the check", func() bool { return !listed() && len(j.running()) == 0 })
	must(t, os.Remove(filepath.Join(j.Dir, "stay")))
	ensemble.Eventually(t, "the entry again", listed)
	must(t, j.Process.Signal(syscall.SIGTERM))
	_ = j.Wait() // it dies of the signal
}
