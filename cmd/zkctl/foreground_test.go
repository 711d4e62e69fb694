package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/freeport"
)

// TestForegroundTakesFileAsArgument starts and stops a server like "zkServer.sh start-foreground
// zoo.cfg", with settings from the environment.
func TestForegroundTakesFileAsArgument(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "zoo.cfg")
	text := fmt.Sprintf("dataDir=%s\nclientPort=%d\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\n", dir, freePort(t))
	testutil.Must(t, os.WriteFile(file, []byte(text), 0o600))
	vars := map[string]string{"SERVER_JVMFLAGS": "-Dzookeeper.maxCnxns=-x- -Xmx1g"}
	r, w := io.Pipe()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	status := make(chan int, 1)
	go func() {
		env := cmdutil.Environment{Stdout: w, Stderr: w, Getenv: func(name string) string { return vars[name] }}
		status <- run(ctx, []string{"zkctl", "server", "start-foreground", file}, env)
		w.Close()
	}()
	var said strings.Builder
	for lines := bufio.NewScanner(r); lines.Scan(); {
		said.WriteString(lines.Text() + "\n")
		if strings.Contains(lines.Text(), "msg=started") {
			cancel()
		}
	}
	if code := <-status; code != cmdutil.ExitOK || !strings.Contains(said.String(), "msg=stopped") {
		t.Errorf("exit status %d:\n%s", code, said.String())
	}
	if want := `SERVER_JVMFLAGS: maxCnxns: "-x-" is not a whole number, so the default is used`; !strings.Contains(said.String(), want) {
		t.Errorf("no word of %s:\n%s", want, said.String())
	}
}

var freePort = freeport.One
