// Package portuse finds the process that uses a TCP port, for error messages.
package portuse

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/zkctl/zkctl/internal/listening"
)

// Explain adds to err, an error of listening on address ("host:port"), the process that uses the
// port. It returns all other errors and nil unchanged.
func Explain(err error, address string) error {
	if !errors.Is(err, syscall.EADDRINUSE) {
		return err
	}
	if holder := Holder(address); holder != "" {
		return fmt.Errorf("%w: the port is held by %s", err, holder)
	}
	return fmt.Errorf("%w: by a process of another user, or one that has ended", err)
}

// Holder returns the process that listens on the port of an address, such as "java (pid 4711)", or
// "" if /proc does not show it.
func Holder(address string) string {
	_, portText, err := net.SplitHostPort(address)
	if err != nil {
		return ""
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return ""
	}
	for _, inode := range listening.Inodes(int(port)) {
		if holder := socketHolder(inode); holder != "" {
			return holder
		}
	}
	return ""
}

// socketHolder returns the process that has the socket with that inode open.
func socketHolder(inode string) string {
	files, err := filepath.Glob("/proc/[0-9]*/fd/*")
	if err != nil {
		return ""
	}
	for _, file := range files {
		if target, err := os.Readlink(file); err == nil && target == "socket:["+inode+"]" {
			return processName(filepath.Dir(filepath.Dir(file)))
		}
	}
	return ""
}

// processName returns the pid and command line of the process in a directory of proc(5).
func processName(dir string) string {
	const longest = 200
	line, _ := os.ReadFile(filepath.Join(dir, "cmdline")) // without it, only the pid is shown
	words := strings.TrimSpace(strings.ReplaceAll(string(line), "\x00", " "))
	if len(words) > longest {
		words = words[:longest] + "..."
	}
	if words == "" {
		return "process " + filepath.Base(dir)
	}
	return fmt.Sprintf("process %s (%s)", filepath.Base(dir), words)
}
