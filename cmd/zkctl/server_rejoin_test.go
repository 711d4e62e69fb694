package main

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/testutil"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

// fakeServer answers the words srvr and envi like a server with the given role.
func fakeServer(t *testing.T, role string, conditions ...condition.Condition) (address string) {
	t.Helper()
	var envi fourletter.EnviAnswer
	for _, c := range conditions {
		key, value := c.Pair()
		envi.Pairs = append(envi.Pairs, fourletter.Pair{Key: key, Value: value})
	}
	answer := func(conn net.Conn) {
		defer conn.Close()
		word := make([]byte, 4)
		if _, err := io.ReadFull(conn, word); err != nil {
			return
		}
		switch string(word) {
		case fourletter.Srvr:
			_ = fourletter.SrvrAnswer{Version: "3.9.3-zkctl-1, built on today", Mode: role, Zxid: 0x500000001}.Write(conn)
		case fourletter.Envi:
			_ = envi.Write(conn)
		default:
			_, _ = io.WriteString(conn, fourletter.NotWhitelistedAnswer(string(word)))
		}
	}
	return testutil.Serve(t, func(conn net.Conn) { go answer(conn) })
}

// TestRejoinFromWrongTree checks that rejoin needs --force if the leader reports that its own tree
// is wrong.
func TestRejoinFromWrongTree(t *testing.T) {
	wrong := condition.Condition{Code: condition.TreeDiffers, Gravity: condition.Error, Text: "its tree is wrong", Do: "zkctl status"}
	other := condition.Condition{Code: condition.DigestsUnfit, Gravity: condition.Warning, Text: "odd"}
	for _, c := range []struct {
		name       string
		conditions []condition.Condition
		force      bool
		want       int
	}{
		{"wrong", []condition.Condition{wrong}, false, cmdutil.ExitFailed},
		{"forced", []condition.Condition{wrong}, true, 0},
		{"a warning", []condition.Condition{other}, false, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			conf := filepath.Join(dir, "zoo.cfg")
			text := fmt.Sprintf("dataDir=%s\nclientPort=2181\ninitLimit=5\nsyncLimit=2\nserver.1=a:2888:3888\nserver.2=b:2888:3888\nserver.3=c:2888:3888\n", dir)
			for path, text := range map[string]string{conf: text, filepath.Join(dir, "myid"): "1\n"} {
				testutil.Must(t, os.WriteFile(path, []byte(text), 0o600))
			}
			args := []string{"zkctl", "server", "rejoin", "--config", conf, "--yes", "--servers", fakeServer(t, fourletter.ModeLeader, c.conditions...) + "," + fakeServer(t, fourletter.ModeFollower)}
			if c.force {
				args = append(args, "--force")
			}
			var out, errs bytes.Buffer
			code := run(t.Context(), args, cmdutil.Environment{Stdout: &out, Stderr: &errs, Getenv: func(string) string { return "" }})
			if told := strings.Contains(errs.String(), "has a wrong tree itself: its tree is wrong"); code != c.want || told != (len(c.conditions) > 0 && c.conditions[0] == wrong) {
				t.Errorf("exit status %d\n%s%s", code, &out, &errs)
			}
			if _, err := os.Stat(filepath.Join(dir, "version-2", "zkctl.rejoin")); (err == nil) != (c.want == 0) {
				t.Errorf("set aside: %v", err)
			}
		})
	}
}
