package preflight

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datamove"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// directories checks that data directories are empty or belong to this server, and that all directories are writable.
func (i *inspector) directories(v inventory.Server) {
	before := len(i.out)
	for _, d := range datadir.Of(v) {
		i.dataDir(v, d)
	}
	i.confDir(v)
	i.writable(v)
	if len(i.out) == before {
		i.pass(v.Name, "%s: writable, and empty or with this server's data", strings.Join(datadir.Of(v), ", "))
	}
}

// dataDir checks that a data directory has no files of others.
func (i *inspector) dataDir(v inventory.Server, dir string) {
	info := i.m.Stat(dir)
	if info == nil {
		return
	}
	if !info.Mode.IsDir() && info.Target == "" {
		i.find(v.Name, Fail, "move it away, or choose another folder under paths", "%s is a file", dir)
		return
	}
	mark := i.m.Read(datadir.MarkFile(dir))
	if string(mark) == string(datadir.Mark(v)) || i.m.HasFormerMark(v, mark) {
		return
	}
	names := slices.DeleteFunc(lists.Map(i.m.List(dir), func(e transport.FileInfo) string { return e.Name }), func(name string) bool {
		return name == "lost+found" || name == spec.IDName || strings.HasSuffix(name, ".lock") || transport.IsTemporary(name)
	})
	switch {
	case mark != nil:
		_, owner, _ := strings.Cut(string(mark), "\n")
		i.find(v.Name, Fail, "choose other directories under paths, or delete that data with its own inventory: zkctl uninstall --delete-data",
			"%s holds the data of another server: %s", dir, cmp.Or(strings.Join(spec.SplitLines(owner), ", "), "its mark "+datadir.MarkFile(dir)+" names none"))
	case len(names) == 0:
	case !slices.Contains(names, "version-2") && !slices.Contains(names, "myid"):
		i.find(v.Name, Fail, "move them away, or choose an empty folder under paths", "%s is not empty: %s", dir, shortList(names))
	case !i.emptied(v):
		i.foreignData(v, dir, names)
	}
}

// emptied reports whether a server that zkctl has installed has no data. Its directories have only what a start has left there.
func (i *inspector) emptied(v inventory.Server) bool {
	h := i.State.Found[v.Name]
	return h.Data == safety.None && h.Conf.File != "" && slices.Equal(h.Conf.Dirs(), datadir.Of(v)) && hostfile.WrittenByZkctl(i.m.Read(h.Conf.File))
}

// foreignData reports ZooKeeper data that zkctl did not install.
func (i *inspector) foreignData(v inventory.Server, dir string, names []string) {
	about := ""
	id := i.m.Read(path.Join(dir, "myid"))
	if id != nil {
		about = fmt.Sprintf(" of the server with id %s", strings.TrimSpace(string(id)))
	}
	if i.Opts.TakeOver {
		i.find(v.Name, Warn, "", "%s holds ZooKeeper data%s (%s), which the server will use", dir, about, shortList(names))
		return
	}
	i.find(v.Name, Fail, "add --take-over to use this data (stop the other server first), or move it away",
		"%s holds ZooKeeper data%s that zkctl did not install: %s", dir, about, shortList(names))
}

func shortList(names []string) string {
	const most = 5
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}

// confDir checks that an existing zoo.cfg was written by zkctl.
func (i *inspector) confDir(v inventory.Server) {
	text := i.m.Read(v.ConfigFile())
	if text == nil || hostfile.WrittenByZkctl(text) {
		return
	}
	if i.Opts.TakeOver {
		i.find(v.Name, Warn, "", "%s, which zkctl did not write, will be replaced", v.ConfigFile())
		return
	}
	i.find(v.Name, Fail, "move it away, set another paths.confDir, or add --take-over to replace it", "%s exists, and zkctl did not write it", v.ConfigFile())
}

// foldersOf returns the directories that a server writes to, and that of its program.
func foldersOf(v inventory.Server) []string {
	dirs := append(datadir.Of(v), v.Paths.ConfDir, v.Paths.LogDir, path.Dir(v.Paths.Binary))
	if dir := spec.AuditDir(v, dirs); dir != "" {
		dirs = append(dirs, dir)
	}
	return dirs
}

