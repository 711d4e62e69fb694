package migrate

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/apache"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/discover"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// A Phase tells how far the migration of a server has come. It is empty if the host has no record.
type Phase string

// The phases. They do not tell which server the host starts: zoo.cfg does.
const (
	Prepared  Phase = "prepared"  // the migration has begun
	Migrated  Phase = "migrated"  // zkctl's server was checked, and the old one is retired
	Returning Phase = "returning" // the way back has begun; the record is removed at its end
	Finished  Phase = "finished"  // there is no way back
	Added     Phase = "added"     // the server never was Apache's, and only has the secrets of the others
)

// CompatibleKey is the key of zoo.cfg that restricts a server to what a version of Apache ZooKeeper can read.
const CompatibleKey = "compatibleWith"

// A Record is what a host keeps about the migration of one server. It has secrets.
type Record struct {
	Note   string                `json:"note"`
	Phase  Phase                 `json:"phase"`
	Apache inventory.Apache      `json:"apache,omitzero"` // as the inventory had it
	Old    discover.Installation `json:"old,omitzero"`    // only its package and its watcher after the migration was finished

	Secrets inventory.Config  `json:"secrets,omitempty"` // settings of the old server that no inventory should have
	Paths   map[string]string `json:"paths,omitempty"`   // file that the settings name -> its copy
	Logins  string            `json:"logins,omitempty"`  // the key of the JAAS file in Paths, if that file also fits other hosts

	Sums     map[string]string     `json:"sums,omitempty"`     // key of Paths -> [Sum] of the copy as zkctl last wrote it
	Renewals int                   `json:"renewals,omitempty"` // how often it has written copies again
	Retired  discover.Installation `json:"retired,omitzero"`   // Old after the migration was finished, without its process and its settings
}

// File returns the path of a server's record.
func File(v inventory.Server) string { return path.Join(v.Paths.ConfDir, "migration.json") }

// Standby returns the path that zkctl's zoo.cfg has while the host starts Apache ZooKeeper.
func Standby(v inventory.Server) string { return v.ConfigFile() + ".standby" }

// Read returns the record of a server, or the zero value if there is none.
func Read(ctx context.Context, h transport.Host, v inventory.Server) (Record, error) {
	text, err := hostfile.Read(ctx, h, File(v))
	if err != nil || text == nil {
		return Record{}, err
	}
	var r Record
	if json.Unmarshal(text, &r) != nil || !slices.Contains([]Phase{Prepared, Migrated, Returning, Finished, Added}, r.Phase) {
		return Record{}, &problem.Problem{Op: "read the record of the migration of", On: v.Name, Err: fmt.Errorf("%s is damaged, or a newer zkctl wrote it", File(v)),
			Do: "put the file back; or remove it, and write the secret settings of zoo.cfg into the inventory"}
	}
	return r.withTexts(unescapeBytes), nil
}

// Write writes the record of a server.
func (r Record) Write(ctx context.Context, h transport.Host, v inventory.Server) error {
	r.Note = "Written by zkctl: the server of Apache ZooKeeper that this one replaces, and its secret settings."
	text, err := json.MarshalIndent(r.withTexts(escapeBytes), "", "  ")
	if err != nil {
		return err
	}
	return h.WriteFile(ctx, File(v), append(text, '\n'), transport.FileMeta{Mode: 0o600})
}

// In returns the record in another phase.
func (r Record) In(phase Phase) Record {
	r.Phase = phase
	return r
}

// HasOld reports whether the record describes an old installation.
func (r Record) HasOld() bool { return r.Old.ConfigFile != "" }

// Former returns the old installation, also after the migration was finished. It is zero if an earlier release has finished that.
func (r Record) Former() discover.Installation {
	if r.HasOld() {
		return r.Old
	}
	return r.Retired
}

// WithoutWayBack returns the record of a finished migration.
func (r Record) WithoutWayBack() Record {
	r.Retired, r.Old = r.Old, discover.Installation{Package: r.Old.Package, Watcher: r.Old.Watcher}
	r.Retired.PID, r.Retired.Argv, r.Retired.Env, r.Retired.JVM, r.Retired.Properties = 0, nil, nil, nil, nil
	return r.In(Finished)
}

