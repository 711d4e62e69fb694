package install

import (
	"encoding/hex"
	"fmt"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/quote"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// directories checks that data directories are empty or belong to this server, and that all directories are writable.
func (i *inspector) directories() {
	for _, v := range i.m.servers {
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
}

// dataDir checks that a data directory has no files of others.
func (i *inspector) dataDir(v inventory.Server, dir string) {
	info := i.m.stat(dir)
	if info == nil {
		return
	}
	if !info.Mode.IsDir() && info.Target == "" {
		i.find(v.Name, Fail, "move it away, or choose another folder under paths", "%s is a file", dir)
		return
	}
	mark := i.m.read(datadir.MarkFile(dir))
	if string(mark) == string(datadir.Mark(v)) || i.m.hasFormerMark(v, mark) {
		return
	}
	entries := i.m.list(dir)
	names := make([]string, 0, len(entries))
	for _, e := range entries {
		if e.Name != "lost+found" && e.Name != idName && !strings.HasSuffix(e.Name, ".lock") && !transport.IsTemporary(e.Name) {
			names = append(names, e.Name)
		}
	}
	switch {
	case mark != nil:
		i.find(v.Name, Fail, "choose other directories under paths, or delete that data with its own inventory: zkctl uninstall --delete-data",
			"%s holds the data of another server: %s", dir, strings.Join(splitLines(string(mark))[1:], ", "))
	case len(names) == 0:
	case !slices.Contains(names, "version-2") && !slices.Contains(names, "myid"):
		i.find(v.Name, Fail, "move them away, or choose an empty folder under paths", "%s is not empty: %s", dir, shortList(names))
	default:
		i.foreignData(v, dir, names)
		return
	}
}

// foreignData reports ZooKeeper data that zkctl did not install.
func (i *inspector) foreignData(v inventory.Server, dir string, names []string) {
	about := ""
	id := i.m.read(path.Join(dir, "myid"))
	if id != nil {
		about = fmt.Sprintf(" of the server with id %s", strings.TrimSpace(string(id)))
	}
	if i.opts.TakeOver {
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
	text := i.m.read(v.ConfigFile())
	if text == nil || hostfile.WrittenByZkctl(text) {
		return
	}
	if i.opts.TakeOver {
		i.find(v.Name, Warn, "", "%s, which zkctl did not write, will be replaced", v.ConfigFile())
		return
	}
	i.find(v.Name, Fail, "move it away, set another paths.confDir, or add --take-over to replace it", "%s exists, and zkctl did not write it", v.ConfigFile())
}

// folders prints, for each of its arguments, the nearest existing directory at or above it, whether that is writable,
// and the free space and inodes of its file system.
const folders = `for f; do
  d=$f; while [ ! -e "$d" ] && [ "$d" != / ]; do d=$(dirname "$d"); done
  w=no; [ -d "$d" ] && [ -w "$d" ] && w=yes
  printf '%s\t%s\t%s\t%s\t%s\n' "$f" "$d" $w "$(df -Pk "$d" | tail -n 1)" "$(df -Pi "$d" 2>/dev/null | tail -n 1)"
done`

// foldersOf returns the directories that a server writes to, and that of its program.
func foldersOf(v inventory.Server) []string {
	dirs := append(datadir.Of(v), v.Paths.ConfDir, v.Paths.LogDir, path.Dir(v.Paths.Binary))
	if dir := auditDir(v, dirs); dir != "" {
		dirs = append(dirs, dir)
	}
	return dirs
}

func (i *inspector) writable(v inventory.Server) {
	for _, dir := range foldersOf(v) {
		if at := i.m.placeOf(dir); at.readOnly {
			i.find(v.Name, Fail, "choose a directory under paths that "+i.m.facts.User+" can write to, or log in as another user",
				"%s is not writable by %s (needed for %s)", at.nearest, i.m.facts.User, dir)
		}
	}
}

// disk checks the free space and inodes of each file system once.
func (i *inspector) disk() {
	seen := map[string]bool{"": true}
	for _, v := range i.m.servers {
		for _, dir := range foldersOf(v) {
			if at := i.m.placeOf(dir); !seen[at.mount] {
				seen[at.mount] = true
				i.freeSpace(v.Name, at)
			}
		}
	}
}

func (i *inspector) freeSpace(host string, at place) {
	switch has := at.mount + " has " + humanize.Size(max(at.free, 0)) + " free"; {
	case at.free < 0:
		i.find(host, Warn, "check by hand: df -k "+quote.Path(at.mount), "the free space of %s is unknown", at.mount)
	case at.free < diskFail:
		i.find(host, Fail, "free some space, or choose folders on another disk under paths", "%s", has)
	case at.free < diskWarn:
		i.find(host, Warn, "use a larger disk for the data: a server stops when its disk is full", "%s", has)
	default:
		i.pass(host, "%s", has)
	}
	switch {
	case at.inodes < 0: // a file system without a fixed number of inodes
	case at.inodes < inodesFail:
		i.find(host, Fail, "remove files there, or choose folders on another disk", "%s has %d inodes left", at.mount, at.inodes)
	case at.inodes < inodesWarn:
		i.find(host, Warn, "remove files there", "%s has %d inodes left", at.mount, at.inodes)
	}
}

// listening prints the kernel's table of listening sockets, and the processes that hold those on the ports given in hex
// as $1 (a pattern such as 0885|0B48). It does not start a program for each process of the host, because there may be
// thousands.
const listening = `t=$(cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | awk -v p="^($1)$" '$4=="0A" {n=split($2,a,":"); if (a[n] ~ p) print "socket", a[1], a[n], $10}' | sort -u)
[ -n "$t" ] || exit 0
echo "$t"
ls -ln /proc/[0-9]*/fd 2>/dev/null | awk -v wanted="$(echo "$t" | awk '{printf "%s ", $4}')" '
  BEGIN {n=split(wanted, a, " "); for (i=1; i<=n; i++) w[a[i]]=1}
  /^\/proc\/[0-9]+\/fd:$/ {split($0, p, "/"); next}
  match($0, /socket:\[[0-9]+\]$/) {i=substr($0, RSTART+8, RLENGTH-9); if (i in w) print i, p[3]}' |
while read -r i p; do echo "holder $i $p $(tr '\0' ' ' <"/proc/$p/cmdline")"; done; :`

// wantedPort is a port that a server needs.
type wantedPort struct {
	server inventory.Server
	what   string
	port   int
}

func portsOf(v inventory.Server) []wantedPort {
	var ports []wantedPort
	if p := plainPort(v); p != 0 {
		ports = append(ports, wantedPort{v, "client", p})
	}
	ports = append(ports, wantedPort{v, "quorum", v.Ports.Quorum}, wantedPort{v, "election", v.Ports.Election})
	for _, key := range []string{"secureClientPort", "admin.serverPort", "metricsProvider.httpPort"} {
		if text, ok := v.Config.Get(key); ok {
			if port, err := strconv.Atoi(text); err == nil && port > 0 {
				ports = append(ports, wantedPort{v, key, port})
			}
		}
	}
	return ports
}

// ports checks that each port is free or in use by its own server.
func (i *inspector) ports() {
	for _, v := range i.m.servers {
		table, own, free := i.m.listeners(portNumbers(v)), i.m.process(v).PID, true
		for _, w := range portsOf(v) {
			free = i.port(w, table, own) && free
		}
		if client, _ := v.ClientPort(); free {
			i.pass(v.Name, "%d, %d, %d: %s", client, v.Ports.Quorum, v.Ports.Election, map[bool]string{true: "free", false: "held by this server"}[own == 0])
		}
	}
}

// port checks one port and reports whether the server can use it.
func (i *inspector) port(w wantedPort, table []Listener, own int) bool {
	for _, l := range table {
		if l.Port != w.port || !overlaps(l.Address, i.bindAddress(w)) {
			continue
		}
		switch {
		case l.PID == own && own != 0, driver.RunsServer(strings.Fields(l.Command), w.server.ConfigFile()):
		case l.PID == 0:
			i.find(w.server.Name, Fail, fmt.Sprintf("find its process as root (ss -ltnp), or choose another port: ports.%s", w.what),
				"%s port %d is in use by a process of another user", w.what, w.port)
			return false
		default:
			i.find(w.server.Name, Fail, fmt.Sprintf("stop it, or choose another port under ports for %s", w.server.Name),
				"%s port %d is in use by process %d: %s", w.what, w.port, l.PID, shorten(l.Command))
			return false
		}
	}
	return true
}

// bindAddress returns the address at which a server will listen on a port, or "" for every address.
func (i *inspector) bindAddress(w wantedPort) string {
	if w.what == "client" {
		address, _ := w.server.Config.Get("clientPortAddress")
		return address
	}
	if all, _ := w.server.Config.Get(listenOnAllKey); all == "true" || i.hosts.listensOnAll(w.server) || w.what != "quorum" && w.what != "election" {
		return ""
	}
	return w.server.Address
}

// overlaps reports whether a listener at address a prevents one at b. A host name may resolve to any address.
func overlaps(a net.IP, b string) bool {
	ip := net.ParseIP(b)
	return a == nil || a.IsUnspecified() || ip == nil || ip.IsUnspecified() || a.Equal(ip)
}

func shorten(s string) string {
	if len(s) > 100 {
		return s[:100] + " ..."
	}
	return s
}

// parseListening parses the output of the script listening.
func parseListening(out string) (all []Listener) {
	byInode := make(map[string]int) // all sockets come before their holders
	for line := range strings.Lines(out) {
		f := strings.Fields(line)
		if len(f) < 3 {
			continue
		}
		if at, ok := byInode[f[1]]; ok && f[0] == "holder" {
			all[at].PID, _ = strconv.Atoi(f[2]) // 0 stands for an unknown process
			all[at].Command = strings.Join(f[3:], " ")
		} else if port, err := strconv.ParseUint(f[2], 16, 16); err == nil && len(f) == 4 && f[0] == "socket" {
			byInode[f[3]] = len(all)
			all = append(all, Listener{Address: kernelIP(f[1]), Port: int(port)})
		}
	}
	return all
}

// kernelIP parses an address in /proc/net/tcp: 32-bit words in the host's byte order (little-endian).
func kernelIP(text string) net.IP {
	b, err := hex.DecodeString(text)
	if err != nil || len(b)%4 != 0 {
		return nil
	}
	for w := 0; w < len(b); w += 4 {
		slices.Reverse(b[w : w+4])
	}
	return net.IP(b)
}

// otherServers prints the command lines of all ZooKeeper servers on a machine.
const otherServers = `for p in $(grep -lsaF -e org.apache.zookeeper.server -e start-foreground /proc/[0-9]*/cmdline); do echo "$(tr '\0' ' ' <"$p")"; done 2>/dev/null; :`

// foreign reports other ZooKeeper servers on the machine.
func (i *inspector) foreign() {
	out := i.m.script(otherServers)
	java, ours := 0, 0
	for line := range strings.Lines(out) {
		words := strings.Fields(line)
		if len(words) < 2 || i.oneOfOurs(words) {
			continue
		}
		switch {
		case slices.ContainsFunc(words, func(w string) bool { return strings.HasPrefix(w, "org.apache.zookeeper.server.") }):
			java++
			i.find(i.m.name, Warn, "stop it before you use its ports or data; or: "+adoptAdvice, "Apache ZooKeeper runs on this machine, with %s", words[len(words)-1])
		case words[1] == "server":
			ours++
		}
	}
	switch {
	case ours > 0:
		i.pass(i.m.name, "%d other zkctl servers run here", ours)
	case java == 0:
		i.pass(i.m.name, "none runs here")
	}
}

// oneOfOurs reports whether a command line belongs to a server of the inventory, or to this search.
func (i *inspector) oneOfOurs(words []string) bool {
	return words[0] == "grep" || words[0] == "/bin/sh" || slices.ContainsFunc(i.hosts.servers, func(v inventory.Server) bool { return driver.RunsServer(words, v.ConfigFile()) })
}

// network checks that this machine can reach the quorum and election ports of the others.
func (i *inspector) network() {
	var pairs, names []string
	for _, o := range i.hosts.servers {
		if o.Machine() != i.m.servers[0].Machine() && !i.hosts.isAway(o) {
			pairs, names = append(pairs, o.Address, strconv.Itoa(o.Ports.Quorum), o.Address, strconv.Itoa(o.Ports.Election)), append(names, o.Name, o.Name)
		}
	}
	if len(names) == 0 {
		return
	}
	results, good := i.m.knock(pairs...), 0
	for n, name := range names {
		host, port := pairs[2*n], pairs[2*n+1]
		if result := results[host+" "+port]; result == "open" || result == "refused" { // refused: the host answers, but no server runs yet
			good++
		} else if result != "" {
			i.find(i.m.name, Fail, "open the ports in the firewall between the hosts, or fix the address in the inventory",
				"port %s of %s (%s) is not reachable from here: %s", port, name, host, result)
		}
	}
	if results == nil {
		i.find(i.m.name, Warn, "check by hand that the quorum and election ports of the others are reachable", "not checked: this needs bash and timeout")
	} else if good == len(names) {
		i.pass(i.m.name, "the quorum and election ports of the others are reachable")
	}
}
