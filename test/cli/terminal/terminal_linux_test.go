package terminal

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/rawconn"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/internal/pty"
)

func TestMain(m *testing.M) { os.Exit(ensemble.Main(m)) }

const (
	// hostile goes wherever a server accepts any bytes. It tries to begin a line with FORGED.
	hostile = "planted\x1b[2J\x1b[31m\u009b2J\x9b2J\u202e\a\b\x7f\rFORGED\nFORGED"
	// znode has those of the invisible characters that a path may have.
	znode = "/planted\u202e\u2028\u200b"
)

// numbers encodes integers as ZooKeeper's protocol has them.
func numbers(values ...int) (b []byte) {
	for _, v := range values {
		b = binary.BigEndian.AppendUint32(b, uint32(v))
	}
	return b
}

func text(s string) []byte { return append(numbers(len(s)), s...) }

// plant connects a client that stays until the test ends. It writes its own requests, because libraries check paths.
func plant(t *testing.T, address string) {
	t.Helper()
	conn := rawconn.Session(t, address, 10*time.Minute, ensemble.Patience)
	do := func(xid, op int, parts ...[]byte) {
		t.Helper()
		if answer := rawconn.Ask(t, conn, append(numbers(xid, op), slices.Concat(parts...)...)); !bytes.Equal(answer[12:16], numbers(0)) {
			t.Fatalf("operation %d failed: %x", op, answer)
		}
	}
	const create, setACL, auth, addWatch, all, ephemeralSequential = 1, 7, 100, 106, 31, 3
	acl := slices.Concat(numbers(2, all), text("world"), text("anyone"), numbers(all), text("digest"), text(hostile+":x"))
	do(-4, auth, numbers(0), text("digest"), text(hostile+":password"))
	do(1, create, text(znode), text(hostile), acl, numbers(0))
	do(2, create, text(znode+znode+"-lock-"), text(hostile), acl, numbers(ephemeralSequential))
	do(3, create, text("/data"), text(strings.ReplaceAll(hostile, "\n", "")), acl, numbers(0))
	do(4, setACL, text("/data"), acl, numbers(0))
	do(5, addWatch, text("/"+hostile), numbers(1))
}

var must = testutil.Must

// zkctl returns a command for the server. It replaces the words SERVER, LOGS and ZNODE.
func zkctl(ctx context.Context, t *testing.T, e *ensemble.Ensemble, line string) *exec.Cmd {
	t.Helper()
	args := strings.Fields(line)
	for i, arg := range args {
		args[i] = strings.NewReplacer("LOGS", e.Dir(1)+"/zkdatalog", "ZNODE", znode, "SERVER", "--servers="+e.Addr(1)).Replace(arg)
	}
	cmd := exec.CommandContext(ctx, ensemble.Binary(t), args...)
	cmd.Dir = t.TempDir()
	cmd.Env = []string{"HOME=" + cmd.Dir, "PATH=" + os.Getenv("PATH"), "TERM=xterm", "LANG=C.UTF-8", "NO_COLOR=1"}
	return cmd
}

// onTerminal returns all that a command writes to its terminal.
func onTerminal(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	master, slave, err := pty.Open()
	must(t, err)
	defer func() { _ = master.Close() }()
	cmd.Stdout, cmd.Stderr = slave, slave
	must(t, cmd.Start())
	must(t, slave.Close())
	out, _ := io.ReadAll(master) // the end is an error
	_ = cmd.Wait()               // some commands fail on purpose
	return strings.ReplaceAll(string(out), "\r\n", "\n")
}

var forged = regexp.MustCompile(`(?m)^\s*FORGED`)

func check(t *testing.T, out string) {
	t.Helper()
	switch {
	case !strings.Contains(out, "planted"):
		t.Errorf("the client's text is missing:\n%+q", out)
	case !utf8.ValidString(out), strings.ContainsFunc(out, func(r rune) bool { return r != '\n' && r != '\t' && !unicode.IsPrint(r) }):
		t.Errorf("the client controls the terminal:\n%+q", out)
	case forged.MatchString(out):
		t.Errorf("the client has forged a line:\n%s", out)
	}
}

func TestTextOfClients(t *testing.T) {
	e := ensemble.Start(t, ensemble.Options{Config: map[string]string{"4lw.commands.whitelist": "*", "maxSessionTimeout": "600000"}})
	e.WaitAll()
	plant(t, e.Addr(1))
	ctx, cancel := context.WithTimeout(t.Context(), 3*ensemble.Patience)
	defer cancel()

	for _, line := range []string{
		"4lw SERVER wchp", "4lw SERVER wchc", "4lw SERVER dump", "4lw SERVER mntr", "4lw SERVER busy", "4lw SERVER wchp -o yaml",
		"clients SERVER", "sessions SERVER --path ZNODE", "watches SERVER", "watches SERVER /", "watches SERVER -o yaml",
		"znode ls SERVER -R /", "znode get SERVER /data", "znode get SERVER --raw /data", "znode getAcl SERVER /data",
		"znode create SERVER ZNODE", "znode tree SERVER /", "shell SERVER getAcl /data", "lock ls SERVER ZNODE",
		"txnlog dump --data LOGS", "txnlog dump -o json LOGS", "txnlog stats LOGS",
	} {
		t.Run(line, func(t *testing.T) { check(t, onTerminal(t, zkctl(ctx, t, e, line))) })
	}

	for _, line := range []string{"4lw SERVER wchp", "watches SERVER", "znode getAcl SERVER /data", "znode ls SERVER /"} {
		t.Run(line+" -o json", func(t *testing.T) {
			shown := onTerminal(t, zkctl(ctx, t, e, line+" -o json"))
			if check(t, shown); !json.Valid([]byte(shown)) {
				t.Errorf("this is not JSON:\n%s", shown)
			}
		})
	}

	t.Run("only zkctl colors", func(t *testing.T) {
		inColor := func(line string) string {
			cmd := zkctl(ctx, t, e, line)
			cmd.Env = append(cmd.Env, "NO_COLOR=")
			return onTerminal(t, cmd)
		}
		check(t, inColor("4lw SERVER wchp"))
		check(t, inColor("znode get SERVER --raw /data"))
		if out := inColor("status SERVER"); !strings.Contains(out, "\x1b[0m") || strings.Contains(out, `\x1b`) {
			t.Errorf("the colors are missing in %q", out)
		}
	})

	t.Run("a pipe gets the real bytes", func(t *testing.T) {
		for line, want := range map[string]string{
			"4lw SERVER wchp": "/" + hostile + "\n\t0x", "4lw SERVER wchc": "\t/" + hostile + "\n\n", "znode get SERVER --raw ZNODE": hostile,
		} {
			if out, err := zkctl(ctx, t, e, line).Output(); err != nil || !strings.Contains(string(out), want) {
				t.Errorf("%s prints %q: %v", line, out, err)
			}
		}
	})
}
