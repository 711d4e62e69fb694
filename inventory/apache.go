package inventory

import (
	"cmp"
	"path"
	"strings"

	"github.com/zkctl/zkctl/internal/secret"
)

// IsApache reports whether Apache ZooKeeper runs the server.
func (s Server) IsApache() bool { return s.Engine == EngineApache }

// IsSet reports whether any key of the section is set.
func (a Apache) IsSet() bool { return a != Apache{} }

// apache returns the section apache of host i with its defaults. a has the keys of the host over those of the ensemble.
func (s *resolver) apache(i int, a Apache, server Server) Apache {
	if !a.IsSet() {
		if server.IsApache() && s.inv.places.at("apache", hostPath(i)+".apache") == nil {
			s.r.fault(s.at(i, "engine"), "zkctl adopt HOST writes it", "engine: apache needs the section apache")
			return a
		}
		if !server.IsApache() {
			return a
		}
	}
	if own := s.inv.Hosts[i].Apache; own.Unit+own.Start+own.Control != "" { // the way in which a host starts its server replaces that of the ensemble
		a.Unit, a.Start, a.Control = own.Unit, own.Start, own.Control
	}
	if a.Unit != "" && !strings.HasSuffix(a.Unit, ".service") {
		a.Unit += ".service"
	}
	s.apacheRequired(i, a)
	for _, f := range []struct {
		key  string
		path *string
	}{{"apache.config", &a.Config}, {"apache.dataDir", &a.DataDir}, {"apache.dataLogDir", &a.DataLogDir}, {"apache.log", &a.Log}} {
		if *f.path == "" {
			continue
		}
		at := s.at(i, f.key)
		if *f.path = path.Clean(s.placeholders(at, *f.path, server)); !path.IsAbs(*f.path) {
			s.r.fault(at, "write the path in full", "%s must be an absolute path, not %q", f.key, *f.path)
		}
	}
	if secret.Text(secret.Prose, a.Start) != a.Start {
		s.r.warn(s.inv.places.keys[s.keyPath(i, "apache.start")], "move it to a file that the command reads", "apache.start seems to contain a secret, and the hosts keep a copy of the inventory")
	}
	a.DataLogDir, a.Group = cmp.Or(a.DataLogDir, a.DataDir), cmp.Or(a.Group, a.User)
	s.apacheApart(i, a, server)
	return a
}

// keyPath returns the path of a key of host i: under the host if it is there, or else at the top level.
func (s *resolver) keyPath(i int, key string) string {
	if own := join(hostPath(i), key); s.inv.places.at(own) != nil {
		return own
	}
	return key
}

// apacheRequired reports the keys that have no default and are missing.
func (s *resolver) apacheRequired(i int, a Apache) {
	var missing []string
	for _, f := range []struct{ key, value string }{{"version", a.Version}, {"config", a.Config}, {"dataDir", a.DataDir}, {"user", a.User}} {
		if f.value == "" && s.inv.places.at(s.keyPath(i, "apache."+f.key)) == nil {
			missing = append(missing, f.key)
		}
	}
	if len(missing) > 0 {
		s.r.fault(s.at(i, "apache"), "zkctl adopt HOST writes all keys", "apache lacks %s", strings.Join(missing, ", "))
	}
}

// apacheApart checks that zkctl's server uses nothing of the old one, which must stay as it is for the way back.
func (s *resolver) apacheApart(i int, a Apache, server Server) {
	for _, d := range server.Paths.dirs() {
		if d.dir != "" && (d.dir == a.DataDir || d.dir == a.DataLogDir) {
			s.r.fault(s.at(i, "paths."+d.key, "paths.baseDir", "apache"), "choose a new directory; zkctl migrate copies the data",
				"paths.%s is %s, which has the data of Apache ZooKeeper", d.key, d.dir)
		}
	}
	if a.Config == server.ConfigFile() {
		s.r.fault(s.at(i, "paths.confDir", "paths.baseDir", "apache.config"), "choose another paths.confDir", "zkctl would replace %s, the configuration of Apache ZooKeeper", a.Config)
	}
	if a.Unit == server.Service.Name+".service" {
		s.r.fault(s.at(i, "service.name", "apache.unit"), "choose another service.name", "zkctl would replace %s, the unit of Apache ZooKeeper", a.Unit)
	}
}

// apache claims what the old server uses.
func (c *claims) apache(i int, server Server) {
	a := server.Apache
	for _, f := range []struct{ key, value string }{{"apache.config", a.Config}, {"apache.dataDir", a.DataDir}, {"apache.unit", a.Unit}} {
		if f.value != "" {
			c.take(f.key+" "+f.value, claim{f.key, f.value, c.s.at(i, f.key), i})
		}
	}
}
