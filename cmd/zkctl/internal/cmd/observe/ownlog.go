package observe

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/server/daemon"
)

// ownLog returns where the server of this machine writes its messages: what the running process says, or else the usual
// file.
func ownLog(v inventory.Server) install.LogSource {
	src := install.LogSource{File: filepath.Join(v.Paths.DataDir, "zkctl.log")}
	if v.Paths.LogDir != "" { // zkctl install started it
		src = install.LogOf(v)
	}
	pid, err := daemon.Running(filepath.Join(v.Paths.DataDir, daemon.PIDFileName))
	if err != nil || pid == 0 {
		return src
	}
	if text, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid)); err == nil {
		src.Unit = unitOf(string(text))
	}
	if text, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)); err == nil {
		if file := logFileOf(strings.Split(string(text), "\x00")); file != "" {
			src.File = file
		}
	}
	return src
}

// logFileOf returns the value of --log-file in a command line.
func logFileOf(argv []string) string {
	for i, a := range argv {
		if file, ok := strings.CutPrefix(a, "--log-file="); ok {
			return file
		}
		if a == "--log-file" && i+1 < len(argv) {
			return argv[i+1]
		}
	}
	return ""
}

var serviceGroup = regexp.MustCompile(`/([^/\n]+\.service)$`)

// unitOf returns the systemd service in the text of /proc/PID/cgroup; "" if the process belongs to none.
func unitOf(cgroup string) string {
	lines := strings.Split(strings.TrimSpace(cgroup), "\n")
	for _, line := range slices.Backward(lines) {
		if m := serviceGroup.FindStringSubmatch(line); m != nil {
			return m[1]
		}
	}
	return ""
}
