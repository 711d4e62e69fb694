package recipes

import (
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/test/ensemble"
)

// TestSignalForBoth ends zkctl and its command with a signal for each, as systemd does when it stops a unit. zkctl must die of
// the signal, also if the command ends first, because systemd takes an exit status for a failure.
func TestSignalForBoth(t *testing.T) {
	e := ensemble.Start(t, ensemble.Options{})
	for range 5 {
		// The subshell ignores SIGTERM, or zkctl would end a slow one before it has sent its signal.
		cmd := zkctl(t, "lock", "/jobs/both", "--servers", e.ConnectString(), "--", "sh", "-c",
			"read -r _ _ _ zkctl _ </proc/$PPID/stat; trap '' TERM; (kill -TERM $zkctl) & trap - TERM; kill -TERM $$") // the parent is the guard
		_ = cmd.Run() // it cannot succeed
		if status := cmd.ProcessState.Sys().(syscall.WaitStatus); !status.Signaled() || status.Signal() != syscall.SIGTERM {
			t.Errorf("ended with %v", cmd.ProcessState)
		}
	}
}
