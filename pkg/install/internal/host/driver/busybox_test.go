package driver

import (
	"os/exec"
	"strconv"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

func TestBusyboxFindsServerWithoutPIDFile(t *testing.T) {
	need.Busybox(t)
	config := t.TempDir() + "/[a]*/zoo.cfg"
	server := exec.CommandContext(t.Context(), "sh", "-c", "read -r line", config)
	input, err := server.StdinPipe()
	testutil.Must(t, err)
	testutil.Must(t, server.Start())
	defer func() { _, _ = input.Close(), server.Wait() }()
	out, err := exec.CommandContext(t.Context(), "sh", "-c", StateScript, "sh", "/nonexistent", config).Output()
	testutil.Must(t, err)
	testutil.Contains(t, string(out), "process "+strconv.Itoa(server.Process.Pid)+"\n")
}
