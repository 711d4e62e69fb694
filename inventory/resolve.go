package inventory

import (
	"cmp"
	"path"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/apache"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/wire/preference"
)

// Server is one host entry with all values filled in: overrides applied, defaults set and paths absolute.
type Server struct {
	Ensemble      string // name of the ensemble
	Version       string `json:",omitempty"` // of zkctl, without the leading v; "" unless the inventory pins it
	Name          string // unique in the inventory
	Address       string // used by the other servers
	ClientAddress string // used by clients
	ID            int    // 1 to 255
	Role          Role
	Engine        Engine
	Apache        Apache // zero, or complete with its defaults
	Connection    Connection
	SSH           Login   // ignored if Connection is local
	Paths         Paths   // absolute; BaseDir is empty if it was not set
	Ports         Ports   // SecureClient is also set if the port comes from Config
	TLS           TLS     // how to connect to the server; paths are absolute
	Auth          Auth    // placeholders are replaced and paths are absolute
	Service       Service // AtBoot and Profile are not nil
	Config        Config  // zoo.cfg settings that no other field contains
	Purge         Purge   // Enabled is not nil
	Backup        Backup  // zero, or complete with its defaults
	Choices       Choices `json:"-"`

	unset unsetValues
}

// Login describes how to log in to a server's host. If User, Port or IdentityFiles is zero, ~/.ssh/config and the
// defaults of ssh apply.
type Login struct {
	Address                string // address to connect to
	User                   string
	Port                   int
	IdentityFiles          []string // absolute
	Bastions               []Bastion
	KnownHosts             []string // absolute; if empty, the defaults of ssh apply
	Sudo                   *bool    // if nil, sudo is used unless the login is root
	ConnectTimeout         time.Duration
	Password, SudoPassword Secret // zero if they are typed
	Client                 string // builtin or openssh; empty for builtin
}

// Machine identifies the host that a server runs on. Servers on the same host have the same value.
func (s Server) Machine() string {
	if s.Connection == ConnectLocal {
		return "this machine"
	}
	return strings.ToLower(strings.TrimSuffix(s.SSH.Address, "."))
}

// ConfigFile returns the path of the server's zoo.cfg.
func (s Server) ConfigFile() string { return path.Join(s.Paths.ConfDir, "zoo.cfg") }

// Resolve returns one Server per host, in the order of the file. installed has the ids found on the hosts by server
// name, and is nil if none are known. A server without an id in the file keeps its installed id. A new server gets the
// smallest id that is neither in the file nor installed anywhere. Resolve returns an [*Error] if the file and the hosts
// contradict each other.
func (inv *Inventory) Resolve(installed map[string]int) ([]Server, error) {
	r := &report{}
	servers := inv.resolve(installed, r)
	if err := r.err(nil); err != nil {
		return nil, err
	}
	return servers, nil
}

func (inv *Inventory) resolve(installed map[string]int, r *report) []Server {
	s := &resolver{inv: inv, r: r}
	var out []Server
	for i := range inv.Hosts {
		out = append(out, s.server(i))
	}
	s.checkNames(out)
	s.setIDs(out, installed)
	s.checkConflicts(out)
	return out
}

// resolver fills in the values that the file does not set.
type resolver struct {
	inv *Inventory
	r   *report
}

// at returns the node of a setting of host i: the one under the host, or else the one at the top level, or else the
// host itself.
func (s *resolver) at(i int, keys ...string) *node {
	var paths []string
	for _, prefix := range []string{hostPath(i), ""} {
		for _, key := range keys {
			paths = append(paths, join(prefix, key))
		}
	}
	return s.inv.places.at(append(paths, hostPath(i))...)
}

func (s *resolver) server(i int) Server {
	h := s.inv.Hosts[i]
	own, top := h.Settings, s.inv.Settings
	connection := cmp.Or(own.Connection, top.Connection, ConnectSSH)
	set := defaults(connection)
	for _, layer := range []Settings{top, own} {
		layer.Paths = layer.Paths.filled()
		config := set.Config.With(layer.Config)
		overlay(reflect.ValueOf(&set).Elem(), reflect.ValueOf(layer))
		set.Config = config
	}
	out := Server{
		Ensemble:      cmp.Or(s.inv.Name, "zookeeper"),
		Version:       strings.TrimLeft(s.inv.Version, "vV"),
		Name:          cmp.Or(h.Name, h.Address),
		Address:       h.Address,
		ClientAddress: cmp.Or(h.ClientAddress, h.Address),
		ID:            h.ID,
		Role:          cmp.Or(h.Role, Participant),
		Connection:    connection,
		Ports:         set.Ports,
		Service:       set.Service,
		Config:        set.Config,
		Purge:         set.Purge,
		unset:         s.inv.unset,
	}
	if h.LeaderPriority != nil {
		out.Config = out.Config.With(Config{{preference.Setting, strconv.Itoa(*h.LeaderPriority)}})
	}
	out.SSH = s.login(i, h, set.SSH)
	out.Paths = s.paths(i, set.Paths, out)
	out.Service.Name = s.serviceName(i, out)
	out.Service.Group = cmp.Or(out.Service.Group, out.Service.User)
	out.Engine = cmp.Or(set.Engine, EngineZkctl)
	out.Apache = s.apache(i, set.Apache, out)
	out.Backup = s.backup(i, set.Backup, &out)
	out.keepFor()
	s.autopurge(i, out)
	s.secure(i, &out, set.TLS)
	out.Auth = s.auth(out)
	return out
}

