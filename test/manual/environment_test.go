package manual

import (
	"go/ast"
	"go/token"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// A variableGroup is a section of the page. Each row has names, separated by spaces, and their meaning.
type variableGroup struct {
	title, text string
	rows        [][2]string
}

// variables describes each environment variable that the source reads or sets.
func variables() []variableGroup {
	return []variableGroup{
		{"Find and reach the servers", "A flag overrides its variable.", [][2]string{
			{"ZKCTL_INVENTORY", "the inventory, instead of `-i`. Separate several files with colons"},
			{"ZKCTL_ROUTE", "`ssh` or `network`: the [only way](../install.md#through-ssh-alone) on which `status` and other clients reach the servers"},
			{"ZKCTL_AUTH", "what the file of `--auth-file` would have, such as `sasl:ann:secret` or `kerberos`; the commands that zkctl runs do not get it"},
			{"ZKCTL_AUTH_FILE", "`--auth-file`: a file with credentials, such as `digest:ann:secret`"},
			{"ZKCTL_TLS", "`--tls`: use TLS. The other settings for TLS imply it, and `false` turns it off"},
			{"ZKCTL_TLS_CA", "`--tls-ca`: a PEM file with the authorities to trust. Default: those of the system"},
			{"ZKCTL_TLS_CERT", "`--tls-cert`: a PEM file with the client certificate"},
			{"ZKCTL_TLS_KEY", "`--tls-key`: a PEM file with its private key. Default: the file of the certificate"},
			{"ZKCTL_TLS_KEY_PASSWORD_FILE", "`--tls-key-password-file`: a file with the password of an encrypted key"},
			{"ZKCTL_TLS_SERVER_NAME", "`--tls-server-name`: the name to expect in the server's certificate. Default: its host"},
			{"ZKCTL_TLS_INSECURE_SKIP_VERIFY", "`--tls-insecure-skip-verify`: accept any certificate of a server"},
			{"KRB5_CONFIG", "the `krb5.conf` for [Kerberos](../security.md#kerberos), also of a server, unless another one is named. Default: `/etc/krb5.conf`"},
			{"KRB5CCNAME", "the file with the tickets of `kinit`"},
			{"JAVA_HOME", "set in `apache.start` by `zkctl adopt`, if Apache's server runs with a Java outside the usual places"},
			{"CLASSPATH", "read from the process of Apache's server. `zkctl migrate --back` checks that its files still exist"},
			{"ZKCTL_SUDO_PASSWORD", "the [password for sudo](../security.md#passwords-for-sudo-and-ssh), unless the inventory has `ssh.sudoPassword`; the commands that zkctl runs do not get it"},
			{"ZKCTL_SUDO_PASSWORD_FILE", "a file with that password. It overrides `ZKCTL_SUDO_PASSWORD`"},
			{"ZKCTL_SSH_CLIENT", "`openssh` or `builtin`: the [SSH client](../install.md#use-your-own-ssh) for this run. It overrides `ssh.client`"},
			{"SSH_ASKPASS", "set for `ssh`, with `SSH_ASKPASS_REQUIRE=force`, so that zkctl asks its questions"},
			{"SSH_ASKPASS_PROMPT", "set by `ssh`: the kind of such a question"},
			{"DISPLAY", "set for an `ssh` before 8.5 if it is empty, because that may need it for `SSH_ASKPASS`"},
			{"SSH_AUTH_SOCK", "the socket of ssh-agent"},
			{"SHELL", "runs `ProxyCommand` and `Match exec` of the SSH configuration"},
		}},
		{"Run a server", "Installed servers do not see the environment of your shell: see [Java system properties](configuration.md#java-system-properties).", [][2]string{
			{"ZOOCFGDIR", "the directory of `zoo.cfg`. `zkctl install` sets it and `ZOOCFG=zoo.cfg` in `/etc/profile.d/zkctl.sh`. Apache's scripts read both too, so use `service.profile: false` on a host that also has another ensemble of Apache's"},
			{"ZOOCFG", "the configuration file. A name without a directory is in `ZOOCFGDIR`. Default: `zoo.cfg`"},
			{"ZKCTL_ZOOCFG", "the configuration file, if neither of those is set. After `zkctl migrate` the profile sets only this one, which Apache's scripts ignore"},
			{"ZOOPIDFILE", "`--pid-file`: the file with the server's process id. Default: `zookeeper_server.pid` in `dataDir`"},
			{"SERVER_JVMFLAGS JVMFLAGS", "Java system properties, such as `-Dzookeeper.snapCount=50000`. `JVMFLAGS` overrides the other one"},
			{"ZOO_DATADIR_AUTOCREATE_DISABLE", "any value means `datadir.autocreate=false`"},
			{"GOGC", "as for any Go program. If it is set, the server does not adjust the garbage collector to its load"},
			{"GOMEMLIMIT", "as for any Go program. If it is set, the server does not derive it from its [memory limits](../troubleshoot.md#memory)"},
			{"NOTIFY_SOCKET", "set by systemd. A server, `lock`, `elect` and `register` report there when they are ready"},
			{"WATCHDOG_USEC WATCHDOG_PID", "set by systemd for a unit with `WatchdogSec`. The server then reports that it is alive"},
			{"CREDENTIALS_DIRECTORY XDG_RUNTIME_DIR", "set by systemd. A server needs them to tell whether it can [restart in place](rare-cases.md#restarts-that-close-connections)"},
		}},
		{"Terminal and files", "", [][2]string{
			{"NO_COLOR", "any value turns off colors"},
			{"TERM", "`dumb` turns off colors, and output that is redrawn"},
			{"COLUMNS", "the width for tables, if the output is no terminal"},
			{"LC_ALL LC_CTYPE LANG", "`zkctl top` draws with ASCII unless the first one that is set names UTF-8"},
			{"VISUAL EDITOR", "the editor for `zkctl znode edit`; the first one that is set counts. Default: `vi`"},
			{"HOME", "the directory of `.ssh` and `.zkctl`, and the meaning of `~` in an inventory"},
			{"XDG_STATE_HOME", "if it is an absolute path, the logs of runs and the history of the shell are in `zkctl` below it, instead of `~/.zkctl`"},
			{"TMPDIR", "the directory for temporary files. Default: `/tmp`"},
			{"PATH", "where zkctl finds the commands that it runs"},
			{"XDG_CONFIG_HOME", "`znode restore` keeps its own login in `zkctl/restore.key` there; the default is `~/.config`"},
			{"SUDO_USER", "if zkctl runs as root, the user whom it names in locks and in `zkctl history`"},
		}},
		{"Set for your commands", "", [][2]string{
			{"ZKCTL_LOCK_TOKEN", "for the command of `lock` and `elect`: a 64-bit number that is [greater for each later holder](../scripts.md#when-a-lock-is-lost)"},
			{"ZKCTL_LOCK_PATH", "for the same command: the path of the lock. A `zkctl lock` inside it exits 8 if it would wait for that lock"},
			{"ZKCTL_BACKUP_FILE", "for the command of `backup.copy` in the inventory: the path of the [new backup](../backup.md#copy-backups-elsewhere)"},
			{"NEW FILE", "for `--check` of `config render`: the new file, and the one that it will replace"},
		}},
		{"Internal", "zkctl sets these for its own processes. Do not set them.", [][2]string{
			{"ZKCTL_DAEMON", "marks the server that `zkctl server start` has started in the background"},
			{"ZKCTL_PART_OF_RUN", "marks a command on a host whose change is recorded by the run that started it"},
			{"ZKCTL_TRIAL", "makes the purge, the backup or `zkctl server start` only check its access to the files, when `zkctl install` tries them"},
			{"ZKCTL_BACKUP_MISSED", "tells the backup job at boot to run only if a backup was missed"},
			{"ZKCTL_PURGE_KEEP_FOR", "passes `purge.keepFor` of the inventory to the scheduled purge"},
			{"ZKCTL_TEST_LIMITS", "a seed with which a test gives a server very small buffers and queues"},
			{"ZKCTL_TEST_KILL_AT", "the step of a restart in place at which a test kills a server"},
			{"ZKCTL_RESTART_STATE", "tells a server that restarts in place where the state of its connections is"},
			{"ZKCTL_RUN_OF", "tells a command on a host which run to name when it records its change"},
		}},
	}
}

// chosenByUser returns the packages that may read a variable whose name the source does not have. The page explains each.
func chosenByUser() []string { return []string{"inventory", "secret", "transport"} }

const chosenByUserText = "- `${NAME}` and `${NAME:-default}` in an [inventory](inventory.md). `zkctl inventory pull` prints such variables in place\n" +
	"  of [secrets](../change.md#get-the-inventory-back).\n" +
	"- `{env: NAME}` for a [password](../security.md#passwords) in an inventory.\n" +
	"- `${NAME}` in the SSH configuration, and `$NAME` in its `IdentityAgent`.\n" +
	"- `{{env \"NAME\"}}` in a template of `zkctl config render`."

// readByLibraries returns the variables that a function of another module reads.
func readByLibraries(function string) []string {
	return map[string][]string{
		"LookPath": {"PATH"}, "TempDir": {"TMPDIR"}, "UserHomeDir": {"HOME"},
		"UserCacheDir": {"XDG_CACHE_HOME"}, "UserConfigDir": {"XDG_CONFIG_HOME"},
		"ProxyFromEnvironment": {"HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY"},
		"SdNotify":             {"NOTIFY_SOCKET"}, "SdWatchdogEnabled": {"WATCHDOG_USEC", "WATCHDOG_PID"},
	}[function]
}

var (
	variableName = regexp.MustCompile(`^[A-Za-z_]\w*$`)
	// ownVariable matches a text that is one of zkctl's variables, or begins an assignment to any.
	ownVariable = regexp.MustCompile(`^(?:(ZKCTL_\w+)|([A-Z][A-Z_]+)=)$`)
)

// environmentUse collects the variables in source.
type environmentUse struct {
	source
	declared map[string]ast.Node // the values of constants and variables, and the bodies of functions, by package.name
	names    map[string]string   // a place for each variable
	unknown  []string            // places that read a variable whose name was not found
}

func findVariables(s source) *environmentUse {
	u := &environmentUse{source: s, declared: make(map[string]ast.Node), names: make(map[string]string)}
	for _, f := range s.files {
		u.declare(f)
	}
	for _, f := range s.files {
		ast.PreorderStack(f, nil, func(n ast.Node, outer []ast.Node) bool {
			for _, name := range u.usedBy(f.Name.Name, n, outer) {
				u.names[name] = u.at(n)
			}
			return true
		})
	}
	return u
}

func (u *environmentUse) declare(f *ast.File) {
	for n := range ast.Preorder(f) {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if n.Recv == nil && n.Body != nil {
				u.declared[f.Name.Name+"."+n.Name.Name] = n.Body
			}
		case *ast.ValueSpec:
			for i, value := range n.Values {
				u.declared[f.Name.Name+"."+n.Names[i].Name] = value
			}
		}
	}
}

