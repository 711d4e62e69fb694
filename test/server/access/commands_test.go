package access

import (
	"context"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
)

// A command is run on a subtree of the ordinary user, and on one of another user.
type command struct {
	// args follow the name. DIR is the subtree, and TMP a directory with the files data, export.json and t.tmpl.
	// SECONDS is 0 for those who may use it. For others, the command lasts until it prints the denial.
	args   string
	who    who    // appOwner stands for the owner of the subtree
	lists  bool   // it names the ephemerals, watches or writes that the user may see, and says if it hides others
	waits  bool   // it does not end, and prints the data of DIR/item when that changes
	status int    // for those who may use it
	denial string // others get this text, or the exit status for no permission
	// elsewhere names the tests of a command that needs hosts.
	elsewhere string
}

func commands() map[string]command {
	table := map[string]command{
		"clients":  {args: "--paths --wide", lists: true},
		"sessions": {args: "-o json", lists: true},
		"watches":  {args: "--wide", lists: true},
		"top":      {args: "--batch --count 1 --view paths", lists: true},
		"doctor":   {args: "--security", status: 3},
		"bench":    {args: "set --path DIR/bench --duration 1s --rate 50 --warmup 1ms --connections 1 --keys 1", who: appOwner, denial: "not authorized"},
		"ping":     {args: "--path DIR --count 1", who: appOwner, denial: "not authorized"},
		"status":   {elsewhere: "test/hosts/e2e"}, // only reservations need a login, and their znode has the ACL of /zookeeper
		// It runs its command also while it cannot register.
		"register": {args: "DIR/members -- sleep SECONDS", who: appOwner, denial: "is not listed now"},

		"znode config": {who: served},
		"znode sync":   {args: "DIR", who: served},
		"znode whoami": {who: served},
		// Apache's quotas are znodes below /zookeeper/quota, whose ACL is open.
		"znode listquota": {args: "/zookeeper", who: served, status: 5},
		"znode delquota":  {args: "/zookeeper", who: served, status: 5},
		"znode reconfig":  {args: "--remove 2", who: served, status: 1},
		"znode watch":     {args: "-v DIR/item", who: appOwner, waits: true},
	}
	for name, args := range map[string]string{
		"shell": "get DIR/item", "lock": "DIR/lock -- true", "elect": "DIR/leader -- true", "members": "DIR",
		"config render": "--once TMP/t.tmpl:-", "config set": "DIR/item TMP/data",

		"znode cp": "DIR/item DIR/copy", "znode create": "DIR/new", "znode delete": "DIR/item", "znode deleteall": "DIR/item",
		"znode diff": "DIR/item DIR/item", "znode du": "DIR", "znode edit": "DIR/item", "znode export": "DIR TMP/new.json", "znode find": "DIR",
		"znode get": "DIR/item", "znode getAcl": "DIR/item", "znode getAllChildrenNumber": "DIR", "znode import": "TMP/export.json DIR/new",
		"znode ls": "DIR", "znode ls2": "DIR", "znode mv": "DIR/item DIR/moved", "znode set": "DIR/item x", "znode setAcl": "DIR/item world:anyone:r",
		"znode setquota": "-n 10 DIR", "znode stat": "DIR/item", "znode tree": "DIR",
	} {
		table[name] = command{args: args, who: appOwner}
	}
	for name := range strings.FieldsSeq("reconfig remove replace") {
		table[name] = command{elsewhere: "test/hosts/e2e"}
	}
	table["migrate"] = command{elsewhere: "test/hosts/migration"}
	table["znode restore"] = command{elsewhere: "test/cli/trees"}
	return table
}

func TestEveryCommandHasARow(t *testing.T) {
	help := func(args ...string) string {
		return cli.Zkctl{Context: t.Context(), Split: true}.Exits(t, 0, append(args, "--help")...).Out
	}
	const listed = `(?m)^  ([0-9a-z][\w-]+)  +\S`
	var names []string
	overview, _, _ := strings.Cut(help(), "zkctl help TOPIC") // the topics are no commands
	for _, name := range matches(listed, overview) {
		text := help(name)
		if _, list, ok := strings.Cut(text, "\nCommands:\n"); ok && !strings.Contains(text, "\nFlags:\n") { // a group, such as znode
			for _, below := range matches(listed, list) {
				if strings.Contains(help(name, below), "--auth-file") {
					names = append(names, name+" "+below)
				}
			}
		} else if strings.Contains(text, "--auth-file") {
			names = append(names, name)
		}
	}
	checkRows(t, commands(), names)
}

