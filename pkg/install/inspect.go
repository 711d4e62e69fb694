package install

import (
	"context"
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
	"github.com/zkctl/zkctl/pkg/install/internal/probe"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// directories checks that data directories are empty or belong to this server, and that all directories are writable.
func (i *inspector) directories(ctx context.Context) error {
	for _, v := range i.m.servers {
		before := len(i.out)
		for _, d := range datadir.Of(v) {
			if err := i.dataDir(ctx, v, d); err != nil {
				return err
			}
		}
		if err := i.confDir(ctx, v); err != nil {
			return err
		}
		if err := i.writable(ctx, v); err != nil {
			return err
		}
		if len(i.out) == before {
			i.pass(v.Name, "%s: writable, and empty or with this server's data", strings.Join(datadir.Of(v), ", "))
		}
	}
	return nil
}

// dataDir checks that a data directory has no files of others.
func (i *inspector) dataDir(ctx context.Context, v inventory.Server, dir string) error {
	info, err := hostfile.Stat(ctx, i.m.host, dir)
	if err != nil || info == nil {
		return err
	}
	if !info.Mode.IsDir() && info.Target == "" {
		i.find(v.Name, Fail, "move it away, or choose another folder under paths", "%s is a file", dir)
		return nil
	}
	mark, err := hostfile.Read(ctx, i.m.host, datadir.MarkFile(dir))
	if err != nil || string(mark) == string(datadir.Mark(v)) || i.m.hasFormerMark(v, mark) {
		return err
	}
	entries, err := i.m.host.ReadDir(ctx, dir)
	if err != nil {
		return err
	}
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
		return i.foreignData(ctx, v, dir, names)
	}
	return nil
}

// foreignData reports ZooKeeper data that zkctl did not install.
func (i *inspector) foreignData(ctx context.Context, v inventory.Server, dir string, names []string) error {
	about := ""
	id, err := hostfile.Read(ctx, i.m.host, path.Join(dir, "myid"))
	if err != nil {
		return err
	}
	if id != nil {
		about = fmt.Sprintf(" of the server with id %s", strings.TrimSpace(string(id)))
	}
	if i.opts.TakeOver {
		i.find(v.Name, Warn, "", "%s holds ZooKeeper data%s (%s), which the server will use", dir, about, shortList(names))
		return nil
	}
	i.find(v.Name, Fail, "add --take-over to use this data (stop the other server first), or move it away",
		"%s holds ZooKeeper data%s that zkctl did not install: %s", dir, about, shortList(names))
	return nil
}

func shortList(names []string) string {
	const most = 5
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}

// confDir checks that an existing zoo.cfg was written by zkctl.
func (i *inspector) confDir(ctx context.Context, v inventory.Server) error {
	text, err := hostfile.Read(ctx, i.m.host, v.ConfigFile())
	if err != nil || text == nil || hostfile.WrittenByZkctl(text) {
		return err
	}
	if i.opts.TakeOver {
		i.find(v.Name, Warn, "", "%s, which zkctl did not write, will be replaced", v.ConfigFile())
		return nil
	}
	i.find(v.Name, Fail, "move it away, set another paths.confDir, or add --take-over to replace it", "%s exists, and zkctl did not write it", v.ConfigFile())
	return nil
}

// folders prints, for each of its arguments, the nearest existing directory at or above it, whether that is writable,
// and the free space and inodes of its file system.
const folders = `for f; do
  d=$f; while [ ! -e "$d" ] && [ "$d" != / ]; do d=$(dirname "$d"); done
  w=no; [ -d "$d" ] && [ -w "$d" ] && w=yes
  printf '%s\t%s\t%s\t%s\t%s\n' "$f" "$d" $w "$(df -Pk "$d" | tail -n 1)" "$(df -Pi "$d" 2>/dev/null | tail -n 1)"
done`

// folder is a line of that output.
type folder struct {
	path, nearest string
	writable      bool
	space, inodes []string // the fields of df
}