// usedBy returns the variables that a node reads or sets. outer are the nodes around it.
func (u *environmentUse) usedBy(pkg string, n ast.Node, outer []ast.Node) []string {
	switch n := n.(type) {
	case *ast.BasicLit:
		if m := ownVariable.FindStringSubmatch(strings.Trim(n.Value, "\"`")); m != nil {
			return []string{m[1] + m[2]}
		}
	case *ast.KeyValueExpr:
		if lastName(n.Key) == "EnvVars" {
			return u.mustResolve(pkg, n.Value, outer)
		}
	case *ast.CallExpr:
		function := lastName(n.Fun)
		if lower := strings.ToLower(function); lower != "getenv" && lower != "lookupenv" {
			return readByLibraries(function)
		}
		if len(n.Args) == 1 && !passesOn(outer) {
			return u.mustResolve(pkg, n.Args[0], outer)
		}
	}
	return nil
}

// passesOn reports whether a call is inside a function that is itself given as LookupEnv.
func passesOn(outer []ast.Node) bool {
	return slices.ContainsFunc(outer, func(n ast.Node) bool {
		field, ok := n.(*ast.KeyValueExpr)
		return ok && lastName(field.Key) == "LookupEnv"
	})
}

// mustResolve returns the names that an expression can stand for, also as the variable of a loop around it.
func (u *environmentUse) mustResolve(pkg string, e ast.Expr, outer []ast.Node) []string {
	value := e
	for _, n := range outer {
		if loop, ok := n.(*ast.RangeStmt); ok && lastName(e) != "" && lastName(loop.Value) == lastName(e) {
			value = loop.X
		}
	}
	names := u.resolve(pkg, value, make(map[string]bool))
	if len(names) == 0 && !slices.Contains(chosenByUser(), pkg) {
		u.unknown = append(u.unknown, u.at(e))
	}
	return names
}

