package install

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/zkctl/zkctl/internal/quote"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// earlier is ZooKeeper data on a host that does not belong to a server of the inventory. It comes from an installation
// by hand, from a package, or from zkctl with other paths.
type earlier struct {
	conf    hostConfig
	sources []string // where it was found
	runs    bool     // its server runs
	id      string   // "" without a myid file
	server  string   // the name of its server if that is of this ensemble, and the inventory does not have it
	zxid    int64
}

// searchScript prints hints to a zoo.cfg or to data: lines of units and boot scripts that mention ZooKeeper, the
// command lines of its processes, and the usual files and directories.
const searchScript = `units=$(grep -lsiE 'zookeeper|zkServer|zkctl server' /etc/systemd/system/*.service /run/systemd/system/*.service /lib/systemd/system/*.service /usr/lib/systemd/system/*.service /etc/init.d/* /etc/cron.d/* /etc/default/zookeeper 2>/dev/null)
for f in $units; do grep -sE '^[^#]*/' "$f" | while read -r line; do printf 'line\t%s\t%s\n' "$f" "$line"; done; done
for p in $(grep -lsaE -e 'org.apache.zookeeper.server' -e 'start-foreground' /proc/[0-9]*/cmdline 2>/dev/null); do
  d=${p%/cmdline}; printf 'process\t%s\t%s\t%s\n' "${d#/proc/}" "$(tr '\0\n\t' '   ' <"$p" 2>/dev/null)" "$(readlink "$d/cwd")"
done
for f in /etc/zookeeper/conf/zoo.cfg /etc/zookeeper/zoo.cfg /opt/*/conf/zoo.cfg /usr/local/*/conf/zoo.cfg /srv/*/conf/zoo.cfg /opt/zookeeper/zoo.cfg /etc/kafka/zookeeper.properties /opt/kafka/config/zookeeper.properties; do
  [ -f "$f" ] && printf 'conf\t%s\t\n' "$f"
done
for d in /var/lib/zookeeper /var/lib/zookeeper/data /var/lib/zkctl/zkdata /data/zookeeper /data/zk /data/zkdata /opt/zookeeper/data /opt/zookeeper/zkdata /srv/zookeeper /var/zookeeper /usr/local/zookeeper/data /tmp/zookeeper; do
  [ -d "$d/version-2" ] && printf 'data\t%s\t\n' "$d"
done; :`

// lead is a zoo.cfg, or a data directory without one, and where it was found.
type lead struct {
	conf, data string
	source     string
	process    bool
	command    string // of the process
	dir        string // its working directory; "" if unknown
}

// parseLeads parses the output of searchScript.
func parseLeads(out string) []lead {
	var leads []lead
	for line := range strings.Lines(out) {
		f := strings.SplitN(strings.TrimSuffix(line, "\n"), "\t", 3)
		if len(f) != 3 {
			continue
		}
		switch f[0] {
		case "conf":
			leads = append(leads, lead{conf: f[1], source: f[1]})
		case "data":
			leads = append(leads, lead{data: f[1], source: f[1]})
		case "line":
			for _, file := range configsIn(f[2]) {
				leads = append(leads, lead{conf: file, source: f[1]})
			}
		case "process":
			command, dir, _ := strings.Cut(f[2], "\t")
			program, _, _ := strings.Cut(strings.TrimSpace(command), " ")
			if base := path.Base(program); !strings.Contains(base, "java") && !strings.Contains(base, "zkctl") {
				continue // a shell or grep with these words in its command line, such as this search
			}
			for _, file := range processConfigs(command, dir) {
				leads = append(leads, lead{conf: file, source: "process " + f[1], process: true, command: command, dir: dir})
			}
		}
	}
	return leads
}

// processConfigs returns the configuration files of a process that works in dir. That of Apache's server is its last
// argument, which may have any name.
func processConfigs(command, dir string) []string {
	words := strings.Fields(command)
	if n := len(words); n > 1 && strings.HasPrefix(words[n-2], "org.apache.zookeeper.server.") {
		if path.IsAbs(words[n-1]) {
			return words[n-1:]
		}
		if dir != "" {
			return []string{path.Join(dir, words[n-1])}
		}
	}
	return configsIn(command)
}