// defaults returns the default settings.
func defaults(c Connection) Settings {
	remote := c == ConnectSSH
	daemonUser, manager := "zookeeper", ManagerAuto
	if !remote {
		daemonUser, manager = "", ManagerBuiltin
	}
	return Settings{
		Paths: Paths{
			Binary: "/usr/local/bin/zkctl", ConfDir: "/etc/zkctl",
			DataDir: "/var/lib/zkctl/zkdata", DataLogDir: "/var/lib/zkctl/zkdatalog", LogDir: "/var/log/zkctl",
		},
		Ports: Ports{Client: 2181, Quorum: 2888, Election: 3888},
		Service: Service{
			User: daemonUser, Name: "zkctl-{name}", Manager: manager,
			AtBoot: &remote, Profile: &remote, MaxOpenFiles: 65536,
		},
		Config: Config{
			{"tickTime", "2000"}, {"initLimit", "10"}, {"syncLimit", "5"},
			{"4lw.commands.whitelist", apache.NeededWords},
		},
		Purge: Purge{Enabled: &remote, Keep: 3, Schedule: "daily", RandomDelay: Duration(10 * time.Minute)},
	}
}

// filled sets all empty paths to directories below BaseDir, if that is set.
func (p Paths) filled() Paths {
	if p.BaseDir == "" {
		return p
	}
	base := strings.TrimSuffix(p.BaseDir, "/")
	p.Binary = cmp.Or(p.Binary, base+"/bin/zkctl")
	p.ConfDir = cmp.Or(p.ConfDir, base+"/conf")
	p.DataDir = cmp.Or(p.DataDir, base+"/zkdata")
	p.DataLogDir = cmp.Or(p.DataLogDir, base+"/zkdatalog")
	p.LogDir = cmp.Or(p.LogDir, base+"/log")
	return p
}

// overlay copies every field that is set in src to dst. Structs are merged field by field.
func overlay(dst, src reflect.Value) {
	for i := range src.NumField() {
		switch f := src.Field(i); {
		case f.Kind() == reflect.Struct:
			overlay(dst.Field(i), f)
		case !f.IsZero():
			dst.Field(i).Set(f)
		}
	}
}

func (s *resolver) login(i int, h Host, ssh SSH) Login {
	bastions := append([]Bastion(nil), ssh.Bastions...)
	for b := range bastions {
		bastions[b].IdentityFiles = s.localFiles(s.at(i, "ssh.bastions"), bastions[b].IdentityFiles)
	}
	password := func(key string, own, all Secret) Secret {
		if own.IsSet() {
			return s.secret(join(hostPath(i), key), own)
		}
		return s.secret(key, all)
	}
	return Login{
		Password:       password("ssh.password", h.SSH.Password, s.inv.SSH.Password),
		SudoPassword:   password("ssh.sudoPassword", h.SSH.SudoPassword, s.inv.SSH.SudoPassword),
		Address:        cmp.Or(h.SSH.Address, h.Address),
		User:           ssh.User,
		Port:           ssh.Port,
		IdentityFiles:  s.localFiles(s.at(i, "ssh.identityFiles"), ssh.IdentityFiles),
		Bastions:       bastions,
		KnownHosts:     s.localFiles(s.at(i, "ssh.knownHosts"), ssh.KnownHosts),
		Sudo:           ssh.Sudo,
		Client:         ssh.Client,
		ConnectTimeout: time.Duration(ssh.ConnectTimeout),
	}
}

// localFiles makes paths on this machine absolute.
func (s *resolver) localFiles(at *node, paths []string) []string {
	return lists.Map(paths, func(p string) string { return s.local(at, p) })
}

// local makes a path on this machine absolute. It replaces ~ with the home directory, and resolves relative paths from
// the inventory's directory.
func (s *resolver) local(at *node, p string) string {
	switch {
	case p == "~" || strings.HasPrefix(p, "~/"):
		if s.inv.home == "" {
			s.r.fault(at, "write the path in full", "the home directory for %q is not known", p)
			return p
		}
		return filepath.Join(s.inv.home, p[1:])
	case strings.HasPrefix(p, "~"):
		s.r.fault(at, "write the path in full", "%q: only ~/ is supported, not the home directory of another user", p)
	case !filepath.IsAbs(p) && at != nil && at.src != nil:
		return filepath.Join(at.src.dir, p)
	}
	return filepath.Clean(p)
}

