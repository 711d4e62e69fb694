package ensemble

import (
	"os"
	"os/exec"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/wire/preference"
	"github.com/zkctl/zkctl/test/sample"
)

// TestOthersIgnorePriorities: server 1 is the favorite. The others have the lowest priority, and do not know the key.
func TestOthersIgnorePriorities(t *testing.T) {
	sample.Long(t) // it builds an earlier release
	earlier := Released(t, "0a0c0bc3")
	launchers := []Launcher{Zkctl(t), Java(t), func(config string) *exec.Cmd {
		return exec.Command(earlier, "server", "start-foreground", "--config", config)
	}}
	e := Start(t, Options{Servers: 3, Idle: true, Patience: Patience, Config: Steady(map[string]string{preference.Setting: "0"}), Launch: func(sid int) Launcher { return launchers[sid-1] }})
	config := e.servers[0].config()
	testutil.Must(t, os.WriteFile(config, append(testutil.ReadFile(t, config), "leaderPriority=10\n"...), 0o600))
	e.RestartAll()
	e.WaitAll()
	if got := e.Leader(); got == 1 {
		t.Fatal("the priority has decided the election")
	}
	e.MoveLeader(3)
	e.MoveLeader(1)
	Eventually(t, "the leader to report the priorities", func() bool {
		told := e.Status(1).Preference
		return told != nil && told.Reason == preference.Best
	})
}
