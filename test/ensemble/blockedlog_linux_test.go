package ensemble

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestBlockedLog: a server whose log is a full pipe is needed for a quorum. When
// the pipe is read again, it gets the audit records and the last message.
func TestBlockedLog(t *testing.T) {
	binary, pipe, config := Binary(t), filepath.Join(t.TempDir(), "pipe"), patient()
	config["audit.enable"] = "true"
	launch := map[int]Launcher{1: func(config string) *exec.Cmd {
		return exec.Command("sh", "-c", `exec "$@" 2>"$0"`, pipe, binary, "server", "start-foreground", config)
	}}
	e := Start(t, Options{Servers: 2, Idle: true, Direct: true, Config: config, Launch: func(sid int) Launcher { return launch[sid] }})
	e.check(syscall.Mkfifo(pipe, 0o600))
	reader, err := os.OpenFile(pipe, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	e.check(err)
	t.Cleanup(func() { _ = reader.Close() })
	e.RestartAll()

	filler, err := syscall.Open(pipe, syscall.O_WRONLY|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	for err == nil {
		_, err = syscall.Write(filler, []byte("\n"))
	}
	if !errors.Is(err, syscall.EAGAIN) {
		t.Fatal(err)
	}
	e.check(syscall.Close(filler))
	e.Kill(2)
	e.RestartAll()
	createMany(t, e.Addr(1), "audited", 20)

	e.check(reader.SetReadDeadline(time.Now().Add(Patience)))
	read := make(chan string, 1)
	go func() {
		text, _ := io.ReadAll(reader)
		read <- strings.ReplaceAll(string(text), "\n\n", "")
	}()
	e.Stop(1)
	if log := <-read; strings.Count(log, "znode=/audited") != 20 || !strings.Contains(log, "msg=stopped") {
		t.Errorf("the log lacks messages:\n%s", log)
	}
}
