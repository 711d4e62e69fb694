package discover

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/compare"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/transport"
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

// snapshotMembersScript prints the text that follows the path /zookeeper/config in snapshot $1.
const snapshotMembersScript = `case $1 in *.gz) gzip -dc "$1" ;; *) cat "$1" ;; esac | tr -cs ' -~' '\n' | sed -n '/^\/zookeeper\/config$/,$p' | head -n 800 | cut -c 1-1000`

// A Reader reads the installation that a server would take over.
type Reader struct {
	Host    driver.Host
	Server  inventory.Server
	Servers []inventory.Server // all of the inventory
	Config  string             // the zoo.cfg that the server has on the host; "" for none
	Runs    bool               // a server of zkctl runs with it
}

// Read reads what the host has of the installation. It does not resolve names.
func (r Reader) Read(ctx context.Context) (h compare.Host, err error) {
	v := r.Server
	argv := transport.Script("look for earlier installations", SearchScript+nearScript, datadir.Of(v)...)
	res, err := r.Host.Conn.Run(ctx, transport.Command{Argv: argv, Reads: true, Patience: 5 * time.Minute}) // each of its searches may take 20 s
	if err != nil {
		return h, err
	}
	out := string(res.Stdout)
	leads := append(parseLeads(out), Lead{Conf: v.ConfigFile(), Source: v.ConfigFile()})
	if h.Configs, err = read(ctx, r.Host.Conn, func(s *source) []compare.Config { return r.oldConfigs(s, leads) }); err != nil {
		return h, err
	}
	dirs := append(datadir.Of(v), lists.Map(leads, func(l Lead) string { return l.Data })...)
	for _, c := range h.Configs {
		data, logs := c.Dirs()
		dirs = append(dirs, data, logs)
	}
	h.Dirs, err = r.readOldDirs(ctx, v, slices.DeleteFunc(dirs, func(d string) bool { return d == "" }))
	return h, err
}

// oldConfigs reads the configuration files of the leads, each once. It leaves out the server's own file of zkctl, and files that
// are gone or belong to another user.
func (r Reader) oldConfigs(s *source, leads []Lead) (all []compare.Config) {
	byFile := make(map[string][]Lead)
	for _, l := range leads {
		if file := s.get("real", l.Conf); file != "" {
			byFile[file] = append(byFile[file], l)
		}
	}
	for _, file := range slices.Sorted(maps.Keys(byFile)) {
		c := compare.Config{File: path.Clean(byFile[file][0].Conf), Properties: s.properties(file)}
		if c.Get("dataDir") == "" || hostfile.WrittenByZkctl([]byte(s.raw("file", file))) && s.same(file, r.Config) {
			continue
		}
		c.Modified, _ = time.Parse("2006-01-02 15:04:05 -0700", s.get("mtime", file)) // zero is the careful guess
		completeOld(s, &c, byFile[file])
		// The installation restarts a server of zkctl that runs with the file that it replaces.
		if s.same(file, r.Server.ConfigFile()) && (c.Use != compare.Running || r.Runs) {
			c.Use = compare.InPlace
		}
		all = append(all, c)
	}
	return all
}

// properties reads a configuration file. The server has accepted its valid lines.
func (s *source) properties(file string) []config.Property {
	valid, _ := config.ParseProperties(driver.Unblocked([]byte(s.raw("file", file))))
	return valid
}

// completeOld adds to a configuration how it is used, its member list and its -D options.
func completeOld(s *source, c *compare.Config, leads []Lead) {
	dir := path.Dir(c.File)
	starters := []string{dir + "/java.env", dir + "/zookeeper-env.sh", dir + "/environment", "/etc/default/zookeeper"}
	workingDirs := []string{path.Dir(dir), dir, path.Dir(dir) + "/bin", "/"}
	for _, l := range leads {
		switch {
		case l.Process:
			c.Use, c.Process, c.Flags = compare.Running, strings.TrimPrefix(l.Source, "process "), definitions(l.command)
			workingDirs = slices.Insert(workingDirs, 0, l.dir)
		case l.Source != l.Conf:
			c.Use = max(c.Use, compare.Named)
			starters = append(starters, l.Source, l.Source+".d/override.conf")
		}
	}
	if c.Use == compare.Running {
		starters = nil
	}
	for _, name := range starters {
		c.Flags = append(c.Flags, definitions(s.raw("file", name))...)
	}
	for _, c.WorkingDir = range workingDirs { // only a process has a known one, so the data decides
		if path.IsAbs(c.Get("dataDir")) || s.get("real", path.Join(c.Path("dataDir"), "version-2")) != "" {
			break
		}
	}
	if name := c.Path("dynamicConfigFile"); name != "" {
		c.Properties = append(c.Properties, s.properties(name)...)
	}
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
func (r Reader) readOldDirs(ctx context.Context, v inventory.Server, dirs []string) (map[string]compare.Dir, error) {
	others := lists.Flat(lists.Filter(r.Servers, func(o inventory.Server) bool { return o.Name != v.Name && o.Machine() == v.Machine() }), datadir.Of)
	real, err := read(ctx, r.Host.Conn, func(s *source) []string {
		return lists.Map(dirs, func(dir string) string { return s.get("real", path.Join(dir, "version-2")) })
	})
	if err != nil {
		return nil, err
	}
	all := make(map[string]compare.Dir)
	for n, dir := range dirs {
		dir = path.Clean(dir)
		d := compare.Dir{Path: dir, Real: real[n], Taken: slices.Contains(others, dir)}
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
func (r Reader) readOldDir(ctx context.Context, v inventory.Server, d *compare.Dir, members bool) error {
	entries, errEntries := r.Host.Conn.ReadDir(ctx, d.Real)
	files, errFiles := datadir.List(ctx, r.Host.Conn, []string{d.Path})
	origin, errOrigin := datadir.ReadOrigin(ctx, r.Host.Conn, d.Real)
	id, errID := hostfile.Read(ctx, r.Host.Conn, path.Join(d.Path, "myid"))
	mark, errMark := hostfile.Read(ctx, r.Host.Conn, datadir.MarkFile(d.Path))
	d.Logs, d.Snapshots, d.SnapshotCount, d.Zxid = len(files.Logs) > 0, files.Count > 0, files.Count, files.NewestZxid
	d.Elected = lists.First(entries, func(e transport.FileInfo) bool { return e.Name == datadir.CurrentEpochFile && !origin.Alone }).ModTime
	d.MyID, d.Taken = strings.TrimSpace(string(id)), d.Taken || mark != nil && string(mark) != string(datadir.Mark(v))
	if err := cmp.Or(errEntries, errFiles, errOrigin, errID, errMark); err != nil || !members || !d.Snapshots || d.Elected.IsZero() {
		return err
	}
	out, err := r.Host.Output(ctx, transport.Script("read the members in a snapshot", snapshotMembersScript, path.Join(d.Real, files.Newest.Name))...)
	d.Members = snapshotMembers(out)
	return err
}

// memberLine matches a line of a member list. The last byte of the list's length may precede the first one.
var memberLine = regexp.MustCompile(`^.{0,2}?((?:server|group|weight)\.\d+)=(\S+)$`)

// snapshotMembers parses the output of snapshotMembersScript. It returns nil unless the list is complete.
func snapshotMembers(out string) []config.Server {
	var list compare.Config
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
