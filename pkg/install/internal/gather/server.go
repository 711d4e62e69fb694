package gather

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/clientaddr"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/serverid"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// Server describes a server as it is installed on its host: its data and its zoo.cfg.
type Server struct {
	datadir.Files
	StandaloneData bool             // a standalone server wrote the data; it was in no ensemble since
	Origin         datadir.Origin   // zero without data
	MayFound       bool             // the file initialize exists
	Conf           Config           // zero if there is none
	Current        inventory.Server // the server with the paths that it uses on the host
	Apache         bool             // the server is Apache's, whatever the inventory says; the files and conf are its own
	Runs           bool
	GivenUp        bool   // the plan first stops it and sets its data aside; the other fields describe it after that
	Standalone     bool   // it last ran alone, and no new server can copy its data before it restarts
	Restored       string // see safety.Server.Restored; only known if another server may have the same files
}

// Reloads reports whether a server runs with the files that zkctl installs for v.
func (h Server) Reloads(v inventory.Server) bool {
	return h.Runs && h.UsesManaged() && h.Current.ManagedTLSDir() == v.ManagedTLSDir()
}

// UsesManaged reports whether a server uses the certificates of zkctl, with the zoo.cfg on its host.
func (h Server) UsesManaged() bool {
	return h.Conf.TLS.Store != "" && h.Conf.TLS.Store == spec.StoreOf(h.Current)
}

// Config is the part of a zoo.cfg that names the data directories and the members.
type Config struct {
	File       string // "" if there is none
	DataDir    string
	DataLogDir string          // the same as dataDir if zoo.cfg does not set it
	Members    []config.Server // empty if the server is standalone
	TLS        tlsplan.Found
	Settings   inventory.Config // all keys
}

// Dirs returns the data directories without duplicates.
func (c Config) Dirs() []string {
	if c.DataDir == "" {
		return nil
	}
	return slices.Compact([]string{c.DataDir, c.DataLogDir})
}

// Voters returns the ids of the voters in zoo.cfg, or the server's own id if it is standalone.
func (c Config) Voters(self int) []int {
	if c.File == "" {
		return nil
	}
	if len(c.Members) == 0 {
		return []int{self}
	}
	return lists.Map(config.Membership{Servers: c.Members}.Voters(), func(m config.Server) int { return int(m.ID) })
}

// ReadHostConfig reads a zoo.cfg, which need not be zkctl's, and the dynamic file with the member list if there is one.
func (m *Machine) ReadHostConfig(file string) Config {
	text := m.Read(file)
	if text == nil {
		return Config{}
	}
	props, _ := config.ParseProperties(text) // invalid lines do not matter for these keys
	if name, _ := config.DynamicFile(text); name != "" {
		more, _ := config.ParseProperties(m.Read(name))
		props = append(props, more...)
	}
	c := Config{File: file, Settings: spec.SettingsOf(props), Members: serverid.MembersOf(props)}
	for _, p := range props {
		if to := map[string]*string{"dataDir": &c.DataDir, "dataLogDir": &c.DataLogDir}[strings.TrimSpace(p.Key)]; to != nil {
			*to = path.Clean(strings.TrimSpace(p.Value))
		}
	}
	c.DataLogDir, c.TLS = cmp.Or(c.DataLogDir, c.DataDir), tlsplan.Read(c.Settings)
	return c
}

// InstalledAs finds the zoo.cfg that a server uses on its host. It also returns the server with the paths in that file,
// which may differ from the inventory.
func (m *Machine) InstalledAs(v inventory.Server) (Config, inventory.Server) {
	current := v
	current.Service.Name = m.formerService(v)
	conf := m.ReadHostConfig(v.ConfigFile())
	if conf.File == "" {
		if file := m.formerConfigFile(v); file != "" {
			conf = m.ReadHostConfig(file)
		}
	}
	if conf.DataDir == "" {
		return conf, current
	}
	current.Paths.ConfDir, current.Paths.DataDir, current.Paths.DataLogDir = path.Dir(conf.File), conf.DataDir, conf.DataLogDir
	return conf, current
}

// formerConfigFile returns the zoo.cfg that the server's unit, boot script or purge names, or else the host's record. It is
// used if there is none where the inventory says. The result is "" if none of these names another one.
func (m *Machine) formerConfigFile(v inventory.Server) string {
	if was, ok := m.Renamed[v.Name]; ok && m.Read(was.ConfigFile()) != nil {
		return was.ConfigFile()
	}
	file := m.ConfigOfService(v.Service.Name)
	if former := m.InFormerConfDirs(v); file == "" && len(former) > 0 {
		file = former[0].ConfigFile()
	}
	return file
}

// InFormerConfDirs returns the server with each other directory in which the gate has found its zoo.cfg.
func (m *Machine) InFormerConfDirs(v inventory.Server) (out []inventory.Server) {
	for _, in := range m.Own[v.Name] {
		if in.Installed && !in.NoConfig && in.Name == v.Name && in.ConfDir != v.Paths.ConfDir {
			was := v
			was.Paths.ConfDir = in.ConfDir
			out = append(out, was)
		}
	}
	return out
}

// ConfigOfService returns the zoo.cfg that the files of a service name, or "".
func (m *Machine) ConfigOfService(service string) string {
	for _, file := range spec.ServiceFiles(service) {
		text := m.Read(file)
		if !hostfile.WrittenByZkctl(text) {
			continue
		}
		words := strings.FieldsFunc(string(text), func(c rune) bool { return strings.ContainsRune(" \t\n'\"=", c) })
		if at := slices.IndexFunc(words, func(w string) bool { return strings.HasPrefix(w, "/") && path.Base(w) == "zoo.cfg" }); at >= 0 {
			return words[at]
		}
	}
	return ""
}

