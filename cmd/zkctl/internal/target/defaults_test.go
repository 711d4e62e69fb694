package target

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/pkg/install/problem"
)

// Who may not read the zoo.cfg of this host is told to use sudo, and not to correct the file.
func TestUnreadConfig(t *testing.T) {
	denied := UnreadConfig(fmt.Errorf("read configuration: %w", &fs.PathError{Op: "open", Path: "/etc/zkctl/zoo.cfg", Err: syscall.EACCES}), "fix the file")
	if do := problem.Remedy(denied); !strings.Contains(do, "sudo") {
		t.Error(do)
	}
	if do := problem.Remedy(UnreadConfig(errors.New("line 3 is wrong"), "fix the file")); do != "fix the file" {
		t.Error(do)
	}
}