// folders returns this information for all directories of the machine's servers. It runs the script once.
func (i *inspector) folders(ctx context.Context) (map[string]folder, error) {
	if i.looked != nil {
		return i.looked, nil
	}
	argv := []string{"/bin/sh", "-c", folders, "sh"}
	for _, v := range i.m.servers {
		argv = append(argv, foldersOf(v)...)
	}
	out, err := i.m.output(ctx, argv...)
	if err != nil {
		return nil, err
	}
	i.looked = make(map[string]folder)
	for line := range strings.Lines(out) {
		if f := strings.Split(strings.TrimSuffix(line, "\n"), "\t"); len(f) == 5 {
			i.looked[f[0]] = folder{f[0], f[1], f[2] == "yes", strings.Fields(f[3]), strings.Fields(f[4])}
		}
	}
	return i.looked, nil
}

// foldersOf returns the directories that a server writes to, and that of its program.
func foldersOf(v inventory.Server) []string {
	dirs := append(datadir.Of(v), v.Paths.ConfDir, v.Paths.LogDir, path.Dir(v.Paths.Binary))
	if dir := auditDir(v, dirs); dir != "" {
		dirs = append(dirs, dir)
	}
	return dirs
}

func (i *inspector) writable(ctx context.Context, v inventory.Server) error {
	looked, err := i.folders(ctx)
	if err != nil {
		return err
	}
	for _, dir := range foldersOf(v) {
		if f, ok := looked[dir]; ok && !f.writable {
			i.find(v.Name, Fail, "choose a directory under paths that "+i.m.facts.User+" can write to, or log in as another user",
				"%s is not writable by %s (needed for %s)", f.nearest, i.m.facts.User, dir)
		}
	}
	return nil
}

// disk checks the free space and inodes of each file system once.
func (i *inspector) disk(ctx context.Context) error {
	looked, err := i.folders(ctx)
	if err != nil {
		return err
	}
	seen := make(map[string]bool)
	for _, v := range i.m.servers {
		for _, d := range foldersOf(v) {
			if f := looked[d]; len(f.space) > 5 && !seen[f.space[0]+f.space[5]] {
				seen[f.space[0]+f.space[5]] = true
				i.freeSpace(v.Name, f.space, f.inodes)
			}
		}
	}
	return nil
}

