package procgroup

import (
	"os"

	"golang.org/x/sys/unix"
)

// adoptOrphans makes this process the parent of its descendants whose own parent ends.
func adoptOrphans() error { return unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }

// ownProgram returns a name of the running program. It is right after an upgrade has replaced the file.
func ownProgram() (string, error) {
	_, err := os.Stat("/proc/self/exe")
	return "/proc/self/exe", err
}