func TestCommands(t *testing.T) {
	table := commands()
	maps.DeleteFunc(table, func(_ string, c command) bool { return c.elsewhere != "" })
	bothWays(t, func(t *testing.T, w *world) {
		export := filepath.Join(t.TempDir(), "export.json")
		w.create(t, "/empty", "", aclOf("app"), false)
		if status, out := w.zkctl(t, super(), "znode", "export", "/empty", export); status != 0 {
			t.Fatal(out)
		}
		n := 0
		// Those that list come first, because the servers name only the paths with most writes.
		names := slices.Sorted(maps.Keys(table))
		slices.SortStableFunc(names, func(a, b string) int { return strings.Compare(fmt.Sprint(table[b].lists), fmt.Sprint(table[a].lists)) })
		for _, name := range names {
			for _, u := range []user{anonymous(), madeUp(), ordinary(), super()} {
				for _, owner := range owners() {
					if owner == "app" && (u != ordinary() || table[name].who != appOwner) {
						continue // only the ordinary user can tell the subtrees apart
					}
					n++
					t.Run(fmt.Sprintf("%s %v in %s", name, u, owner), func(t *testing.T) {
						w.checkCommand(t, u, name, table[name], owner, fmt.Sprintf("/tree%d", n), export)
					})
				}
			}
		}
	})
}

// checkCommand runs a command on a new subtree.
func (w *world) checkCommand(t *testing.T, u user, name string, c command, owner, dir, export string) {
	t.Helper()
	may := w.may(u, route{who: c.who})
	before := ""
	if c.who == appOwner || strings.Contains(c.args, "DIR") {
		before = w.state(t, w.subtree(t, dir, owner))
	}
	if c.who == appOwner {
		may = u.owns(owner)
	}
	tmp := filepath.Dir(testutil.TempFile(t, "data", "x"))
	must(t, os.WriteFile(filepath.Join(tmp, "t.tmpl"), fmt.Appendf(nil, `{{get "%s/item"}}`, dir), 0o600))
	must(t, os.Link(export, filepath.Join(tmp, "export.json")))
	until, seconds := "", "0"
	if !may && strings.Contains(c.args, "SECONDS") {
		until, seconds = c.denial, "600"
	}
	fill := strings.NewReplacer("DIR", dir, "TMP", tmp, "SECONDS", seconds).Replace
	if c.waits {
		until = secretOf(owner)
		if may {
			defer w.keepWriting(t, dir+"/item", until)()
		}
	}
	status, out := w.run(t, u, until, strings.Fields(name+" "+fill(c.args)))
	const noPermission = 6
	switch {
	case may && (status != c.status || c.denial != "" && strings.Contains(out, c.denial)):
		t.Errorf("exit status %d, but the user may do this:\n%s", status, out)
	case !may && status != noPermission && (c.denial == "" || !strings.Contains(out, c.denial)):
		t.Errorf("exit status %d, but the user may not do this:\n%s", status, out)
	case !may && before != "" && w.state(t, dir) != before:
		t.Errorf("the subtree has changed:\n%s", out)
	}
	w.checkSecrets(t, u, out, c.lists)
	if strings.Contains(out, "words-name-paths") {
		t.Errorf("doctor does not notice 4lw.checkACL:\n%s", out)
	}
	if says := strings.Contains(out, "hidden: "); c.lists && says == u.super {
		t.Errorf("it says that something is hidden: %v\n%s", says, out)
	}
}

// keepWriting writes a znode again and again, until stop is called.
func (w *world) keepWriting(t *testing.T, path, data string) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
			_, _ = w.admin.Set(ctx, path, []byte(data), -1) // after errors, the command does not end
		}
	})
	return func() { cancel(); wg.Wait() }
}

