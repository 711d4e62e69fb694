package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/testutil"
)

// zkctl logs merges the logs of zkctl's and of Apache's servers, with rotated files.
func TestLogs(t *testing.T) {
	r := noTerminal{t, t.TempDir()}
	inv := writeLocal(t, r.home, "local.yaml", "")
	out, _ := r.zkctl(cmdutil.ExitOK, "logs", "-i", inv)
	if out != "" {
		t.Errorf("without logs: %s", out)
	}
	var packed bytes.Buffer
	gz := gzip.NewWriter(&packed)
	_, err := gz.Write([]byte("time=2026-01-02T09:00:00.000Z level=INFO msg=oldest\n"))
	testutil.Must(t, errors.Join(err, gz.Close()))
	now := time.Now().UTC().Format("2006-01-02T15:04:05.000Z")
	for file, text := range map[string]string{
		"zk1/log/zookeeper-2026-01-02T09-30-00.000.log.gz": packed.String(),
		"zk1/log/zookeeper.log":                            "time=2026-01-02T10:00:00.100Z level=INFO msg=one\ntime=2026-01-02T10:00:00.300Z level=ERROR msg=three\n",
		"zk1/log/zookeeper_audit.log":                      "time=2026-01-02T10:00:00.100Z msg=audit\n",
		"zk2/log/zookeeper.log":                            "time=2026-01-02T10:00:00.200Z level=INFO msg=\"two \x1b[2J\"\ntime=" + now + " level=INFO msg=now\n",
		"zk3/log/zookeeper-root-server-zk3.out":            "2026-01-02 10:00:00,250 [myid:3] - WARN  [main:X] - java\njava.io.IOException: it\n\tat X.run\n",
	} {
		path := filepath.Join(r.home, "zkctl", file)
		testutil.Must(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)))
	}
	t.Setenv("TZ", "UTC")
	const one, two, java, three = "zk1  time=2026-01-02T10:00:00.100Z level=INFO msg=one\n", "zk2  time=2026-01-02T10:00:00.200Z level=INFO msg=\"two \\x1b[2J\"\n",
		"zk3  2026-01-02 10:00:00,250 [myid:3] - WARN  [main:X] - java\nzk3  java.io.IOException: it\nzk3  \tat X.run\n", "zk1  time=2026-01-02T10:00:00.300Z level=ERROR msg=three\n"
	last := "zk2  time=" + now + " level=INFO msg=now\n"
	for _, tc := range []struct{ flags, want string }{
		{"", "zk1  time=2026-01-02T09:00:00.000Z level=INFO msg=oldest\n" + one + two + java + three + last},
		{"-n 2", three + last},
		{"--grep IOExc", java},
		{"--since 2026-01-02T10:00:00.25Z --until 2026-01-02T12:00:00Z", java + three},
		{"--since 10m", last},
		{"--only zk1 -n 1", three},
	} {
		if out, _ := r.zkctl(cmdutil.ExitOK, strings.Fields("logs -i "+inv+" "+tc.flags)...); out != tc.want {
			t.Errorf("logs %s prints\n%swant\n%s", tc.flags, out, tc.want)
		}
	}
	for flags, want := range map[string]string{
		"--grep (": "--grep: error parsing regexp", "--since soon": `--since "soon": neither`, "--since 1h --until 2h": "is before", "-f --until 1h": "exclude each other", "--only zk9": "has zk1, zk2, zk3",
	} {
		_, errOut := r.zkctl(cmdutil.ExitUsage, strings.Fields("logs -i "+inv+" "+flags)...)
		if !strings.Contains(errOut, want) {
			t.Errorf("logs %s says %q, not %q", flags, errOut, want)
		}
	}
}
