package cmdutil

import (
	"fmt"
	"runtime"

	"github.com/zkctl/zkctl/pkg/install/problem"
)

// NeedsLinux returns an error on other systems than Linux. what names a command or a flag, and do is the remedy.
func NeedsLinux(what, do string) error {
	if runtime.GOOS == "linux" {
		return nil
	}
	return &problem.Problem{Err: fmt.Errorf("%s needs Linux, and this machine has %s", what, runtime.GOOS), Do: do}
}