// Refresh returns the installation as it runs now, with what the record says about its surroundings. An earlier run may have
// changed those.
func (r Record) Refresh(now discover.Installation) discover.Installation {
	if was := r.Old; r.HasOld() {
		now.Unit, now.InitScript, now.Start = was.Unit, was.InitScript, was.Start
		now.Starters, now.Dependents, now.Cleanups = was.Starters, was.Dependents, was.Cleanups
		now.Runit, now.Watcher, now.Watched = was.Runit, cmp.Or(now.Watcher, was.Watcher), now.Watched || was.Watched
	}
	return now
}

// Records has the records of an ensemble by the names of the servers.
type Records map[string]Record

// Of returns the record of a server. One that was added later gets the secrets and the JAAS file of the first server that has any.
func (rs Records) Of(name string, servers []inventory.Server) Record {
	if r := rs[name]; r.Phase != "" {
		return r
	}
	from, ok := rs.Source(servers)
	if !ok {
		return Record{}
	}
	r := Record{Phase: Added, Secrets: rs[from.Name].Secrets, Renewals: rs[from.Name].Renewals}
	for _, v := range servers {
		if file := rs[from.Name].Logins; v.Name == name && file != "" && !v.IsApache() {
			r.Logins, r.Paths = file, map[string]string{file: path.Join(v.Paths.ConfDir, "migrated", path.Base(file))}
		}
	}
	return r
}

// Source returns the server from which added ones get their secrets, and whether there is one.
func (rs Records) Source(servers []inventory.Server) (inventory.Server, bool) {
	from := lists.First(servers, func(v inventory.Server) bool { return len(rs[v.Name].Secrets) > 0 || rs[v.Name].Logins != "" })
	return from, from.Name != ""
}

// Apply returns the servers of an inventory with what their hosts add: the secrets, the copies of files, and until the migration
// is finished the old server and its version. The inventory's settings win.
func (rs Records) Apply(servers []inventory.Server) []inventory.Server {
	out, oldest, finished := slices.Clone(servers), "", false
	for i, v := range out {
		r := rs.Of(v.Name, servers)
		if !v.Apache.IsSet() && r.HasOld() {
			out[i].Apache = r.Apache
		}
		if version := out[i].Apache.Version; version != "" && (oldest == "" || older(version, oldest)) {
			oldest = version
		}
		finished = finished || r.Phase == Finished
		out[i].Config = r.WithCopies(WithDefaults(v.Config, r.Secrets))
	}
	if oldest != "" && !finished {
		for i, v := range out {
			out[i].Config = WithDefaults(v.Config, inventory.Config{{Key: CompatibleKey, Value: oldest}})
		}
	}
	return out
}

// WithCopies returns settings that name the copies of the old server's files.
func (r Record) WithCopies(settings inventory.Config) inventory.Config {
	return replaceValues(settings, r.Paths)
}

// WithOldPaths returns settings that name the old server's files instead of their copies.
func (r Record) WithOldPaths(settings inventory.Config) inventory.Config {
	back := make(map[string]string)
	for old, copied := range r.Paths {
		back[copied] = old
	}
	return replaceValues(settings, back)
}

// WithDefaults appends those of more that settings lacks.
func WithDefaults(settings, more inventory.Config) inventory.Config {
	for _, s := range more {
		if !slices.ContainsFunc(settings, func(o inventory.Setting) bool { return sameKey(o.Key, s.Key) }) {
			settings = append(slices.Clip(settings), s)
		}
	}
	return settings
}

// sameKey reports whether two keys name one setting. Its -D option has a prefix.
func sameKey(a, b string) bool {
	return strings.TrimPrefix(a, "zookeeper.") == strings.TrimPrefix(b, "zookeeper.")
}

func replaceValues(settings inventory.Config, with map[string]string) inventory.Config {
	settings = slices.Clone(settings)
	for i, s := range settings {
		if value, ok := with[path.Clean(s.Value)]; ok {
			settings[i].Value = value
		}
	}
	return settings
}

// older reports whether version a is before b.
func older(a, b string) bool {
	x, _ := apache.ParseVersion(a) // the inventory has checked both
	y, _ := apache.ParseVersion(b)
	return x.Before(y.Minor, y.Patch) || x.Minor == y.Minor && y.Patch < 0
}
