package recipes_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/zkctl/zkctl/pkg/server"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/events"
)

// TestMain runs a server for the tests and examples.
func TestMain(m *testing.M) {
	code, err := withServer(m.Run)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func withServer(run func() int) (int, error) {
	dir, err := os.MkdirTemp("", "recipes-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	servers = []string{l.Addr().String()}
	_, port, _ := net.SplitHostPort(servers[0])
	file := filepath.Join(dir, "zoo.cfg")
	// Release waits only two seconds, which a busy disk can exceed.
	text := fmt.Sprintf("tickTime=100\nmaxSessionTimeout=10000\nforceSync=no\ndataDir=%s\nclientPort=%s\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\n", dir, port)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		return 0, err
	}
	cfg, _, err := config.Load(file)
	if err != nil {
		return 0, err
	}
	_ = l.Close()
	ctx, stop := context.WithCancel(context.Background())
	quiet := slog.New(slog.DiscardHandler)
	record := events.Open(dir, quiet)
	defer record.Close()
	ready, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		ended <- server.New(cfg, server.Options{Logger: quiet, Events: record, Ready: func() { close(ready) }}).Run(ctx)
	}()
	select {
	case <-ready:
	case err := <-ended:
		stop()
		return 0, err
	}
	code := run()
	stop()
	return code, <-ended
}