func (i *inspector) writable(v inventory.Server) {
	for _, dir := range foldersOf(v) {
		switch at := i.m.PlaceOf(dir); {
		case !at.ReadOnly:
		case i.m.Facts.UID == 0 && i.State.Found[v.Name].Conf.File != "":
			i.find(v.Name, Fail, "look for errors of the disk in the kernel's log, and mount "+at.Mount+" for writing", "%s is read-only (needed for %s)", at.Mount, dir)
			i.typed("mount -o remount,rw " + shellquote.Path(at.Mount))
		default:
			i.find(v.Name, Fail, "choose a directory under paths that "+i.m.Facts.User+" can write to, or log in as another user",
				"%s is not writable by %s (needed for %s)", at.Nearest, i.m.Facts.User, dir)
		}
	}
	if h := i.State.Found[v.Name]; h.Conf.File == "" || h.Apache {
		i.closedHomes(v)
		return
	}
	if _, above := i.m.Denied(v); len(above) > 0 && !slices.Contains(foldersOf(v), above[0]) {
		i.find(v.Name, Fail, "let the server's account enter that directory", "%s", i.m.DescribeDenied(v, above))
		i.typed("chmod a+x " + shellquote.Path(above[0]))
	}
}

// closedHomes refuses new directories below one that only its owner may enter, such as /root, if the server has another account.
func (i *inspector) closedHomes(v inventory.Server) {
	user, _ := i.m.Owner(v)
	if user == "" || user == "root" {
		return
	}
	for _, above := range lists.Unique(lists.Flat(foldersOf(v), parents)) {
		if info := i.m.Stat(above); info != nil && info.Mode.IsDir() && info.Mode.Perm()&0o011 == 0 && info.Owner != user && !slices.Contains(foldersOf(v), above) {
			i.find(v.Name, Fail, "choose other directories under paths, or let "+user+" enter that one", "only %s may enter %s, and the server runs as %s", info.Owner, above, user)
		}
	}
}

// parents returns the directories above dir, without the root.
func parents(dir string) (above []string) {
	for dir = path.Dir(dir); len(dir) > 1; dir = path.Dir(dir) {
		above = append(above, dir)
	}
	return above
}

// disk checks the free space and inodes of each file system once.
func (i *inspector) disk() {
	seen := make(map[string]bool)
	for _, v := range i.m.Servers {
		for _, dir := range foldersOf(v) {
			if at := i.m.PlaceOf(dir); !seen[at.Mount] {
				seen[at.Mount] = true
				i.freeSpace(v.Name, at)
			}
		}
	}
}

func (i *inspector) freeSpace(host string, at hostfact.Place) {
	switch has := at.Mount + " has " + humanize.Size(max(at.Free, 0)) + " free"; {
	case at.Free < 0 || at.Mount == "":
		i.find(host, Warn, "check by hand: df -k "+shellquote.Path(at.Nearest), "the free space of %s is unknown", at.Nearest)
	case at.Free < gather.DiskFail:
		i.find(host, Fail, "free some space, or choose folders on another disk under paths", "%s", has)
	case at.Free < gather.DiskWarn:
		i.find(host, Warn, "use a larger disk for the data: a server stops when its disk is full", "%s", has)
	default:
		i.pass(host, "%s", has)
	}
	switch {
	case at.Inodes < 0: // a file system without a fixed number of inodes
	case at.Inodes < gather.InodesFail:
		i.find(host, Fail, "remove files there, or choose folders on another disk", "%s has %d inodes left", at.Mount, at.Inodes)
	case at.Inodes < gather.InodesWarn:
		i.find(host, Warn, "remove files there", "%s has %d inodes left", at.Mount, at.Inodes)
	}
}

// room checks that there is enough space for data that moves.
func (i *inspector) room(v inventory.Server) {
	h := i.State.Found[v.Name]
	if h.Conf.DataDir == "" || h.Data == safety.None {
		return
	}
	for _, p := range datamove.Parts(h.Current.Paths, v.Paths) {
		size, _, _ := strings.Cut(i.m.Output("du", "-sk", path.Join(p.From, "version-2")), "\t")
		need, err := strconv.ParseInt(strings.TrimSpace(size), 10, 64)
		switch at := i.m.PlaceOf(p.To); {
		case err != nil || at.Mount == "" || at.Free < 0:
			i.find(v.Name, Warn, "check by hand: du and df", "it is unknown whether the %s in %s fit into %s", p.Kind, p.From, p.To)
		case at.Free < need<<10+gather.DiskFail:
			i.find(v.Name, Fail, "free some space, or choose folders on another disk under paths",
				"the %s in %s must move to %s: they need %s, but %s are free there", p.Kind, p.From, p.To, humanize.Size(need<<10), humanize.Size(at.Free))
		default:
			i.pass(v.Name, "there is room for the %s of %s in %s", p.Kind, p.From, p.To)
		}
	}
}

