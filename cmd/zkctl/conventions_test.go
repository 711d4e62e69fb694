package main

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/testutil"
)

// TestConventions checks every command against cmdutil.Conventions.
func TestConventions(t *testing.T) {
	// A command that uses one of these inventories fails before it reaches a server.
	t.Chdir(t.TempDir())
	for _, name := range []string{"hosts.yaml", "named.yaml"} {
		testutil.Must(t, os.WriteFile(name, []byte("hosts: [\n"), 0o600))
	}
	var walk func(path []string, list []*cli.Command)
	walk = func(path []string, list []*cli.Command) {
		for _, c := range list {
			u := commandUnderTest{c, append(slices.Clone(path), c.Name)}
			t.Run(strings.Join(u.path, " "), func(t *testing.T) {
				u.checkHelp(t)
				if len(c.Subcommands) == 0 {
					u.checkOutput(t)
					u.checkYes(t)
					u.checkUnits(t)
					u.checkList(t)
					u.checkInventory(t)
				}
			})
			walk(u.path, c.Subcommands)
		}
	}
	walk(nil, newApp(cmdutil.Environment{Getenv: func(string) string { return "" }}).Commands)
}

type commandUnderTest struct {
	*cli.Command
	path []string // without zkctl
}

// typed is the result of a command line.
type typed struct {
	status int
	output string       // standard output and standard error
	parsed *cli.Context // set if only the flags were parsed, and they are valid
}

// typeLine runs a command line. If parseOnly is set, no command does its work.
func typeLine(t *testing.T, parseOnly bool, inventory string, args ...string) (r typed) {
	var out strings.Builder
	env := cmdutil.Environment{Stdout: &out, Stderr: &out, Getenv: func(key string) string {
		return map[string]string{cmdutil.InventoryEnv: inventory}[key]
	}}
	all := commands(env)
	if i := slices.IndexFunc(all, func(c *cli.Command) bool { return c.Name == args[0] }); i >= 0 {
		all = all[i : i+1] // it takes time to prepare all commands
	}
	app := cmdutil.NewAppFor(env, all, args)
	for list := slices.Clone(app.Commands); parseOnly && len(list) > 0; list = append(list[1:], list[0].Subcommands...) {
		if len(list[0].Subcommands) == 0 {
			list[0].Action = func(c *cli.Context) error { r.parsed = c; return nil }
		}
	}
	r.status = cmdutil.Run(t.Context(), app, append([]string{"zkctl"}, args...), env)
	r.output = out.String()
	return r
}

func (u commandUnderTest) with(args ...string) []string { return slices.Concat(u.path, args) }

// parse parses the command with more arguments, which must be valid.
func (u commandUnderTest) parse(t *testing.T, args ...string) *cli.Context {
	t.Helper()
	for _, f := range u.Flags {
		if r, ok := f.(cli.RequiredFlag); ok && r.IsRequired() {
			args = append([]string{"--" + f.Names()[0], "1"}, args...)
		}
	}
	r := typeLine(t, true, "", u.with(args...)...)
	if r.parsed == nil {
		t.Fatalf("%q: exit status %d: %s", args, r.status, r.output)
	}
	return r.parsed
}

func (u commandUnderTest) flag(name string) cli.Flag {
	if i := slices.IndexFunc(u.Flags, func(f cli.Flag) bool { return slices.Contains(f.Names(), name) }); i >= 0 {
		return u.Flags[i]
	}
	return nil
}

func (u commandUnderTest) checkHelp(t *testing.T) {
	lines := [][]string{u.with("-h"), append([]string{"--help"}, u.path...), append([]string{"help"}, u.path...), slices.Insert(u.with(), 1, "-h")}
	if len(u.Subcommands) == 0 {
		lines = append(lines, u.with("a", "--help"), u.with("a", "-h", "b"), u.with("--nonesuch", "--help"), u.with("/a", "-h", "--", "true"))
		if c := u.parse(t, "a", "--", "b", "--help"); !slices.Contains(append(c.Args().Slice(), cmdutil.CommandOf(c.Context)...), "--help") {
			t.Error("--help after -- is not an argument")
		}
		if u.UseShortOptionHandling && u.flag("s") != nil && !u.flag("s").(cli.DocGenerationFlag).TakesValue() {
			lines = append(lines, u.with("-sh", "/"))
		}
		lines = append(lines, u.with("--help=true", "/"))
	}
	for _, args := range lines {
		if r := typeLine(t, true, "", args...); r.status != 0 || r.output != u.CustomHelpTemplate {
			t.Errorf("%q: exit status %d: %s", args, r.status, r.output)
		}
	}
}

