package oldinstall

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/takeover"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// nearScript continues SearchScript. It prints configuration files and data near the directories in its arguments, and
// configuration files in the usual trees.
const nearScript = `
limit=; command -v timeout >/dev/null && limit="timeout 20"
look() { top=$1 depth=$2; shift 2; [ "$top" = / ] || $limit find "$top/" -xdev -maxdepth "$depth" \( "$@" \) ! -name zoo_sample.cfg 2>/dev/null; }
{ for d; do
    look "$d" 2 -name '*.cfg'
    up=$(dirname "$d"); look "$up" 3 -name 'zoo*.cfg' -o -name 'zk*.cfg' -o -name 'zookeeper*.properties' -o -name version-2
    look "$(dirname "$up")" 3 -name zoo.cfg -o -name zookeeper.properties
  done
  for top in /etc /opt /srv /usr/local /usr/share/zookeeper /home /root; do look $top 4 -name 'zoo*.cfg' -o -name zookeeper.properties; done
} | sort -u | while IFS= read -r f; do
  case $f in */version-2) printf 'data\t%s\t\n' "${f%/*}" ;; *) [ ! -f "$f" ] || printf 'conf\t%s\t\n' "$f" ;; esac
done; :`

// realScript prints each of its arguments that exists, and its path without symbolic links.
const realScript = `for f; do [ -e "$f" ] && printf '%s\t%s\n' "$f" "$(readlink -f "$f")"; done; :`

// snapshotMembersScript prints the text that follows the path /zookeeper/config in snapshot $1.
const snapshotMembersScript = `case $1 in *.gz) gzip -dc "$1" ;; *) cat "$1" ;; esac | tr -cs '[:print:]' '\n' | sed -n '/^\/zookeeper\/config$/,$p' | head -n 800 | cut -c 1-1000`

// A Reader reads the installation that a server would take over.
type Reader struct {
	Host    driver.Host
	Server  inventory.Server
	Servers []inventory.Server // all of the inventory
	Config  string             // the zoo.cfg that the server has on the host; "" for none
	Runs    bool               // a server of zkctl runs with it
}

// Read reads what the host has of the installation. It does not resolve names.
func (r Reader) Read(ctx context.Context) (h takeover.Host, err error) {
	v := r.Server
	out, err := r.Host.Output(ctx, append([]string{"/bin/sh", "-c", SearchScript + nearScript, "sh"}, datadir.Of(v)...)...)
	if err != nil {
		return h, err
	}
	leads := append(parseLeads(out), Lead{Conf: v.ConfigFile(), Source: v.ConfigFile()})
	if h.Configs, err = r.readOldConfigs(ctx, v, leads); err != nil {
		return h, err
	}
	dirs := datadir.Of(v)
	for _, l := range leads {
		dirs = append(dirs, l.Data)
	}
	for _, c := range h.Configs {
		data, logs := c.Dirs()
		dirs = append(dirs, data, logs)
	}
	h.Dirs, err = r.readOldDirs(ctx, v, slices.DeleteFunc(dirs, func(d string) bool { return d == "" }))
	return h, err
}

// realPaths returns the paths that exist, each with its path without symbolic links.
func (r Reader) realPaths(ctx context.Context, paths []string) (map[string]string, error) {
	out, err := r.Host.Output(ctx, append([]string{"/bin/sh", "-c", realScript, "sh"}, slices.Compact(slices.Sorted(slices.Values(paths)))...)...)
	real := make(map[string]string)
	for line := range strings.Lines(out) {
		if name, target, ok := strings.Cut(strings.TrimSuffix(line, "\n"), "\t"); ok {
			real[name] = target
		}
	}
	return real, err
}