// paths makes the server's paths absolute and replaces {name} and {ensemble}.
func (s *resolver) paths(i int, p Paths, server Server) Paths {
	for _, f := range []struct {
		key  string
		path *string
	}{
		{"baseDir", &p.BaseDir}, {"binary", &p.Binary}, {"confDir", &p.ConfDir},
		{"dataDir", &p.DataDir}, {"dataLogDir", &p.DataLogDir}, {"logDir", &p.LogDir},
	} {
		if *f.path == "" {
			continue
		}
		at := s.at(i, "paths."+f.key, "paths.baseDir")
		*f.path = s.path(at, f.key, s.placeholders(at, *f.path, server), server)
	}
	return p
}

func (s *resolver) path(at *node, key, p string, server Server) string {
	if server.Connection == ConnectLocal {
		p = s.local(at, p)
	} else if strings.HasPrefix(p, "~") {
		s.r.fault(at, "write the path in full; ~ is only allowed with connection: local", "%s must be an absolute path on a host that is reached by SSH, not %q", key, p)
		return p
	} else if !strings.HasPrefix(p, "/") {
		s.r.fault(at, "write the path in full", "%s must be an absolute path on a host that is reached by SSH, not %q", key, p)
		return p
	}
	p = path.Clean(p)
	switch {
	case p == "/":
		s.r.fault(at, "", "%s cannot be /", key)
	case key != "binary" && key != "baseDir" && isSystemDir(p):
		s.r.fault(at, "choose a separate directory, such as "+path.Join(p, "zkctl"), "%s cannot be the system directory %s", key, p)
	}
	return p
}

// isSystemDir reports whether p is a system directory, whose owner must not change.
func isSystemDir(p string) bool {
	switch p {
	case "/etc", "/var", "/var/lib", "/var/log", "/usr", "/usr/local", "/usr/bin", "/bin", "/sbin", "/lib", "/tmp",
		"/var/tmp", "/home", "/root", "/opt", "/srv", "/run", "/dev", "/proc", "/sys", "/boot", "/mnt":
		return true
	}
	return false
}

// placeholders replaces {name} and {ensemble}. others are the placeholders that the caller has replaced.
func (s *resolver) placeholders(at *node, text string, server Server, others ...string) string {
	if !strings.Contains(text, "{") {
		return text
	}
	if int64(strings.Count(text, "{"))*int64(max(len(server.Name), len(server.Ensemble))) > maxValue {
		s.r.fault(at, "use shorter names", "with its placeholders replaced, this value exceeds the limit of %d KiB", maxValue>>10)
		return text
	}
	out := strings.NewReplacer("{name}", server.Name, "{ensemble}", server.Ensemble).Replace(text)
	if open := strings.IndexByte(out, '{'); open >= 0 {
		word, _, closed := strings.Cut(out[open:], "}")
		if closed {
			word += "}"
		}
		known := append([]string{"{name}", "{ensemble}"}, others...)
		s.r.fault(at, didYouMean(strings.Trim(word, "{}"), known), "%s is not a placeholder; use %s", word, strings.Join(known, " or "))
	}
	return out
}

// serviceName returns the name of the unit, which is also a file name. The name of a host may be an address such as
// fd00::1. Characters that are not allowed in the name of a unit are replaced with '-'.
func (s *resolver) serviceName(i int, server Server) string {
	at := s.at(i, "service.name")
	invalid := func(c rune) bool { return c >= 0x80 || !isAlnum(byte(c)) && !strings.ContainsRune("._-", c) }
	server.Name = strings.Map(func(c rune) rune {
		if invalid(c) {
			return '-'
		}
		return c
	}, server.Name)
	name := strings.TrimSuffix(s.placeholders(at, server.Service.Name, server), ".service")
	if strings.ContainsFunc(name, invalid) {
		s.r.fault(at, "", "service.name %q may only contain letters, digits, '.', '_' and '-'", name)
	}
	return name
}

// autopurge refuses settings of the server's own purge if zkctl schedules one.
func (s *resolver) autopurge(i int, server Server) {
	if !*server.Purge.Enabled {
		return
	}
	for _, k := range []struct{ key, instead string }{
		{"autopurge.snapRetainCount", "purge.keep"}, {"autopurge.purgeInterval", "purge.schedule"},
	} {
		if _, set := server.Config.Get(k.key); set {
			s.r.fault(s.at(i, "config."+k.key), "set "+k.instead+" instead, or purge.enabled: false", "%s conflicts with the purge that zkctl schedules", k.key)
		}
	}
}
