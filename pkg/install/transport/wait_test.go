package transport

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
)

var waitUntil = testutil.Waiter{Limit: 30 * time.Second, Pause: 5 * time.Millisecond}.Until

func waitForPid(t *testing.T, file string) int {
	t.Helper()
	pid := 0
	waitUntil(t, file+" is there", func() bool {
		b, err := os.ReadFile(file)
		if err != nil {
			return false
		}
		pid, err = strconv.Atoi(strings.TrimSpace(string(b)))
		return err == nil
	})
	return pid
}

// running1 reports whether a process exists and is not a zombie.
func running1(pid int) bool {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && !bytes.Contains(b, []byte(") Z "))
}
