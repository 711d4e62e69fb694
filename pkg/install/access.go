package install

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// filesRead returns the files that a server reads because keys in its zoo.cfg name them.
func filesRead(v inventory.Server) []inventory.Setting {
	var files []inventory.Setting
	for _, c := range v.Config {
		ofTLS := strings.HasPrefix(c.Key, "ssl.") && (strings.HasSuffix(c.Key, "Store.location") || strings.HasSuffix(c.Key, ".passwordPath"))
		if (ofTLS || c.Key == "java.security.auth.login.config" || c.Key == "java.security.krb5.conf") && c.Value != "" && !isManagedFile(v, c.Value) {
			files = append(files, inventory.Setting{Key: c.Key, Value: path.Join("/", c.Value)}) // services start in /
		}
	}
	return files
}

// auditFile returns the path of a server's audit log, or "" if the log has no file of its own.
func auditFile(v inventory.Server) string {
	on, _ := v.Config.Get("audit.enable")
	file, _ := v.Config.Get("auditlog.file")
	switch {
	case !strings.EqualFold(on, "true") || file == "":
		return ""
	case path.IsAbs(file):
		return path.Clean(file)
	}
	return path.Join(v.Paths.DataLogDir, file)
}

// auditDir returns the directory of the audit log. It returns "" if there is no audit log, or if the log is below one
// of others: the server writes to these anyway.
func auditDir(v inventory.Server, others []string) string {
	file := auditFile(v)
	if file == "" || slices.ContainsFunc(others, func(d string) bool { return strings.HasPrefix(file, strings.TrimSuffix(d, "/")+"/") }) {
		return ""
	}
	return path.Dir(file)
}

// auditFolder creates the directory of the audit log if it is missing. An existing one is the administrator's and is
// not changed.
func (p *planner) auditFolder(v inventory.Server) {
	file := auditFile(v)
	if dir := path.Dir(file); file != "" && !slices.Contains(append(datadir.Of(v), v.Paths.LogDir, v.Paths.ConfDir), dir) && !p.m.anyExists(dir) {
		p.directory(v, dir, p.m.metaFor(v, 0o750))
	}
}

// accessScript prints those of its arguments that the current user has no permission for: "r:FILE" stands for reading a
// file, "w:FILE" for writing or creating it, and "x:DIR" for entering a directory. The last line shows that the script
// ran.
const accessScript = `for a; do
  f=${a#?:}
  case $a in
    r:*) head -c 1 "$f" >/dev/null 2>&1 ;;
    x:*) [ -x "$f" ] ;;
    *) if [ -e "$f" ]; then [ -f "$f" ] && [ -w "$f" ]; else d=${f%/*}; [ -w "${d:-/}" ] && [ -x "${d:-/}" ]; fi ;;
  esac || printf '%s\n' "$a"
done
echo tried`

// auditPermission returns the permission that the server's account needs for the audit log, as an argument of
// accessScript. It returns "" if the account needs none.
func (i *inspector) auditPermission(v inventory.Server) string {
	file := auditFile(v)
	if file == "" || slices.Contains(append(datadir.Of(v), v.Paths.LogDir), path.Dir(file)) {
		return "" // install makes the account the owner of these directories
	}
	dir := path.Dir(file)
	if i.m.anyExists(dir) {
		return "w:" + file
	}
	for dir != "/" && !i.m.anyExists(dir) { // install creates the directories below
		dir = path.Dir(dir)
	}
	return "x:" + dir
}

// denied returns the permissions (see accessScript) that the server's account does not have, and whether the account
// exists. If it does not, the check runs as nobody.
func (i *inspector) denied(v inventory.Server, uses []string) (denied []string, exists bool) {
	user, _ := i.m.owner(v)
	if exists = user == ""; !exists {
		exists, _ = i.m.hasAccount(v)
	}
	if !i.m.sure() {
		return nil, exists
	}
	if !exists {
		v.Service.User, v.Service.Group = "nobody", "65534"
	}
	out, ran := strings.CutSuffix(i.m.output(i.m.as(v, shell(accessScript, uses...))...), "tried\n")
	if !ran && exists { // without the account, nobody may be missing too
		i.fail(&problem.Problem{Op: "check which files " + orLogin(user) + " can read", On: v.Name, Err: errors.New("no program could be run as that account"),
			Do: "run this on the host: su -s /bin/sh " + orLogin(user) + " -c true"})
	}
	return splitLines(out), exists
}

// files checks that the server's account can use the files that zoo.cfg names. The user has to copy them to the host;
// install creates only the directory of the audit log.
func (i *inspector) files() {
	for _, v := range i.m.servers {
		keys := make(map[string]string)
		var uses []string
		for _, c := range filesRead(v) {
			info := i.m.stat(c.Value)
			if info != nil {
				uses = append(uses, "r:"+c.Value)
				keys["r:"+c.Value] = c.Key
			} else if !strings.HasPrefix(c.Key, "ssl.") && !i.state.inherits(v, c.Value) { // the check "certificates" reports the others
				i.find(v.Name, Fail, "copy it there, readable by "+orLogin(v.Service.User), "%s=%s does not exist", c.Key, c.Value)
			}
		}
		use := i.auditPermission(v)
		if use != "" {
			uses = append(uses, use)
			keys[use] = "auditlog.file"
		}
		if len(uses) == 0 {
			continue
		}
		denied, exists := i.denied(v, uses)
		for _, use := range denied {
			i.deny(v, keys[use], use, exists)
		}
		if len(denied) == 0 {
			i.pass(v.Name, "%s can use the files named in zoo.cfg", orLogin(v.Service.User))
		}
	}
}

// deny reports a file that the server's account cannot use.
func (i *inspector) deny(v inventory.Server, key, use string, exists bool) {
	file, user := use[2:], orLogin(v.Service.User)
	what := fmt.Sprintf("%s cannot read %s=%s", user, key, file)
	remedy := "on that host, allow " + user + " to read the file and to enter the directories above it"
	switch use[0] {
	case 'w':
		what = fmt.Sprintf("%s cannot write %s=%s", user, key, file)
		remedy = "name a file in a directory that does not exist yet (install creates it), or allow " + user + " to write to " + path.Dir(file)
	case 'x':
		what = fmt.Sprintf("%s cannot enter %s, which contains %s=%s", user, file, key, auditFile(v))
		remedy = "name a file elsewhere, or allow " + user + " to enter that directory"
	}
	if !exists {
		remedy += "; create the account first: " + i.makeAccount(v)
	}
	i.find(v.Name, Fail, remedy, "%s", what)
}

// makeAccount returns the command that creates a server's account by hand, as install does.
func (i *inspector) makeAccount(v inventory.Server) string {
	user, group := v.Service.User, v.Service.Group
	if i.m.facts.Tools["useradd"] == "" && i.m.facts.Tools["adduser"] != "" {
		return "addgroup -S " + group + "; adduser -S -D -H -s /bin/false -G " + group + " " + user
	}
	return "groupadd --system " + group + "; useradd --system --gid " + group + " --no-create-home --shell /bin/false " + user
}