// ReadServer reads the state of a server, and notes the paths that it uses.
func (m *Machine) ReadServer(v inventory.Server) (h Server) {
	if m.HasApache(v) {
		return m.readApache(v)
	}
	v.Engine = inventory.EngineZkctl
	h.Conf, h.Current = m.InstalledAs(v)
	m.current[v.Name] = h.Current
	h.Files = m.DataFiles(lists.Add(datadir.Of(v), h.Conf.Dirs()...))
	if h.Data == safety.Fresh && h.NoVote && v.Role != inventory.Observer { // it started without data, which it may have lost
		h.Data = safety.None
	}
	if h.Data != safety.None { // a server without a transaction also votes with its history
		h.Origin = m.origin(path.Join(h.Current.Paths.DataDir, "version-2"))
		h.StandaloneData = h.Origin.Alone && h.Data == safety.Held
	}
	h.MayFound, h.Runs = m.AnyExists(spec.InitializeFile(v)), m.Process(v).PID != 0
	return h
}

// OwnID reads the id of the server that a host has, or returns 0.
func (m *Machine) OwnID(v inventory.Server) int {
	if m.HasApache(v) {
		if strings.TrimSpace(string(m.Read(path.Join(v.Apache.DataDir, "myid")))) == "0" && len(m.ReadHostConfig(v.Apache.Config).Members) < 2 {
			return 0 // a standalone server ignores the file, and NixOS writes this one
		}
		return m.MyID(driver.AsApache(v))
	}
	if was, ok := m.Renamed[v.Name]; ok && m.MyID(v) == 0 { // its data may have yet to move
		return m.MyID(was)
	}
	return m.MyID(v)
}

// HasFormerMark reports whether a mark is that of the server under its former name.
func (m *Machine) HasFormerMark(v inventory.Server, mark []byte) bool {
	was, ok := m.Renamed[v.Name]
	return ok && string(datadir.Mark(was)) == string(mark)
}

// formerService returns the name of the service that currently runs the server. It differs from the inventory's until the
// unit with the former name is removed.
func (m *Machine) formerService(v inventory.Server) string {
	was, ok := m.Renamed[v.Name]
	if !ok || !m.Facts.Systemd || was.Service.Name == v.Service.Name {
		return v.Service.Name
	}
	unit := m.Read(driver.UnitFile(was.Service.Name + ".service"))
	if !hostfile.WrittenByZkctl(unit) {
		return v.Service.Name
	}
	return was.Service.Name
}

// DynamicFile is the file with the member list that a server's zoo.cfg names.
type DynamicFile struct {
	Path    string
	Listed  bool // the list contains the server itself; otherwise it has no vote
	Clients bool // the server's line has the client port, so zoo.cfg does not
}

// Membership reads the member list of one server. The path is empty if it has none.
func (m *Machine) Membership(v inventory.Server) (file DynamicFile, list config.Membership) {
	text := m.Read(v.ConfigFile())
	name, version := config.DynamicFile(text)
	if name == "" {
		return file, list
	}
	list, err := config.ParseMembership(string(m.Read(name)))
	if m.Read(name) == nil {
		err = fmt.Errorf("%s, which %s names, does not exist", name, v.ConfigFile())
	}
	if err != nil {
		m.Fail(&problem.Problem{Op: "read the member list", On: v.Name, Err: err,
			Do: "copy the file from another server of the ensemble"})
		return file, list
	}
	list.Version = version
	self, listed := list.Server(int64(v.ID))
	clients := self.ClientPort != 0
	if !listed { // when it left the list, its port may have gone there
		props, _ := config.ParseProperties(text)
		clients = !slices.ContainsFunc(props, func(p config.Property) bool { return strings.TrimSpace(p.Key) == "clientPort" })
	}
	return DynamicFile{Path: name, Listed: listed, Clients: clients}, list
}

// A Record describes with which files a server was last started. It is kept beside the server's zoo.cfg. It shows
// whether a running server uses older files than those on disk.
type Record struct {
	Note     string            `json:"note"`
	Ensemble string            `json:"ensemble"`
	Server   string            `json:"server"`
	Started  map[string]string `json:"started"`          // file -> its SHA-256
	Alone    bool              `json:"alone,omitempty"`  // it was standalone then, so no other server has its data
	Former   map[string]string `json:"former,omitempty"` // id -> address of servers that left the ensemble, and may still run
	TLS      tlsplan.Level     `json:"tls,omitempty"`    // of connections between the servers, if zkctl manages that
	Auth     string            `json:"auth,omitempty"`   // see spec.AuthMark

	Changes string `json:"changes,omitempty"` // path of the server's changes.log
	Program string `json:"program,omitempty"` // path of the program

	Clients clientaddr.Book  `json:"clients,omitempty"` // see spec.ClientBook
	Names   map[int64]string `json:"names,omitempty"`   // of all servers by their ids, for the web page
	Moves   clientaddr.Moves `json:"moves,omitempty"`   // since its start
}

// LogDir returns the directory of the log with which the server was started, or "" if that is unknown.
func (r Record) LogDir() string {
	if r.Changes == "" {
		return ""
	}
	return path.Dir(r.Changes)
}

// Text returns the content of the file.
func (r Record) Text() []byte {
	text, _ := json.MarshalIndent(r, "", "  ") // strings always marshal
	return append(text, '\n')
}

// Stale returns the files that changed after the server was started.
func (r Record) Stale(now map[string]string) []string {
	return lists.Filter(slices.Sorted(maps.Keys(now)), func(what string) bool { return r.Started[what] != now[what] })
}
