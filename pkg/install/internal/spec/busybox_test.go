package spec

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

// The timeout of busybox has another exit status. A bash that hangs stands for a firewall that drops packets.
func TestSilentPortWithBusybox(t *testing.T) {
	testutil.WriteFile(t, filepath.Join(need.Busybox(t), "bash"), "#!/bin/sh\nexec sleep 60\n", 0o755)
	out, err := exec.CommandContext(t.Context(), "sh", "-c", Script, "sh", "127.0.0.1", "1").Output()
	testutil.Must(t, err)
	testutil.Contains(t, string(out), "no answer within 3s")
}
