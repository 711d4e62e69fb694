package main

import (
	"bytes"
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/sample"
)

// A weakLink leads to an SSH server, and fails after a number of the server's packets.
type weakLink struct {
	left      atomic.Int64
	interrupt atomic.Pointer[context.CancelFunc] // if it is set, the link calls it instead
}

func (l *weakLink) relay(client net.Conn, to string) {
	server, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	defer func() { _, _ = server.Close(), client.Close() }()
	go func() { _, _ = io.Copy(server, client); _ = server.Close() }()
	for b := make([]byte, 64<<10); ; {
		n, err := server.Read(b)
		if err != nil {
			return
		}
		if l.left.Add(-1) < 0 {
			cancel := l.interrupt.Load()
			if cancel == nil {
				return
			}
			(*cancel)()
		}
		_, _ = client.Write(b[:n])
	}
}

var (
	scriptFragment = regexp.MustCompile(`sh -c|\$[0-9@{(]|; (do|then)\b|/dev/null|run /bin/sh`)
	hostTwice      = regexp.MustCompile(` on zk1: .*zk1: |127\.0\.0\.1: .* on 127\.0\.0\.1: |host of zk1 .* on zk1: `)
	recorded       = regexp.MustCompile(`(?m)^.*\d UTC .*`) // by earlier runs
)

// The link is lost, or the user interrupts the command, at many points of each command.
func TestErrorsNameTheStep(t *testing.T) {
	sample.Omit(t)
	testutil.Repeating(t)
	r := noTerminal{t, t.TempDir()}
	exe, inv, bundle := realZkctl(t), filepath.Join(r.home, "hosts.yaml"), filepath.Join(r.home, "bundle.tar.gz")
	h, err := newSSHHost(t.TempDir())
	testutil.Must(t, err)
	testutil.Must(t, h.start(t, filepath.Join(r.home, ".ssh")))
	link, sshd := new(weakLink), strconv.Itoa(h.port)
	_, port, _ := net.SplitHostPort(testutil.Serve(t, func(c net.Conn) { link.relay(c, "127.0.0.1:"+sshd) }))
	testutil.EditFile(t, filepath.Join(r.home, ".ssh", "known_hosts"), func(text string) string { return strings.Replace(text, sshd, port, 1) })
	h.port, _ = strconv.Atoi(port)
	testutil.Must(t, os.WriteFile(inv, h.inventory(t), 0o600))
	t.Cleanup(func() {
		link.left.Store(1 << 40)
		r.zkctl(cmdutil.ExitOK, "uninstall", "-i", inv, "--yes", "--delete-data", "--break-lock")
	})

	// try reports whether the command has got as far as the failure.
	try := func(args []string, packets int64, interrupt bool) bool {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		link.left.Store(packets)
		if link.interrupt.Store(nil); interrupt {
			link.interrupt.Store(&cancel)
		}
		var out, errOut bytes.Buffer
		env := cmdutil.Environment{Stdout: &out, Stderr: &errOut, Build: cmdutil.Build{Version: "test"},
			Getenv: func(key string) string { return map[string]string{"HOME": r.home}[key] }}
		status := run(ctx, append(append([]string{"zkctl"}, args...), "-i", inv), env)
		_ = os.Remove(bundle) // only one command writes it
		said := strings.ReplaceAll(out.String()+errOut.String(), "\n      ", " ")
		lost, most := len(regexp.MustCompile(`connection\s+lost`).FindAllString(said, -1)), 1
		if args[0] == "doctor" || args[0] == "support-bundle" { // they go on, and say for each server what they lack
			most = 3
		}
		switch {
		case scriptFragment.MatchString(strings.ReplaceAll(said, "; do not ", " ")): // an advice, and no loop
			t.Errorf("%s shows a script after %d packets:\n%s", args[0], packets, said)
		case hostTwice.MatchString(recorded.ReplaceAllString(said, "")), lost > most:
			t.Errorf("%s repeats itself after %d packets:\n%s", args[0], packets, said)
		case strings.Contains(said, " 0 inodes") || strings.Contains(said, "does not run: it prints"):
			t.Errorf("%s takes an unread fact for an empty one after %d packets:\n%s", args[0], packets, said)
		case lost == 1 && status == cmdutil.ExitFailed && !strings.Contains(said, "try: "):
			t.Errorf("%s does not say what to do after %d packets:\n%s", args[0], packets, said)
		}
		return link.left.Load() < 0
	}
	for _, args := range [][]string{
		{"plan", "--binary", exe}, {"install", "--binary", exe, "--yes", "--break-lock"}, {"plan", "--binary", exe},
		{"doctor"}, {"logs"}, {"events"}, {"history"}, {"purge"}, {"support-bundle", "--file", bundle},
	} {
		for packets := int64(6); try(args, packets, false); packets += 1 + packets/3 {
			if packets%3 == 0 {
				try(args, packets, true)
			}
		}
	}
	var logs strings.Builder
	for _, file := range testutil.Glob(t, filepath.Join(r.home, ".zkctl", "log", "*-plan.log"), 1) {
		logs.Write(testutil.ReadFile(t, file))
	}
	match(t, "the logs of plan", logs.String(), `step="gather facts" err=.*connection lost.* command="/bin/sh -c .*uname`)
}