// AccessScript prints those of its arguments that the current user has no permission for: "r:FILE" stands for reading a
// file, "w:FILE" for writing or creating it, and "x:DIR" for entering a directory. The last line shows that the script
// ran.
const AccessScript = `for a; do
  f=${a#?:}
  case $a in
    r:*) head -c 1 "$f" >/dev/null 2>&1 ;;
    x:*) [ -x "$f" ] ;;
    *) if [ -e "$f" ]; then [ -f "$f" ] && [ -w "$f" ]; else d=${f%/*}; [ -w "${d:-/}" ] && [ -x "${d:-/}" ]; fi ;;
  esac || printf '%s\n' "$a"
done
echo tried`

// auditPermission returns the permission that the server's account needs for the audit log, as an argument of
// AccessScript. It returns "" if the account needs none.
func (i *inspector) auditPermission(v inventory.Server) string {
	file := spec.AuditFile(v)
	if file == "" || slices.Contains(append(datadir.Of(v), v.Paths.LogDir), path.Dir(file)) {
		return "" // install makes the account the owner of these directories
	}
	dir := path.Dir(file)
	if i.m.AnyExists(dir) {
		return "w:" + file
	}
	for dir != "/" && !i.m.AnyExists(dir) { // install creates the directories below
		dir = path.Dir(dir)
	}
	return "x:" + dir
}

// denied returns the permissions (see AccessScript) that the server's account does not have, and whether the account
// exists. If it does not, the check runs as nobody.
func (i *inspector) denied(v inventory.Server, uses []string) (denied []string, exists bool) {
	user, _ := i.m.Owner(v)
	if exists = user == ""; !exists {
		exists, _ = i.m.HasAccount(v)
	}
	if !i.m.Sure() {
		return nil, exists
	}
	if !exists {
		v.Service.User, v.Service.Group = "nobody", "65534"
	}
	out, ran := strings.CutSuffix(i.m.Output(i.m.As(v, transport.Script("try the access to the directories", AccessScript, uses...))...), "tried\n")
	if !ran && exists { // without the account, nobody may be missing too
		i.Fail(&problem.Problem{Op: "check which files " + orLogin(user) + " can read", On: v.Name, Err: errors.New("no program could be run as that account"),
			Do: "run this on the host: su -s /bin/sh " + orLogin(user) + " -c true"})
	}
	return spec.SplitLines(out), exists
}

// files checks that the server's account can use the files that zoo.cfg names. The user has to copy them to the host;
// install creates only the directory of the audit log.
func (i *inspector) files(v inventory.Server) {
	keys := make(map[string]string)
	var uses []string
	for _, c := range spec.FilesRead(v) {
		if i.m.AnyExists(c.Value) {
			uses = append(uses, "r:"+c.Value)
			keys["r:"+c.Value] = c.Key
		} else if !strings.HasPrefix(c.Key, "ssl.") && !i.State.Inherits(v, c.Value) { // the check "certificates" reports the others
			i.find(v.Name, Fail, "copy it there, readable by "+orLogin(v.Service.User), "%s=%s does not exist", c.Key, c.Value)
		}
	}
	use := i.auditPermission(v)
	if use != "" {
		uses = append(uses, use)
		keys[use] = "auditlog.file"
	}
	if len(uses) == 0 {
		return
	}
	denied, exists := i.denied(v, uses)
	for _, use := range denied {
		i.deny(v, keys[use], use, exists)
	}
	if len(denied) == 0 {
		i.pass(v.Name, "%s can use the files named in zoo.cfg", orLogin(v.Service.User))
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
		what = fmt.Sprintf("%s cannot enter %s, which contains %s=%s", user, file, key, spec.AuditFile(v))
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
	if i.m.Facts.Tools["useradd"] == "" && i.m.Facts.Tools["adduser"] != "" {
		return "addgroup -S " + group + "; adduser -S -D -H -s /bin/false -G " + group + " " + user
	}
	return "groupadd --system " + group + "; useradd --system --gid " + group + " --no-create-home --shell /bin/false " + user
}

// certificates checks that the files named by ssl.* keys exist on the machine. The user has to copy them there.
func (i *inspector) certificates(v inventory.Server) {
	named := lists.Filter(spec.FilesRead(v), func(c inventory.Setting) bool { return strings.HasPrefix(c.Key, "ssl.") })
	missing := lists.Filter(named, func(c inventory.Setting) bool { return !i.m.AnyExists(c.Value) })
	for _, c := range missing {
		i.find(v.Name, Fail, "copy it there, readable by "+orLogin(v.Service.User), "%s=%s is not there", c.Key, c.Value)
	}
	if len(named) > 0 && len(missing) == 0 {
		i.pass(v.Name, "the %d files named by ssl.* keys exist", len(named))
	}
}

// orLogin returns user for messages, or a description if the server runs as the login user.
func orLogin(user string) string { return cmp.Or(user, "the user that runs the server") }