// configsIn returns the configuration files that a command line or a line of a unit refers to. zkServer.sh uses its own
// by default.
func configsIn(line string) []string {
	words := strings.FieldsFunc(line, func(c rune) bool { return strings.ContainsRune(" \t'\"=", c) })
	var out []string
	for i, w := range words {
		if !strings.HasPrefix(w, "/") {
			continue
		}
		before := ""
		if i > 0 {
			before = words[i-1]
		}
		switch {
		case strings.HasSuffix(w, ".cfg") || strings.HasSuffix(w, ".properties") && !strings.Contains(w, "log"):
			out = append(out, w)
		case path.Base(w) == "zkServer.sh":
			out = append(out, path.Join(path.Dir(path.Dir(w)), "conf", "zoo.cfg"))
		case before == "--config" || strings.HasSuffix(before, "ZOOCFGDIR"):
			out = append(out, path.Join(w, "zoo.cfg"))
		}
	}
	return out
}

// search finds earlier installations with data on a machine. It skips directories that belong to servers of the
// inventory or to other ensembles of zkctl.
func (s *Session) search(ctx context.Context, m *machine) ([]*earlier, error) {
	out, err := m.output(ctx, "/bin/sh", "-c", searchScript, "sh")
	if err != nil {
		return nil, err
	}
	var ours []string
	for _, v := range s.servers {
		if v.Machine() == m.servers[0].Machine() {
			ours = append(append(ours, datadir.Of(v)...), datadir.Of(m.installed(v))...)
		}
	}
	var found []*earlier
	for _, l := range parseLeads(out) {
		conf := hostConfig{dataDir: l.data, dataLogDir: l.data}
		if l.conf != "" {
			if conf, err = m.readHostConfig(ctx, l.conf); err != nil {
				return nil, err
			}
		}
		if conf.dataDir == "" || slices.Contains(ours, conf.dataDir) {
			continue
		}
		at := slices.IndexFunc(found, func(e *earlier) bool { return slices.Contains(e.conf.dirs(), conf.dataDir) })
		if at >= 0 {
			if e := found[at]; !slices.Contains(e.sources, l.source) {
				e.sources, e.runs = append(e.sources, l.source), e.runs || l.process
			}
			continue
		}
		e, err := s.inspectEarlier(ctx, m, conf)
		if err != nil {
			return nil, err
		}
		if e != nil && (e.server == "" || l.process) { // former servers only matter while they run
			e.sources, e.runs = []string{l.source}, l.process
			found = append(found, e)
		}
	}
	return found, nil
}

// inspectEarlier reads the data directories of an installation. It returns nil if there is no data, or if it belongs to
// another ensemble of zkctl.
func (s *Session) inspectEarlier(ctx context.Context, m *machine, conf hostConfig) (*earlier, error) {
	files, err := datadir.List(ctx, m.host, conf.dirs())
	if err != nil || files.Data != safety.Held {
		return nil, err
	}
	mark, err := hostfile.Read(ctx, m.host, markFile(conf.dataDir))
	if err != nil {
		return nil, err
	}
	former := ""
	if mark != nil && !slices.ContainsFunc(s.servers, func(v inventory.Server) bool { return string(markOf(v)) == string(mark) }) {
		if former = nameIn(mark, s.servers[0]); former == "" {
			return nil, nil
		}
	}
	id, err := hostfile.Read(ctx, m.host, path.Join(conf.dataDir, "myid"))
	if err != nil {
		return nil, err
	}
	zxid := files.Zxid
	if last, err := m.lastZxid(ctx, path.Join(conf.dataLogDir, "version-2")); err == nil {
		zxid = max(zxid, last)
	}
	return &earlier{conf: conf, server: former, id: strings.TrimSpace(string(id)), zxid: zxid}, nil
}

const (
	newestLog = `cd "$1" && f=$(ls | grep -E '^log\.[0-9a-f]+$' | while read -r n; do printf '%16s %s\n' "${n#log.}" "$n"; done | sort | tail -n 1) && gzip -1c "${f##* }" | head -c ` + maxLogText
	// maxLogText limits how much of the compressed log is read. If the log is longer, the result is only a lower bound.
	maxLogText = "16777216"
)

// lastZxid returns the zxid of the last transaction in the newest log of a directory on the host.
func (m *machine) lastZxid(ctx context.Context, dir string) (int64, error) {
	res, err := m.host.Run(ctx, transport.Command{Argv: []string{"/bin/sh", "-c", newestLog, "sh", dir}, Reads: true})
	if err != nil {
		return 0, err
	}
	log, err := gzip.NewReader(bytes.NewReader(res.Stdout))
	if err != nil {
		return 0, err
	}
	return lastZxidOfLog(log), nil
}

