package process

import (
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
)

func TestStateOf(t *testing.T) {
	if state, parent := stateOf(os.Getpid()); state == "" || parent != os.Getppid() {
		t.Errorf("this process: %q, parent %d", state, parent)
	}
	child := exec.Command("true")
	testutil.Must(t, child.Start())
	testutil.Waiter{Limit: 30 * time.Second, Pause: time.Millisecond}.Until(t, "the child that has ended is a zombie", func() bool {
		state, parent := stateOf(child.Process.Pid)
		return state == "Z" && parent == os.Getpid()
	})
	_ = child.Wait()
	if state, _ := stateOf(child.Process.Pid); state != "" {
		t.Errorf("state %q after the end", state)
	}
}

func TestUptime(t *testing.T) {
	before := Uptime()
	time.Sleep(10 * time.Millisecond)
	if d := Uptime() - before; before <= 0 || d < 10*time.Millisecond {
		t.Errorf("%v later than %v", d, before)
	}
}