// state returns a text that changes with a subtree.
func (w *world) state(t *testing.T, dir string) string {
	t.Helper()
	var stats []client.Stat
	for _, path := range []string{dir, dir + "/item"} {
		stat, _ := w.admin.Stat(t.Context(), path) // a missing znode is a change, too
		stats = append(stats, stat)
	}
	return fmt.Sprint(stats)
}

func (w *world) zkctl(t *testing.T, u user, args ...string) (status int, out string) {
	t.Helper()
	return w.run(t, u, "", args)
}

// flags returns the flags with which a command logs in as a user. Configured users come from an inventory.
func (w *world) flags(t *testing.T, u user) []string {
	t.Helper()
	switch {
	case u.name == "":
		return []string{"--servers", w.Addr(1)}
	case !u.configured:
		return []string{"--servers", w.Addr(1), "--auth-file", testutil.TempFile(t, "auth", "digest:"+u.name+":"+u.password)}
	}
	_, port, _ := net.SplitHostPort(w.Addr(1))
	return []string{"-i", testutil.TempFile(t, "hosts.yaml", fmt.Sprintf(`name: access
ports: {client: %s}
connection: local
paths: {baseDir: %q, confDir: %q}
hosts: [{name: zk, address: %s}]
auth:
  superUser: admin
  login: {user: %s}
  users:
    - {name: admin, password: {file: %q}}
    - {name: app, password: {file: %q}}
`, port, w.Dir(1), w.Dir(1), w.host, u.name, testutil.TempFile(t, "admin", super().password), testutil.TempFile(t, "app", ordinary().password)))}
}

// run runs zkctl. If the output has the text until, it ends the command, and the status is 0.
func (w *world) run(t *testing.T, u user, until string, args []string) (status int, out string) {
	t.Helper()
	at, dir := slices.Index(args, "--"), t.TempDir()
	if at < 0 {
		at = len(args)
	}
	env := []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "EDITOR=true"}
	r := cli.Zkctl{Context: t.Context(), Timeout: ensemble.Patience, Dir: dir, Env: env, Until: until}.Run(t, slices.Insert(args, at, w.flags(t, u)...)...)
	return r.Status, r.Out
}

func TestKillNeedsTheSuperUser(t *testing.T) {
	bothWays(t, func(t *testing.T, w *world) {
		victim := w.open(t, client.Config{SASL: &client.SASL{User: "other", Password: "other-password"}})
		for _, u := range []user{anonymous(), madeUp(), ordinary(), super()} {
			status, out := w.zkctl(t, u, "sessions", "--yes", "--admin-port", adminPort, "--kill", fmt.Sprintf("%#x", uint64(victim.Session().ID)))
			if (status == 0) != u.super {
				t.Errorf("%v: exit status %d\n%s", u, status, out)
			}
		}
	})
}

// If the whitelist hides the words, the commands log in to the AdminServer.
func TestCommandsOnTheAdminServer(t *testing.T) {
	w := newWorld(t, true, map[string]string{"4lw.commands.whitelist": "srvr"})
	for _, args := range []string{"clients --paths --wide", "sessions -o json", "watches --wide"} {
		for _, u := range users() {
			status, out := w.zkctl(t, u, strings.Fields(args+" --admin-port "+adminPort)...)
			if (status == 0) != u.configured {
				t.Errorf("%s as %v: exit status %d\n%s", args, u, status, out)
			}
			w.checkSecrets(t, u, out, true)
		}
	}
}

// A command that cannot log in shows what anybody may see, and says why that is not all.
func TestFailedLoginIsExplained(t *testing.T) {
	w := newWorld(t, false, nil)
	status, out := w.zkctl(t, anonymous(), "watches", "--wide", "--auth-file", filepath.Join(t.TempDir(), "missing"))
	if status != 0 || !strings.Contains(out, "hidden: 4 watches; the login failed: read credentials") {
		t.Errorf("exit status %d\n%s", status, out)
	}
	w.checkSecrets(t, anonymous(), out, true)
}