// resolve returns the names in the string literals of a node, and of the declarations to which it refers.
func (u *environmentUse) resolve(pkg string, in ast.Node, seen map[string]bool) []string {
	var names []string
	follow := func(pkg, name string) {
		if value, ok := u.declared[pkg+"."+name]; ok && !seen[pkg+"."+name] {
			seen[pkg+"."+name] = true
			names = append(names, u.resolve(pkg, value, seen)...)
		}
	}
	ast.Inspect(in, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BasicLit:
			if text, err := strconv.Unquote(n.Value); err == nil && n.Kind == token.STRING && variableName.MatchString(text) {
				names = append(names, text)
			}
		case *ast.Ident:
			follow(pkg, n.Name)
		case *ast.SelectorExpr:
			follow(lastName(n.X), n.Sel.Name)
			return false
		}
		return true
	})
	return names
}

func TestEnvironmentPage(t *testing.T) {
	use := findVariables(program(t))
	for _, place := range use.unknown {
		t.Errorf("%s: the name of this variable was not found; use a constant, or a loop over constants", place)
	}
	page := NewPage("Environment variables", "test/manual/environment_test.go, which compares it with the source")
	for _, group := range variables() {
		page.Block("## " + group.title)
		if group.text != "" {
			page.Block(group.text)
		}
		var rows [][]string
		for _, row := range group.rows {
			for name := range strings.FieldsSeq(row[0]) {
				if use.names[name] == "" {
					t.Errorf("the source does not use %s: remove it from variables", name)
				}
				delete(use.names, name)
			}
			rows = append(rows, []string{Code(strings.ReplaceAll(row[0], " ", "`, `")), row[1]})
		}
		page.Table([]string{"variable", "meaning"}, rows)
	}
	for name, place := range use.names {
		t.Errorf("%s uses %s: describe it in variables in test/manual/environment_test.go", place, name)
	}
	page.Block("## Variables that you name")
	page.Block(chosenByUserText)
	page.Check(t, reference+"environment.md", *update)
}

func TestNewVariablesAreFound(t *testing.T) {
	use := findVariables(snippet(t, `
		const constant = "CONSTANT"
		func list() []string { return []string{"LISTED"} }
		func f(computed string) {
			os.Getenv("LITERAL")
			os.LookupEnv(constant)
			for _, name := range append(list(), "IN_LOOP") { env.getenv(name) }
			_ = cli.StringFlag{EnvVars: []string{"OF_FLAG"}}
			cmd.Env = []string{"SET=" + computed}
			os.UserHomeDir()
			os.Getenv(computed)
		}`))
	want := []string{"CONSTANT", "HOME", "IN_LOOP", "LISTED", "LITERAL", "OF_FLAG", "SET"}
	if got := slices.Sorted(maps.Keys(use.names)); !slices.Equal(got, want) {
		t.Errorf("found %q, want %q", got, want)
	}
	if len(use.unknown) != 1 {
		t.Errorf("unknown names at %q, want only the computed one", use.unknown)
	}
}
