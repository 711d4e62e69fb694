package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/backup"
)

const sampleSnapshot = "../../pkg/server/storage/testdata/apache-3.9/version-2/snapshot.a"

func TestBackupFiles(t *testing.T) {
	r, dir := noTerminal{t, t.TempDir()}, t.TempDir()
	out, _ := r.zkctl(cmdutil.ExitOK, "backup", "list", dir)
	match(t, "list of nothing", out, `^no backup in `)
	when := time.Date(2026, 12, 22, 12, 0, 0, 0, time.UTC)
	file, _, err := backup.Write(t.Context(), dir, sampleSnapshot, backup.Manifest{Ensemble: "shop", Time: when, Server: "zk2"})
	testutil.Must(t, err)
	bad := testutil.WriteFile(t, filepath.Join(dir, "shop-20261221T120000Z-a.tar.gz"), "x", 0o600)
	out, _ = r.zkctl(cmdutil.ExitOK, "backup", "list", dir)
	match(t, "list", out, `^damaged .* shop-20261221T120000Z-a.tar.gz$`, `^2026-12-22 .* shop +0xa +11 .*B  shop-20261222T120000Z-a.tar.gz$`)
	out, errOut := r.zkctl(cmdutil.ExitFailed, "backup", "verify", file, bad)
	match(t, "verify", out, `^.*-20261222T120000Z-a.tar.gz: valid; 11 znodes at 0xa, `)
	match(t, "verify", errOut, `^zkctl: read the backup: .*-20261221T120000Z-a.tar.gz: it is not a complete backup: its end is missing$`, `^  try: use another backup`)
	out, errOut = r.zkctl(cmdutil.ExitOK, "backup", "verify", "-q", file)
	if out+errOut != "" {
		t.Errorf("not quiet: %s%s", out, errOut)
	}

	missing := filepath.Join(dir, "none")
	for _, tc := range []struct {
		status int
		want   string
		args   []string
	}{
		{cmdutil.ExitUsage, "name the directory for the backup with --to", []string{"backup", "-i", "hosts.yaml"}},
		{cmdutil.ExitUsage, `"/backup" is neither verify nor list; the directory for a backup is named with --to`, []string{"backup", "/backup"}},
		{cmdutil.ExitUsage, "backup verify takes no flag --to", []string{"backup", "--to", dir, "verify", file}},
		{cmdutil.ExitUsage, "backup verify: name backup files", []string{"backup", "verify"}},
		{cmdutil.ExitUsage, "--keep 0: at least 1", []string{"backup", "--to", dir, "--keep", "0"}},
		{cmdutil.ExitFailed, "create the directory, or check whether its disk is mounted", []string{"backup", "-i", "hosts.yaml", "--to", missing}},
		{cmdutil.ExitUsage, "which hosts?", []string{"restore", file}},
		{cmdutil.ExitUsage, "name one backup", []string{"restore", "-i", "hosts.yaml"}},
		{cmdutil.ExitFailed, "nothing was changed: .*it is not a complete backup", []string{"restore", "-i", "hosts.yaml", bad}},
		{cmdutil.ExitFailed, "nothing was changed: .*no such file", []string{"restore", "-i", "hosts.yaml", missing}},
	} {
		_, errOut := r.zkctl(tc.status, tc.args...)
		match(t, "zkctl", errOut, tc.want)
	}
}

// zkctl server restore replaces the data of a stopped server, and zkctl server replaced undoes that.
func TestServerRestore(t *testing.T) {
	r, dir := noTerminal{t, t.TempDir()}, t.TempDir()
	cfg := testutil.WriteFile(t, filepath.Join(dir, "zoo.cfg"), "dataDir="+dir+"/data\nclientPort=2181\n", 0o600)
	testutil.Must(t, os.CopyFS(filepath.Join(dir, "data"), os.DirFS("../../pkg/server/storage/testdata/apache-3.8")))
	_, errOut := r.zkctl(cmdutil.ExitUsage, "server", "restore", "--config", cfg, sampleSnapshot)
	match(t, "without --yes", errOut, "confirm with --yes")
	changes := filepath.Join(dir, "changes.log")
	testutil.Must(t, os.WriteFile(filepath.Join(dir, "zkctl.json"), []byte(`{"server":"zk1","changes":"`+changes+`"}`), 0o600))
	out, _ := r.zkctl(cmdutil.ExitOK, "server", "restore", "--config", cfg, "--yes", sampleSnapshot)
	text, _ := os.ReadFile(changes)
	match(t, "changes.log", string(text), `"result":"done","change":"server restore"}$`)
	match(t, "restore", out, `^Restored the backup: the history ends with 0x[0-9a-f]+.$`, `zkctl server replaced restore replaced-`, `^Now: zkctl server start`)
	out, _ = r.zkctl(cmdutil.ExitOK, "server", "replaced", "--config", cfg)
	match(t, "replaced", out, ` a backup of snapshot.a of .* was restored$`)
	left, err := filepath.Glob(filepath.Join(dir, "data", ".zkctl*"))
	if err != nil || len(left) > 0 {
		t.Errorf("left: %v, %v", left, err)
	}
}
