package doctor

import (
	"fmt"
	"net"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/advice"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/shellquote"
)

// ShellOn returns how a shell command is run as root on the host with an address, such as "ssh zk3 sudo". If that is this
// host, it returns here. It is for [Server.There] without an inventory.
func ShellOn(address, here string) string {
	host, _, err := net.SplitHostPort(address)
	if ip := net.ParseIP(host); err != nil || host == "" || host == "localhost" || ip.IsLoopback() {
		return here
	}
	return "ssh " + shellquote.Operand(host) + " sudo"
}

// login returns the command that logs in to the host of the server, or "" if that is this host.
func (s Server) login() string {
	if !strings.HasPrefix(s.There, "ssh ") {
		return ""
	}
	return strings.TrimSuffix(s.There, " sudo")
}

// quoted is a part of a command that has its quotes already.
type quoted string

// on returns a shell command that runs on the host of the server. Each argument of type string becomes one word.
func (s Server) on(format string, args ...any) string {
	args = slices.Clone(args)
	for i, a := range args {
		if text, ok := a.(string); ok {
			args[i] = shellquote.Path(text)
		}
	}
	return advice.On(s.There, fmt.Sprintf(format, args...))
}

// managed reports whether zkctl can change the server from here: an inventory names it, and zkctl installed it. If its host
// was not read, it is like the others.
func (f Facts) managed(s Server) bool {
	if s.Adopted {
		return false
	}
	if f.Inventory == "" || s.Host == nil {
		return f.Inventory != ""
	}
	if s.Host.Err == nil {
		return !s.Host.Apache
	}
	others := f.read()
	return len(others) == 0 || slices.ContainsFunc(others, func(o Server) bool { return !o.Host.Apache })
}

// operated reports whether zkctl can start, stop and purge the server from here.
func (f Facts) operated(s Server) bool { return f.managed(s) || s.Adopted }

// adopted reports whether the inventory has a server of Apache ZooKeeper.
func (f Facts) adopted() bool {
	return slices.ContainsFunc(f.Servers, func(s Server) bool { return s.Adopted })
}

// start returns the command that starts a server.
func (f Facts) start(s Server) string {
	switch {
	case f.operated(s):
		return "zkctl start " + f.Inventory + " --only " + s.Name
	case s.Host != nil && s.Host.Unit.Name != "":
		return s.on("systemctl restart %s", s.Host.Unit.Name)
	case s.Host != nil && s.Host.Apache:
		return s.on("%s start", s.script("zkServer.sh"))
	case s.Host != nil:
		return s.on("%s server start --config %s", s.zkctl(), s.Host.Config.File)
	}
	return f.doctor(s)
}

// stop returns the command that stops a server, or "" if nothing is known that would start it. A server that failed needs it
// before its files change, because systemd starts it again every few seconds.
func (f Facts) stop(s Server) string {
	switch {
	case f.operated(s) && s.lostWrites() == "": // else zkctl refuses
		return "zkctl stop " + f.Inventory + " --only " + s.Name
	case s.Host != nil && s.Host.Unit.Name != "":
		return s.on("systemctl stop %s", s.Host.Unit.Name)
	}
	return ""
}

// setAside returns the commands that stop a server and rename its version-2 directories. The new name has the reason and the
// time, because mv would move them into the directories of an earlier repair.
func (f Facts) setAside(s Server, reason string) []string {
	out := commands(f.stop(s))
	for _, dir := range s.Host.DataDirs {
		from := path.Join(dir, "version-2")
		out = append(out, s.on("mv %s %s", from, from+"."+reason+f.At.UTC().Format("-20060102T150405Z")))
	}
	return out
}

// rejoin returns the commands with which a server of zkctl copies the data of the others. It keeps what it replaces.
func (f Facts) rejoin(s Server) []string {
	return commands(f.stop(s), s.on("%s server rejoin --config %s --yes", s.zkctl(), s.Host.Config.File), f.start(s))
}

// doctor returns the command that also reads the host of a server. Without an inventory, it runs there. Hosts of Apache
// ZooKeeper have no zkctl, so there it is only the login.
func (f Facts) doctor(s Server) string {
	switch {
	case s.Host != nil && s.Host.Err != nil:
		return s.login()
	case f.Inventory != "":
		return "zkctl doctor " + f.Inventory
	case f.apache(s):
		return s.login()
	case s.There == "":
		return "zkctl doctor"
	}
	return s.on("%s doctor", s.zkctl())
}

