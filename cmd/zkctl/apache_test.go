package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/freeport"
)

// adopted returns a directory with the inventory of three stopped servers of Apache ZooKeeper on this machine.
func adopted(t *testing.T) (dir string) {
	dir = t.TempDir()
	text := fmt.Sprintf(`name: old
connection: local
engine: apache
apache: {version: 3.8.0, config: "%[1]s/{name}.cfg", dataDir: "%[1]s/{name}", user: nobody, log: "%[1]s/{name}.log"}
paths: {baseDir: "%[1]s/new/{name}"}
purge: {enabled: false}
hosts:
`, dir)
	for i := 1; i <= 3; i++ {
		text += fmt.Sprintf("  - {name: zk%d, id: %[1]d, address: 127.0.0.1, ports: {client: %d, quorum: %d, election: %d}}\n", i, freeport.One(t), freeport.One(t), freeport.One(t))
		writeBelow(t, dir, fmt.Sprintf("zk%d.log", i), "[2026-01-02 03:04:05,678] INFO old (a.B)\n[2026-01-02 05:04:05,678] WARN new (a.B)\n\tat a.B\n")
		writeBelow(t, dir, fmt.Sprintf("zk%d/version-2/snapshot.100000005", i), "")
	}
	writeBelow(t, dir, "hosts.yaml", text)
	return dir
}

func writeBelow(t *testing.T, dir, name, text string) {
	t.Helper()
	testutil.WriteFile(t, filepath.Join(dir, name), text, 0o644)
}

// runAdopted runs a command with the inventory in dir, and returns its status and all its output.
func runAdopted(t *testing.T, dir, command string) (int, string) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var out, errOut strings.Builder
	env := map[string]string{"HOME": t.TempDir(), cmdutil.InventoryEnv: filepath.Join(dir, "hosts.yaml")}
	code := run(ctx, strings.Fields("zkctl "+strings.ReplaceAll(command, "DIR", dir)), cmdutil.Environment{Stdout: &out, Stderr: &errOut, Getenv: func(key string) string { return env[key] }})
	return code, out.String() + errOut.String()
}

// Every command that takes an inventory either works with Apache's servers, or refuses before it changes anything.
func TestCommandsWithApache(t *testing.T) {
	// These only connect to the servers, or only read the inventory.
	clients := []string{"inventory", "status", "top", "clients", "sessions", "watches", "ping", "4lw", "znode", "shell", "lock", "elect", "register", "members", "config", "bench"}
	// Package test/hosts/migration runs these.
	operate := []string{"migrate", "plan", "install", "uninstall", "start", "stop", "restart", "doctor", "support-bundle", "history", "logs", "purge", "backup"}
	const needs = "needs zkctl's own servers"
	refused := map[string]string{
		"upgrade -y": needs, "rollback -y": needs, "remove zk3 -y": needs, "replace zk3 -y": needs, "rename zk3 zk4 -y": needs, "reconfig -y": needs,
		"tls enable -y": needs, "tls disable -y": needs, "tls rotate -y": needs, "tls status": needs, "leader move -y": needs, "web": needs,
		"restore ../../pkg/purge/testdata/java/data/snapshot.16 -y": needs, "recover -y": needs, "events": "records none",
		"restart --rescue -y": needs, "install --take-over -y": needs, "uninstall --delete-data -y": "does not delete the data",
	}
	var visit func(path string, commands []*cli.Command)
	visit = func(path string, commands []*cli.Command) {
		for _, c := range commands {
			name := strings.TrimSpace(path + " " + c.Name)
			visit(name, c.Subcommands)
			known := slices.Contains(append(clients, operate...), strings.Fields(name)[0])
			for command := range refused {
				known = known || strings.HasPrefix(command+" ", name+" ")
			}
			if !known && slices.ContainsFunc(c.Flags, func(f cli.Flag) bool { return f.Names()[0] == "inventory" }) {
				t.Errorf("zkctl %s takes an inventory: add it to this test", name)
			}
		}
	}
	visit("", commands(cmdutil.Environment{Getenv: func(string) string { return "" }}))
	dir := adopted(t)
	before := testutil.Listing(t, dir)
	for command, want := range refused {
		if code, out := runAdopted(t, dir, command); code != cmdutil.ExitFailed || !strings.Contains(out, want) || !strings.Contains(out, "try: ") {
			t.Errorf("zkctl %s: status %d, want 1 with %q and advice:\n%s", command, code, want, out)
		}
		if after := testutil.Listing(t, dir); !slices.Equal(before, after) {
			t.Fatalf("zkctl %s has changed files: %v", command, after)
		}
	}
}