// lastZxidOfLog returns the zxid of the last complete transaction in a log. The log has a header of 16 bytes. For each
// transaction follow a checksum (8 bytes), a length (4), that many bytes, which start with session (8), cxid (4) and
// zxid (8), and one more byte.
func lastZxidOfLog(log io.Reader) int64 {
	const before, header, maxLength = 12, 20, 1 << 30
	if _, err := io.CopyN(io.Discard, log, 16); err != nil {
		return 0
	}
	var last int64
	head := make([]byte, before+header)
	for {
		if _, err := io.ReadFull(log, head); err != nil {
			return last
		}
		length := int64(binary.BigEndian.Uint32(head[8:]))
		if length < header || length > maxLength {
			return last
		}
		if _, err := io.CopyN(io.Discard, log, length-header+1); err != nil {
			return last
		}
		last = int64(binary.BigEndian.Uint64(head[before+12:]))
	}
}

// earlierData reports data that a host has in other directories than the inventory names, if the host's server would
// start empty. The user has to decide whether to use it. Servers on this machine that are not system services are
// ignored: they may run beside any other installation. It also returns the data directories that it reports.
func (s *Session) earlierData(ctx context.Context) ([]Finding, map[*machine][]string, error) {
	machines := append(slices.Clone(s.machines), s.others...)
	results, reported := make(map[*machine][]Finding), make(map[*machine][]string)
	var mu sync.Mutex
	err := s.each(ctx, machines, func(ctx context.Context, m *machine) error {
		at := slices.IndexFunc(s.servers, func(v inventory.Server) bool {
			return v.Machine() == m.servers[0].Machine() && s.found[v.Name].Data == safety.None && (!m.local || m.systemd(v))
		})
		if at < 0 {
			return nil
		}
		found, err := s.search(ctx, m)
		if err != nil {
			return fmt.Errorf("search for an earlier installation on %s: %w", m.name, err)
		}
		mu.Lock()
		defer mu.Unlock()
		for _, e := range found {
			results[m] = append(results[m], s.earlierFinding(s.servers[at], e))
			reported[m] = append(reported[m], e.conf.dataDir)
		}
		return nil
	})
	var out []Finding
	for _, m := range machines {
		out = append(out, results[m]...)
	}
	return out, reported, err
}

func (s *Session) earlierFinding(v inventory.Server, e *earlier) Finding {
	f := Finding{Host: v.Name, Check: "earlier data", Outcome: Fail, Detail: e.String()}
	if slices.ContainsFunc(s.opts.IgnoreData, func(dir string) bool { return path.Clean(dir) == e.conf.dataDir }) {
		f.Outcome, f.Detail = Warn, "ignored as requested: "+f.Detail
		return f
	}
	if e.server != "" { // if this is the same server, its ports are in use, so that an installation fails
		f.Outcome = Warn
		f.Remedy = fmt.Sprintf("if %[1]s is the new name of %[2]s, write %[2]s into the inventory again and run zkctl rename %[2]s %[1]s -i FILE, which moves the data; otherwise remove %[2]s with zkctl remove first", v.Name, quote.Word(e.server))
		return f
	}
	lines := fmt.Sprintf("paths: {dataDir: %s, dataLogDir: %s}", e.conf.dataDir, e.conf.dataLogDir)
	if e.id != "" {
		lines = "id: " + e.id + ", " + lines
	}
	stop := ""
	if e.runs {
		stop = " (stop that server first)"
	}
	f.Remedy = fmt.Sprintf("to use this data, add %[2]q to host %[1]s in the inventory and run with --take-over%[3]s; to start without it and leave it where it is, add --ignore-data %[4]s",
		v.Name, lines, stop, quote.Word(e.conf.dataDir))
	return f
}

// String describes the data.
func (e *earlier) String() string {
	state := "of a stopped server"
	if e.runs {
		state = "of a running server"
	}
	text := fmt.Sprintf("%s holds ZooKeeper data %s, up to zxid 0x%x", strings.Join(e.conf.dirs(), " and "), state, e.zxid)
	if e.id != "" {
		text += ", id " + e.id
	}
	var members []string
	for _, m := range e.conf.members {
		members = append(members, strconv.FormatInt(m.ID, 10)+"="+m.String())
	}
	if len(members) > 0 {
		text += ", members " + strings.Join(members, " ")
	}
	return text + " (found by " + strings.Join(e.sources, ", ") + ")"
}
