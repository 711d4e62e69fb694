package recipes

import (
	"os/exec"
	"testing"

	"github.com/zkctl/zkctl/test/ensemble"
)

// TestApacheServers holds each kind of lock until the session was confirmed several times.
func TestApacheServers(t *testing.T) {
	t.Parallel()
	for name, launcher := range map[string]func(*testing.T) ensemble.Launcher{
		"3.4": func(t *testing.T) ensemble.Launcher { return ensemble.JavaOf(t, ensemble.Line34) },
		"3.8": func(t *testing.T) ensemble.Launcher { return ensemble.Java(t) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			launch := launcher(t)
			e := ensemble.Start(t, ensemble.Options{Config: map[string]string{"maxSessionTimeout": "60000"}, Launch: func(int) ensemble.Launcher { return launch }})
			script := `
				set -e
				for kind in "lock" "lock --shared" "lock --slots 1" "elect"; do
					$0 $kind /${kind##* } $1 --session-timeout 15s -- sh -c 'sleep 6; echo "$ZKCTL_LOCK_TOKEN"' &
				done
				for job in $(jobs -p); do wait $job; done
				$0 register /services/web --name a $1 -- $0 members /services/web --wait-for 1 $1`
			cmd := endsWithTest(exec.CommandContext(t.Context(), "bash", "-c", script, ensemble.Binary(t), "--servers="+e.ConnectString()))
			if out, err := cmd.CombinedOutput(); err != nil || len(out) == 0 {
				t.Errorf("%v\n%s", err, out)
			} else {
				t.Logf("%s", out)
			}
		})
	}
}