func TestOutdatedEngine(t *testing.T) {
	for engine, outdate := range map[string]func(dir string){
		"apache": func(dir string) { writeBelow(t, dir, "new/zk2/conf/zoo.cfg", "clientPort=1\n") },
		"zkctl": func(dir string) {
			text, _ := os.ReadFile(filepath.Join(dir, "hosts.yaml"))
			writeBelow(t, dir, "hosts.yaml", strings.Replace(string(text), "engine: apache", "engine: zkctl", 1))
		},
	} {
		dir := adopted(t)
		outdate(dir)
		commands := []string{"start", "stop -y", "restart -y --only zk1", "install -y", "uninstall -y", "purge"}
		if engine == "zkctl" {
			commands = append(commands, "upgrade -y", "reconfig -y", "tls enable -y", "recover -y")
		}
		for _, command := range commands {
			code, out := runAdopted(t, dir, command)
			if code != cmdutil.ExitFailed || !strings.Contains(out, "it says engine: "+engine+", but zk2 has") ||
				!strings.Contains(out, "if migrate asks for this command first, set engine") {
				t.Errorf("engine: %s, zkctl %s: status %d:\n%s", engine, command, code, out)
			}
		}
	}
}

// A migrated host whose zoo.cfg is gone, as after an interrupted uninstall, does not count as Apache's again.
func TestFencedDataAreNotApaches(t *testing.T) {
	dir := adopted(t)
	text, _ := os.ReadFile(filepath.Join(dir, "hosts.yaml"))
	writeBelow(t, dir, "hosts.yaml", strings.Replace(string(text), "engine: apache", "engine: zkctl", 1))
	for _, name := range []string{"zk1", "zk2", "zk3"} {
		testutil.Must(t, os.Rename(filepath.Join(dir, name, "version-2/snapshot.100000005"), filepath.Join(dir, name, "version-2/log.7fffffffffffffff")))
	}
	if code, out := runAdopted(t, dir, "uninstall -y"); code != cmdutil.ExitOK {
		t.Errorf("status %d:\n%s", code, out)
	}
}

func TestLogsOfApache(t *testing.T) {
	dir := adopted(t)
	since := time.Date(2026, 1, 2, 4, 0, 0, 0, time.Local).UTC().Format(time.RFC3339)
	want := "zk1  [2026-01-02 05:04:05,678] WARN new (a.B)\n"
	if code, out := runAdopted(t, dir, "logs --only zk1 --since "+since); code != 0 || !strings.HasPrefix(out, want) || strings.Count(out, "\n") != 2 {
		t.Errorf("status %d:\n%s", code, out)
	}
	writeBelow(t, dir, "zk1.log", "")
	if code, out := runAdopted(t, dir, "logs --only zk1"); code != cmdutil.ExitFailed || !strings.Contains(out, "set apache.log") {
		t.Errorf("with an empty log: status %d:\n%s", code, out)
	}
}

// Apache's server accepts files that zkctl's refuses.
func TestPurgeWithForeignSettings(t *testing.T) {
	dir := adopted(t)
	for text, want := range map[string]int{"tickTime=2s\n": cmdutil.ExitOK, "dataDir=\n": cmdutil.ExitFailed} {
		writeBelow(t, dir, "zk1.cfg", "clientPort=2181\ndataDir="+dir+"/zk1\n"+text)
		if code, out := runAdopted(t, dir, "purge --config DIR/zk1.cfg --keep 5"); code != want {
			t.Errorf("with %q: status %d, want %d:\n%s", text, code, want, out)
		}
	}
}