func (u commandUnderTest) checkOutput(t *testing.T) {
	if u.flag("o") == nil && u.flag("output") == nil || u.Name == "support-bundle" { // its -o was released as a file
		return
	}
	for typed, want := range map[string]string{"table": "table", "text": "table", "json": "json", "yaml": "yaml"} {
		for _, name := range []string{"-o", "--output"} {
			if got := u.parse(t, name, typed).String("output"); got != want {
				t.Errorf("%s %s is %s", name, typed, got)
			}
		}
	}
}

func (u commandUnderTest) checkYes(t *testing.T) {
	if u.Name == "shell" { // its commands have the flag
		return
	}
	for _, name := range []string{"-y", "--yes"} {
		if c := u.parse(t, "a", name); c.Bool("yes") != (u.flag("yes") != nil) || c.NArg() != 1 {
			t.Errorf("%s: yes is %t, and the arguments are %q", name, c.Bool("yes"), c.Args().Slice())
		}
	}
}

func (u commandUnderTest) checkUnits(t *testing.T) {
	for _, f := range u.Flags {
		name := f.Names()[0]
		value, _, _ := strings.Cut(f.(cli.DocGenerationFlag).GetUsage(), " ")
		if _, ok := f.(*cli.DurationFlag); ok {
			if a, b := u.parse(t, "--"+name, "7d").Duration(name), u.parse(t, "--"+name+"=6d24h").Duration(name); a != 168*time.Hour || b != a {
				t.Errorf("--%s: seven days are %v and %v", name, a, b)
			}
			continue
		}
		switch {
		case slices.Contains([]string{"`TIME`", "`AGE`", "`INTERVAL`"}, value):
			u.parse(t, "--"+name, "7d")
		case value == "`SIZE`" || strings.HasSuffix(name, "size"):
			u.parse(t, "--"+name, "50MiB")
		}
	}
}

func (u commandUnderTest) checkList(t *testing.T) {
	if u.HasName("ls") != u.HasName("list") {
		t.Errorf("the names are %q", u.Names())
	}
	words := strings.FieldsFunc(u.ArgsUsage, func(r rune) bool { return r < 'a' || r > 'z' })
	if !slices.ContainsFunc(words, cmdutil.IsList) && !slices.Contains(words, "who") {
		return
	}
	var path []string
	if !strings.Contains(u.ArgsUsage, "list |") {
		path = []string{"/nonesuch"}
	}
	ls, list := typeLine(t, false, "", append(u.with("ls"), path...)...), typeLine(t, false, "", append(u.with("list"), path...)...)
	if ls != list || ls.status == cmdutil.ExitUsage {
		t.Errorf("ls: %d, %slist: %d, %s", ls.status, ls.output, list.status, list.output)
	}
}

// checkInventory checks that a command uses ./hosts.yaml, unless it changes the hosts, and that its help says so.
func (u commandUnderTest) checkInventory(t *testing.T) {
	if u.flag("inventory") == nil {
		return
	}
	name := strings.Join(u.path, " ")
	args := u.with(strings.Fields(requiredArgs(name, u.ArgsUsage))...)
	changesHosts := slices.Contains([]string{
		"install", "migrate", "upgrade", "rollback", "remove", "replace", "rename", "reconfig", "uninstall", "tls enable", "tls disable", "tls rotate",
		"start", "stop", "restart", "purge", "backup", "restore", "recover",
	}, name)
	r := typeLine(t, false, "", args...)
	usage := u.flag("inventory").(cli.DocGenerationFlag).GetUsage()
	dryRun := u.flag("dry-run") != nil
	if strings.Contains(usage, "or else ./hosts.yaml") == changesHosts || strings.Contains(usage, "--dry-run also ./hosts.yaml") != (changesHosts && dryRun) {
		t.Errorf("the help of -i is %q", usage)
	}
	if dryRun {
		if !slices.Contains(u.flag("dry-run").Names(), "n") {
			t.Error("--dry-run has no -n")
		}
		line := append(slices.Clone(args), "--dry-run")
		if name == "leader" {
			line = append(line, "move")
		}
		if name == "clients" {
			line = append(line, "balance")
		}
		// restore reads its backup first, but only if it has an inventory.
		if r := typeLine(t, false, "", line...); !strings.Contains(r.output, "hosts.yaml:") && (name != "restore" || r.status == cmdutil.ExitUsage) {
			t.Errorf("--dry-run does not use ./hosts.yaml: %s", r.output)
		}
	}
	if changesHosts {
		if r.status != cmdutil.ExitUsage || !strings.Contains(r.output, "which ") {
			t.Errorf("without -i: exit status %d: %s", r.status, r.output)
		}
		return
	}
	if !strings.Contains(r.output, "hosts.yaml:") {
		t.Errorf("./hosts.yaml is not used: %s", r.output)
	}
	if r := typeLine(t, false, "named.yaml", args...); !strings.Contains(r.output, "named.yaml:") {
		t.Errorf("$%s is not used: %s", cmdutil.InventoryEnv, r.output)
	}
}