// apache reports whether the server is Apache ZooKeeper's. If it does not answer, it is like those that do.
func (f Facts) apache(s Server) bool {
	if s.Host != nil && s.Host.Err == nil {
		return s.Host.Apache
	}
	ours := Server.ours
	if s.Status.Version != "" {
		return !ours(s)
	}
	return !slices.ContainsFunc(f.Servers, ours) && slices.ContainsFunc(f.Servers, func(o Server) bool { return o.Status.Version != "" })
}

// zkctl returns the program on the host of the server. sudo may not search its directory.
func (s Server) zkctl() string {
	if s.Host != nil && s.Host.Binary != "" {
		return s.Host.Binary
	}
	return "/usr/local/bin/zkctl"
}

// script returns the path of a script of Apache ZooKeeper. Its directory is rarely in the PATH of a shell.
func (s Server) script(name string) string { return path.Join(path.Dir(s.Host.Binary), name) }

// edit returns the command that edits a file on the host of the server.
func (s Server) edit(file string) string {
	command := s.on("vi %s", file)
	if rest, ok := strings.CutPrefix(command, "ssh "); ok {
		return "ssh -t " + strings.TrimPrefix(rest, "-t ") // an editor needs a terminal
	}
	return command
}

// write returns the command that writes a plain word into a file on the host of the server. The redirection needs a shell
// of its own, which runs as root.
func (s Server) write(word, file string) string {
	script := "echo " + word + " >" + shellquote.Script(file)
	if shellquote.Word(file) == file {
		return s.on("sh -c %s", quoted(`"`+script+`"`))
	}
	return s.on("sh -c %s", script)
}

// log returns the command that shows the end of the server's log.
func (s Server) log() string {
	switch {
	case s.Host == nil:
		return ""
	case s.Host.Log.File != "":
		return s.on("tail -n 50 %s", s.Host.Log.File)
	case s.Host.Unit.Name != "":
		return s.on("journalctl -n 50 -u %s", s.Host.Unit.Name)
	}
	return ""
}

// purge returns the command that deletes old snapshots and logs.
func (f Facts) purge(s Server) string {
	switch {
	case f.operated(s):
		return "zkctl purge " + f.Inventory
	case s.Host != nil && s.Host.Apache:
		return s.on("%s -n 3", s.script("zkCleanup.sh"))
	case s.Host != nil:
		return s.on("%s purge --config %s", s.zkctl(), s.Host.Config.File)
	}
	return ""
}

// word returns the command that asks the servers for a four-letter word.
func (f Facts) word(word string, s Server) string {
	return "zkctl 4lw " + f.ask(s) + " " + word
}

// largest returns the command that shows the largest znodes, or with writes the paths with the largest writes.
func (s Server) largest(writes bool) string {
	if s.Host == nil || s.Host.Apache || len(s.Host.DataDirs) == 0 {
		return ""
	}
	if dirs := s.Host.DataDirs; writes {
		return s.on("%s txnlog stats %s", s.zkctl(), dirs[len(dirs)-1])
	}
	return s.on("%s snapshot stats %s", s.zkctl(), s.Host.DataDirs[0])
}

// commands returns the commands that are not empty.
func commands(list ...string) []string {
	return lists.Filter(list, func(c string) bool { return c != "" })
}

// showing has the beginnings of the suggested commands that change nothing.
const showing = "tail,journalctl,top,iostat,pgrep,cat,ss,timedatectl,openssl," +
	"doctor,status,plan,history,events,logs,4lw,watches,clients,sessions,ping,znode ls,znode stat,snapshot,txnlog"

// OnlyShows reports whether the commands of the finding end without a repair. The repair then needs a decision or work by
// hand, and is the end of the advice.
func (x Finding) OnlyShows() bool {
	if len(x.Commands) == 0 {
		return true
	}
	words := shellquote.Fields(x.Commands[len(x.Commands)-1])
	if len(words) > 0 && words[0] == "ssh" {
		words = strings.Fields(strings.ReplaceAll(strings.Join(afterLogin(words[1:]), " "), "'", ""))
	}
	for len(words) > 0 && (words[0] == "sudo" || strings.Contains(words[0], "zkctl")) {
		words = words[1:]
	}
	line := strings.Join(words, " ") + " "
	return len(words) == 0 || slices.Contains(words, "--dry-run") ||
		slices.ContainsFunc(strings.Split(showing, ","), func(start string) bool { return strings.HasPrefix(line, start+" ") })
}

// afterLogin returns the arguments of ssh that follow its options and the host.
func afterLogin(args []string) []string {
	for len(args) > 1 && strings.HasPrefix(args[0], "-") {
		if args[0] != "-t" && args[0] != "--" {
			args = args[1:] // the value of the option
		}
		args = args[1:]
	}
	return args[min(1, len(args)):]
}