// freeSpace checks a line of df: device, total, used, free, percent, mount point.
func (i *inspector) freeSpace(host string, space, inodes []string) {
	kib, err := strconv.ParseInt(space[3], 10, 64)
	if err != nil {
		i.find(host, Warn, "check by hand: df -k "+quote.Path(space[5]), "the free space of %s is unknown (df prints %q)", space[5], space[3])
		return
	}
	free := kib << 10
	outcome, remedy := Pass, ""
	switch {
	case free < diskFail:
		outcome, remedy = Fail, "free some space, or choose folders on another disk under paths"
	case free < diskWarn:
		outcome, remedy = Warn, "use a larger disk for the data: a server stops when its disk is full"
	}
	i.find(host, outcome, remedy, "%s has %s free", space[5], humanize.Size(free))
	if len(inodes) < 6 || inodes[1] == "0" || inodes[1] == "-" {
		return // a file system without a fixed number of inodes
	}
	left, err := strconv.ParseInt(inodes[3], 10, 64)
	switch {
	case err != nil:
	case left < inodesFail:
		i.find(host, Fail, "remove files there, or choose folders on another disk", "%s has %d inodes left", space[5], left)
	case left < inodesWarn:
		i.find(host, Warn, "remove files there", "%s has %d inodes left", space[5], left)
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
func (i *inspector) ports(ctx context.Context) error {
	var wanted []wantedPort
	var patterns []string
	for _, v := range i.m.servers {
		for _, w := range portsOf(v) {
			wanted = append(wanted, w)
			patterns = append(patterns, fmt.Sprintf("%04X", w.port))
		}
	}
	out, err := i.m.output(ctx, "/bin/sh", "-c", listening, "sh", strings.Join(patterns, "|"))
	if err != nil {
		return err
	}
	table := parseListening(out)
	for _, v := range i.m.servers {
		st, err := i.m.process(ctx, v)
		if err != nil {
			return err
		}
		free := true
		for _, w := range wanted {
			if w.server.Name == v.Name {
				free = i.port(w, table, st.PID) && free
			}
		}
		if free {
			client, _ := v.ClientPort()
			i.pass(v.Name, "%d, %d, %d: %s", client, v.Ports.Quorum, v.Ports.Election, map[bool]string{true: "free", false: "held by this server"}[st.PID == 0])
		}
	}
	return nil
}

// port checks one port and reports whether the server can use it.
func (i *inspector) port(w wantedPort, table []listener, own int) bool {
	for _, l := range table {
		if l.port != w.port || !overlaps(l.address, i.bindAddress(w)) {
			continue
		}
		switch {
		case l.pid == own && own != 0, driver.RunsServer(strings.Fields(l.command), w.server.ConfigFile()):
		case l.pid == 0:
			i.find(w.server.Name, Fail, fmt.Sprintf("find its process as root (ss -ltnp), or choose another port: ports.%s", w.what),
				"%s port %d is in use by a process of another user", w.what, w.port)
			return false
		default:
			i.find(w.server.Name, Fail, fmt.Sprintf("stop it, or choose another port under ports for %s", w.server.Name),
				"%s port %d is in use by process %d: %s", w.what, w.port, l.pid, shorten(l.command))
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

// listener is a listening socket and its process. The pid is 0 if the process is unknown.
type listener struct {
	address net.IP
	port    int
	pid     int
	command string
}

// parseListening parses the output of the script listening.
func parseListening(out string) []listener {
	type holder struct {
		pid     int
		command string
	}
	holders := make(map[string]holder)
	for line := range strings.Lines(out) {
		if f := strings.Fields(line); len(f) > 2 && f[0] == "holder" {
			pid, err := strconv.Atoi(f[2])
			if err == nil {
				holders[f[1]] = holder{pid, strings.Join(f[3:], " ")}
			}
		}
	}
	var all []listener
	for line := range strings.Lines(out) {
		f := strings.Fields(line)
		if len(f) != 4 || f[0] != "socket" {
			continue
		}
		port, err := strconv.ParseUint(f[2], 16, 16)
		if err != nil {
			continue
		}
		h := holders[f[3]]
		all = append(all, listener{kernelIP(f[1]), int(port), h.pid, h.command})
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
func (i *inspector) foreign(ctx context.Context) error {
	out, err := i.m.output(ctx, "/bin/sh", "-c", otherServers, "sh")
	if err != nil {
		return err
	}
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
	return nil
}

// oneOfOurs reports whether a command line belongs to a server of the inventory, or to this search.
func (i *inspector) oneOfOurs(words []string) bool {
	return words[0] == "grep" || words[0] == "/bin/sh" || slices.ContainsFunc(i.hosts.servers, func(v inventory.Server) bool { return driver.RunsServer(words, v.ConfigFile()) })
}

// network checks that this machine can reach the quorum and election ports of the others.
func (i *inspector) network(ctx context.Context) error {
	argv := []string{"/bin/sh", "-c", probe.Script, "sh"}
	names := make(map[string]string)
	for _, o := range i.hosts.servers {
		if o.Machine() == i.m.servers[0].Machine() || i.hosts.isAway(o) {
			continue
		}
		for _, port := range []int{o.Ports.Quorum, o.Ports.Election} {
			text := strconv.Itoa(port)
			names[o.Address+" "+text] = o.Name
			argv = append(argv, o.Address, text)
		}
	}
	if len(names) == 0 {
		return nil
	}
	res, err := i.m.host.Run(ctx, transport.Command{Argv: argv, Reads: true})
	if err != nil {
		return err
	}
	good := 0
	for line := range strings.Lines(string(res.Stdout)) {
		f := strings.SplitN(strings.TrimSpace(line), " ", 3)
		switch {
		case f[0] == "unable":
			i.find(i.m.name, Warn, "check by hand that the quorum and election ports of the others are reachable", "not checked: this needs bash and timeout")
			return nil
		case len(f) < 3:
		case f[2] == "open" || f[2] == "refused": // refused: the host answers, but no server runs yet
			good++
		default:
			i.find(i.m.name, Fail, "open the ports in the firewall between the hosts, or fix the address in the inventory",
				"port %s of %s (%s) is not reachable from here: %s", f[1], names[f[0]+" "+f[1]], f[0], f[2])
		}
	}
	if good == len(names) {
		i.pass(i.m.name, "the quorum and election ports of the others are reachable")
	}
	return nil
}