// requiredArgs returns the arguments that a command needs before it looks for its servers.
func requiredArgs(name, usage string) string {
	if args, ok := map[string]string{
		"4lw": "ruok", "top": "--batch", "rename": "a b", "backup": "--to .", "restore": "named.yaml", "lock": "ls /a", "elect": "who /a", "register": "/a",
		"znode diff": "/a /b", "config set": "/a named.yaml", "config render": "--once named.yaml:out",
	}[name]; ok {
		return args
	}
	required, _, _ := strings.Cut(usage, "[")
	return strings.Repeat("/a ", len(strings.Fields(required)))
}

// The value of a flag may be -h, and a wrong command gets its usual error.
func TestHelpIsNotShown(t *testing.T) {
	if r := typeLine(t, true, "", "logs", "--grep", "-h"); r.parsed == nil || r.parsed.String("grep") != "-h" {
		t.Errorf("--grep -h: %s", r.output)
	}
	for _, line := range []string{"--help stats", "help stats", "server stats --help"} {
		if r := typeLine(t, true, "", strings.Fields(line)...); r.status != cmdutil.ExitUsage || !strings.Contains(r.output, `no command "stats"; did you mean "sta`) {
			t.Errorf("%s: exit status %d: %s", line, r.status, r.output)
		}
	}
}

// urfave/cli takes h for its command help, and the next word for a topic.
func TestUnknownHelpTopic(t *testing.T) {
	for line, want := range map[string]string{"h x": "On call:", "--help=true x": "On call:", "server h x": "Usage: zkctl server", "4lw help x": "Usage: zkctl 4lw"} {
		if r := typeLine(t, true, "", strings.Fields(line)...); r.status != cmdutil.ExitOK || !strings.Contains(r.output, want) {
			t.Errorf("%s: exit status %d: %s", line, r.status, r.output)
		}
	}
}

func TestWordsAfterDashesAreArguments(t *testing.T) {
	t.Chdir(t.TempDir())
	for line, want := range map[string]string{
		"inventory check -- --help": "--help: no such file",
		"inventory check -- help":   "help: no such file",
		"backup ls -- -h":           "-h: no such file",
		"adopt -- -x":               `"-x" is not user@host:port`,
		"inventory pull -- -x":      `"-x" is not user@host:port`,
		"4lw -- --help":             `"--help"`,
		"install -- --dry-run":      "zkctl install takes no arguments, and --dry-run is one here",
	} {
		if r := typeLine(t, false, "", strings.Fields(line)...); r.status == cmdutil.ExitOK || !strings.Contains(r.output, want) {
			t.Errorf("%s: exit status %d: %s", line, r.status, r.output)
		}
	}
}

// A dry run shows what the command would do to the servers that it names, whatever is in ./hosts.yaml.
func TestDryRunKeepsNamedServers(t *testing.T) {
	t.Chdir(t.TempDir())
	testutil.Must(t, os.WriteFile("hosts.yaml", []byte("hosts: [\n"), 0o600))
	for line, want := range map[string]string{
		"purge --dry-run --config none.cfg":                        "none.cfg",
		"install --dry-run -i none.yaml":                           "none.yaml",
		"config set /a hosts.yaml --dry-run --servers 127.0.0.1:x": "127.0.0.1:x",
	} {
		if r := typeLine(t, false, "", strings.Fields(line)...); !strings.Contains(r.output, want) {
			t.Errorf("%s: %s", line, r.output)
		}
	}
}

func TestSupportBundleWarnsAboutFormats(t *testing.T) {
	t.Chdir(t.TempDir())
	for file, want := range map[string]bool{"json": true, "yaml": true, "table": true, "text": true, "./json": false} {
		if r := typeLine(t, false, "none.yaml", "support-bundle", "-o", file); strings.Contains(r.output, "names a file, not a format") != want {
			t.Errorf("-o %s: %s", file, r.output)
		}
	}
}