// readOldConfigs reads the configuration files of the leads, each once. It leaves out the server's own file of zkctl.
func (r Reader) readOldConfigs(ctx context.Context, v inventory.Server, leads []Lead) ([]takeover.Config, error) {
	var files []string
	for _, l := range leads {
		files = append(files, l.Conf)
	}
	real, err := r.realPaths(ctx, files)
	if err != nil {
		return nil, err
	}
	byFile := make(map[string][]Lead)
	for _, l := range leads {
		if file := real[l.Conf]; file != "" {
			byFile[file] = append(byFile[file], l)
		}
	}
	var all []takeover.Config
	for _, file := range slices.Sorted(maps.Keys(byFile)) {
		text, err := r.readOthers(ctx, file)
		if err != nil {
			return nil, err
		}
		if text == nil || hostfile.WrittenByZkctl(text) && file == real[r.Config] {
			continue
		}
		c := takeover.Config{File: path.Clean(byFile[file][0].Conf)}
		c.Properties, _ = config.ParseProperties(text) // the old server has accepted the valid lines
		if c.Get("dataDir") == "" {
			continue
		}
		if err := r.completeOld(ctx, &c, file, byFile[file]); errors.Is(err, fs.ErrNotExist) { // deleted since the search
			continue
		} else if err != nil {
			return nil, err
		}
		// The installation restarts a server of zkctl that runs with the file that it replaces.
		if file == real[v.ConfigFile()] && (c.Use != takeover.Running || r.Runs) {
			c.Use = takeover.InPlace
		}
		all = append(all, c)
	}
	return all, nil
}

// completeOld adds to a configuration how it is used, its member list and its -D options. file is its real path.
func (r Reader) completeOld(ctx context.Context, c *takeover.Config, file string, leads []Lead) error {
	info, err := r.Host.Conn.Stat(ctx, file)
	if err != nil {
		return err
	}
	c.Modified = info.ModTime
	dir := path.Dir(c.File)
	starters := []string{dir + "/java.env", dir + "/zookeeper-env.sh", dir + "/environment", "/etc/default/zookeeper"}
	workingDirs := []string{path.Dir(dir), dir, path.Dir(dir) + "/bin", "/"}
	for _, l := range leads {
		switch {
		case l.Process:
			c.Use, c.Process, c.Flags = takeover.Running, strings.TrimPrefix(l.Source, "process "), definitions(l.command)
			workingDirs = slices.Insert(workingDirs, 0, l.dir)
		case l.Source != l.Conf:
			c.Use = max(c.Use, takeover.Named)
			starters = append(starters, l.Source, l.Source+".d/override.conf")
		}
	}
	if c.Use == takeover.Running {
		starters = nil
	}
	for _, name := range starters {
		text, err := r.readOthers(ctx, name)
		if err != nil {
			return err
		}
		c.Flags = append(c.Flags, definitions(string(text))...)
	}
	for _, c.WorkingDir = range workingDirs { // only a process has a known one, so the data decides
		if info, _ := hostfile.Stat(ctx, r.Host.Conn, path.Join(c.Path("dataDir"), "version-2")); info != nil || path.IsAbs(c.Get("dataDir")) {
			break
		}
	}
	if name := c.Path("dynamicConfigFile"); name != "" {
		text, err := r.readOthers(ctx, name)
		if err != nil {
			return err
		}
		members, _ := config.ParseProperties(text)
		c.Properties = append(c.Properties, members...)
	}
	return nil
}

// readOthers reads a file that may belong to another user. It returns nil if the file is missing or not readable.
func (r Reader) readOthers(ctx context.Context, file string) ([]byte, error) {
	text, err := hostfile.Read(ctx, r.Host.Conn, file)
	if errors.Is(err, fs.ErrPermission) {
		return nil, nil
	}
	return text, err
}

var definition = regexp.MustCompile(`(?:^|[\s"'=])-D([\w.-]+)=([^\s"']*)`)

// definitions returns the -D options in a command line, a script or a unit.
func definitions(text string) []config.Property {
	var out []config.Property
	for line := range strings.Lines(text) {
		if strings.HasPrefix(strings.TrimSpace(line), "#") {
			continue
		}
		for _, d := range definition.FindAllStringSubmatch(line, -1) {
			out = append(out, config.Property{Key: d[1], Value: d[2]})
		}
	}
	return out
}

