// Package discover finds and reads ZooKeeper installations on a host that zkctl did not make. It changes nothing.
// Package compare compares them with the inventory.
//
//	search.go, read.go  find data and configuration files, whether or not a server runs
//	installation.go     the facts about one server of Apache ZooKeeper
//	inspect.go          reads them from its process and its configuration; java.go parses the command line
//	starters.go         what starts it and what depends on it; start.go writes a command that starts it
//	cleanup.go          jobs that delete its old files
//	manager.go          programs that control it; supervisord.go reads one that zkctl can operate
//	source.go           asks the host, in few round trips
package discover

import (
	"context"
	"path"
	"strings"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// SearchScript prints hints to a zoo.cfg or to data: lines of units and boot scripts that mention ZooKeeper, the
// command lines of its processes, and the usual files and directories.
const SearchScript = hostfact.Servers + `units=$(grep -lsiE 'zookeeper|zkServer|zkctl server' /etc/systemd/system/*.service /run/systemd/system/*.service /lib/systemd/system/*.service /usr/lib/systemd/system/*.service /etc/init.d/* /etc/cron.d/* /etc/default/zookeeper 2>/dev/null)
for f in $units; do grep -sE '^[^#]*/' "$f" | while read -r line; do printf 'line\t%s\t%s\n' "$f" "$line"; done; done
for p in $(servers); do
  d=${p%/cmdline}; printf 'process\t%s\t%s\t%s\n' "${d#/proc/}" "$(tr '\0\n\t' '   ' <"$p" 2>/dev/null)" "$(readlink "$d/cwd")"
done
for f in /etc/zookeeper/conf/zoo.cfg /etc/zookeeper/zoo.cfg /opt/*/conf/zoo.cfg /usr/local/*/conf/zoo.cfg /srv/*/conf/zoo.cfg /opt/zookeeper/zoo.cfg /etc/kafka/zookeeper.properties /opt/kafka/config/zookeeper.properties; do
  [ -f "$f" ] && printf 'conf\t%s\t\n' "$f"
done
for d in /var/lib/zookeeper /var/lib/zookeeper/data /var/lib/zkctl/zkdata /data/zookeeper /data/zk /data/zkdata /opt/zookeeper/data /opt/zookeeper/zkdata /srv/zookeeper /var/zookeeper /usr/local/zookeeper/data /tmp/zookeeper; do
  [ -d "$d/version-2" ] && printf 'data\t%s\t\n' "$d"
done; :`

// A Lead is a zoo.cfg, or a data directory without one, and where it was found.
type Lead struct {
	Conf, Data string
	Source     string
	Process    bool   // a process uses it
	command    string // of the process
	dir        string // its working directory; "" if unknown
}

// Search returns the leads to all installations on a host.
func Search(ctx context.Context, h driver.Host) ([]Lead, error) {
	out, err := h.Output(ctx, transport.Script("look for earlier installations", SearchScript)...)
	return parseLeads(out), err
}

// parseLeads parses the output of SearchScript.
func parseLeads(out string) []Lead {
	var leads []Lead
	for line := range strings.Lines(out) {
		f := strings.SplitN(strings.TrimSuffix(line, "\n"), "\t", 3)
		if len(f) != 3 {
			continue
		}
		switch f[0] {
		case "conf":
			leads = append(leads, Lead{Conf: f[1], Source: f[1]})
		case "data":
			leads = append(leads, Lead{Data: f[1], Source: f[1]})
		case "line":
			for _, file := range configsIn(f[2]) {
				leads = append(leads, Lead{Conf: file, Source: f[1]})
			}
		case "process":
			command, dir, _ := strings.Cut(f[2], "\t")
			program, _, _ := strings.Cut(strings.TrimSpace(command), " ")
			if base := path.Base(program); !strings.Contains(base, "java") && !strings.Contains(base, "zkctl") {
				continue // a shell or grep with these words in its command line, such as this search
			}
			for _, file := range processConfigs(command, dir) {
				leads = append(leads, Lead{Conf: file, Source: "process " + f[1], Process: true, command: command, dir: dir})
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
		before := words[max(i-1, 0)]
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
