package hostfact

import (
	"os"
	"os/exec"
	"runtime"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// showsLoaded is a systemctl that has loaded a unit and one drop-in at the time in the file "since".
const showsLoaded = `#!/bin/sh
case "$*" in
*NeedDaemonReload*) echo "NeedDaemonReload=$(cat others)" ;;
*UnitsLoad*) cat since ;;
*UnitPath) echo "$PWD/etc $PWD/lib" ;;
*DropInPaths*) printf '%s\n' "$PWD/lib/zkctl-a.service" "$PWD/etc/zkctl-a.service.d/old.conf" ;;
esac`

func TestReloadIsForOthers(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("it needs the programs of a host")
	}
	const before = `mkdir -p etc/zkctl-a.service.d lib/zkctl-a.service.d etc/service.d etc/zkctl-.service.d ready
for f in lib/zkctl-a.service etc/zkctl-a.service.d/old.conf lib/zkctl-a.service.d/old.conf ready/new.conf; do echo x >$f; done
echo yes >others; date -u '+%a %F %T.%N UTC' >since
until [ -n "$(touch now; find now -newerct "$(cat since)")" ]; do :; done
`
	for change, want := range map[string]bool{
		":": true, "echo x >etc/cron.service": true, "echo x >etc/zkctl-a.service.d/.old.conf.swp": true,
		"echo no >others": false, ": >since": false, "echo y >lib/zkctl-a.service": false, "echo y >etc/zkctl-a.service": false,
		"ln -s /dev/null etc/zkctl-a.service": false, "echo y >etc/zkctl-a.service.d/old.conf": false, "rm etc/zkctl-a.service.d/old.conf": false,
		"echo y >etc/service.d/new.conf": false, "echo y >etc/zkctl-.service.d/new.conf": false, "mv ready lib/service.d": false,
	} {
		dir := t.TempDir()
		testutil.WriteFile(t, dir+"/systemctl", showsLoaded, 0o755)
		output := func(argv ...string) string {
			cmd := exec.CommandContext(t.Context(), "env", argv...)
			cmd.Dir, cmd.Env = dir, []string{"PATH=" + dir + ":" + os.Getenv("PATH")}
			out, _ := cmd.Output() // the script fails for a changed unit
			return string(out)
		}
		output("sh", "-c", before+change)
		if got := ReloadIsForOthers(output, "zkctl-a.service"); got != want {
			t.Errorf("after %q: %v, want %v", change, got, want)
		}
	}
}