// readOldDirs reads data directories. It skips those of other users, and others that were deleted since the search.
func (r Reader) readOldDirs(ctx context.Context, v inventory.Server, dirs []string) (map[string]takeover.Dir, error) {
	var versions, others []string
	for _, dir := range dirs {
		versions = append(versions, path.Join(dir, "version-2"))
	}
	for _, o := range r.Servers {
		if o.Name != v.Name && o.Machine() == v.Machine() {
			others = append(others, datadir.Of(o)...)
		}
	}
	real, err := r.realPaths(ctx, versions)
	if err != nil {
		return nil, err
	}
	all := make(map[string]takeover.Dir)
	for _, dir := range dirs {
		dir = path.Clean(dir)
		d := takeover.Dir{Path: dir, Real: real[path.Join(dir, "version-2")], Taken: slices.Contains(others, dir)}
		if _, done := all[dir]; done || d.Real == "" {
			continue
		}
		own := slices.Contains(datadir.Of(v), dir)
		switch err := r.readOldDir(ctx, v, &d, own); {
		case !own && errors.Is(err, fs.ErrNotExist):
			continue
		case err != nil && (own || !errors.Is(err, fs.ErrPermission)):
			return nil, err
		}
		all[dir] = d
	}
	return all, nil
}

// readOldDir reads one data directory, and with members also the member list in its newest snapshot.
func (r Reader) readOldDir(ctx context.Context, v inventory.Server, d *takeover.Dir, members bool) error {
	entries, err := r.Host.Conn.ReadDir(ctx, d.Real)
	if err != nil {
		return err
	}
	_, alone, err := datadir.Origin(ctx, r.Host.Conn, d.Real)
	if err != nil {
		return err
	}
	newest := ""
	for _, e := range entries {
		switch isLog, zxid, ok := datadir.ParseName(e.Name); {
		case e.Name == "currentEpoch" && !alone:
			d.Elected = e.ModTime
		case !ok:
		case isLog:
			d.Logs = true
		default:
			if d.SnapshotCount++; zxid >= d.Zxid {
				d.Snapshots, d.Zxid, newest = true, zxid, e.Name
			}
		}
	}
	id, err := hostfile.Read(ctx, r.Host.Conn, path.Join(d.Path, "myid"))
	if err != nil {
		return err
	}
	mark, err := hostfile.Read(ctx, r.Host.Conn, datadir.MarkFile(d.Path))
	if err != nil {
		return err
	}
	d.MyID, d.Taken = strings.TrimSpace(string(id)), d.Taken || mark != nil && string(mark) != string(datadir.Mark(v))
	if !members || newest == "" || d.Elected.IsZero() {
		return nil
	}
	out, err := r.Host.Output(ctx, "/bin/sh", "-c", snapshotMembersScript, "sh", path.Join(d.Real, newest))
	d.Members = snapshotMembers(out)
	return err
}

// memberLine matches a line of a member list. The last byte of the list's length may precede the first one.
var memberLine = regexp.MustCompile(`^.{0,2}?((?:server|group|weight)\.\d+)=(\S+)$`)

// snapshotMembers parses the output of snapshotMembersScript. It returns nil unless the list is complete.
func snapshotMembers(out string) []config.Server {
	var list takeover.Config
	for i, line := range strings.Split(strings.TrimSuffix(out, "\n"), "\n") {
		switch found := memberLine.FindStringSubmatch(line); {
		case found != nil:
			list.Properties = append(list.Properties, config.Property{Key: found[1], Value: found[2]})
		case strings.HasPrefix(line, "version="):
			return list.Members()
		case i > 1 || i == 1 && len(line) > 2: // the path comes first, and the length may be on a line of its own
			return nil
		}
	}
	return nil
}
