package gather

import (
	"bytes"
	"cmp"
	"context"
	_ "embed" // the script
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/config"
)

//go:embed script.sh
var script string

// readers are the parts of the script that it shares with the installer.
const readers = hostfact.Disk + hostfact.Storage + hostfact.Servers + hostfact.Journal + hostfact.Setting +
	"cron_files='" + hostfact.CronFiles + "' apache_purge='" + hostfact.ApachePurge + "'\n"

// Place says where the files of a server are on its host. A host of Apache ZooKeeper may have them elsewhere.
type Place struct {
	Config string // zoo.cfg
	Log    string // "" to find it on the host, like Unit
	Unit   string // of systemd
	Binary string // zkctl
	ID     int    // the number that its myid should have; 0 if zoo.cfg says it
	Keep   int    // snapshots that a purge keeps

	server *inventory.Server
	all    []inventory.Server
	purge  string // the unit of zkctl's purge if the server is adopted; the other places are certain then
	pid    int    // of an adopted server
}

// port returns the client port in the inventory. It identifies a server whose zoo.cfg is elsewhere.
func (p Place) port() string {
	if p.server == nil {
		return "none"
	}
	port, _ := p.server.ClientPort()
	return strconv.Itoa(port)
}

// backupDir returns the directory of the scheduled backups in the inventory, or "".
func (p Place) backupDir() string {
	if p.server == nil || !p.server.Backup.IsEnabled() {
		return ""
	}
	return p.server.Backup.Dir
}

// PlaceOf returns the places in an inventory, which has all servers.
func PlaceOf(v inventory.Server, all []inventory.Server) Place {
	return Place{server: &v, all: all, Config: v.ConfigFile(), Log: path.Join(v.Paths.LogDir, "zookeeper.log"), Unit: v.Service.Name, Binary: v.Paths.Binary, Keep: v.Purge.Keep}
}

// Unread returns the facts about a host that could not be read.
func Unread(err error) *doctor.Host {
	return &doctor.Host{Err: err, Remedy: problem.Remedy(err), Refused: route.Denied(err)}
}

// Host reads the facts about a server on its host.
func Host(ctx context.Context, h transport.Host, p Place) *doctor.Host {
	facts, err := h.Facts(ctx)
	if err != nil {
		return Unread(err)
	}
	if p.server != nil {
		v := install.AsInstalled(ctx, h, *p.server)
		p.server = new(*p.server)
		p.server.Config = v.Config
		if p.Unit = v.Service.Name; v.IsApache() {
			a := v.Apache
			p.Config, p.Log, p.Unit, p.Binary, p.purge = a.Config, a.Log, strings.TrimSuffix(a.Unit, ".service"), "", v.Service.Name+"-purge"
			if p.pid, err = install.ApachePID(ctx, h, v); err != nil {
				return Unread(err)
			}
		}
	}
	res, err := h.Run(ctx, transport.Command{Argv: transport.Script("inspect the host", readers+script, p.Config, p.Log, p.Unit, p.Binary, p.port(), p.purge, p.backupJob(), p.backupDir()), Reads: true})
	var exit *transport.ExitError
	if err != nil && !errors.As(err, &exit) {
		return Unread(err)
	}
	out := parse(string(res.Stdout), p, time.Now().Add(facts.ClockAhead))
	out.ClockAhead, out.ClockError = facts.ClockAhead, facts.ClockError
	if err := out.readPorts(ctx, h); err != nil {
		return Unread(err)
	}
	out.readLoop()
	out.readRefusal()
	if p.server != nil && !out.Apache && out.Config.Exists && out.cfg != nil {
		out.Config.Differs = differs(out.cfg, *p.server, p.all)
	}
	return &out.Host
}

// reading is a host while it is read.
type reading struct {
	doctor.Host
	cfg     *config.Config // as far as it is valid
	faults  []string       // why zkctl's server refuses zoo.cfg
	options []string       // the command line of the server
	again   bool           // systemd started the server again after a failure
}

// readConfig parses zoo.cfg. The dynamic file with the members is part of the text, because it is not on this machine.
func (r *reading) readConfig(file, text, dynamic string) {
	r.Config = doctor.Config{File: file, Exists: strings.TrimSpace(text) != ""}
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if strings.HasPrefix(strings.TrimSpace(line), "dynamicConfigFile") {
			lines[i] = "# " + line
		}
	}
	cfg, _, err := config.Parse(file, bytes.NewReader([]byte(strings.Join(lines, "\n")+"\n"+dynamic)))
	r.cfg = cfg
	var faults config.Faults
	if errors.As(err, &faults) && r.Config.Exists {
		for _, f := range faults {
			r.faults = append(r.faults, f.Error())
		}
		r.faults = limit.List(r.faults)
	}
	if !r.Apache {
		r.Config.Faults = r.faults
	}
	r.ClientAddress = "127.0.0.1"
	if cfg != nil && cfg.ClientPortAddress != "" && cfg.ClientPortAddress != "0.0.0.0" && cfg.ClientPortAddress != "::" {
		r.ClientAddress = cfg.ClientPortAddress
	}
	if cfg != nil && len(cfg.Servers) > 0 {
		r.Config.Members, r.Config.Reconfigures = cfg.Membership().Lines(), cfg.ReconfigEnabled
		r.Config.DynamicFile, _ = config.DynamicFile([]byte(text))
	}
	if cfg != nil && cfg.DataDir != "" {
		r.DataDirs = slices.Compact([]string{cfg.DataDir, cmp.Or(cfg.DataLogDir, cfg.DataDir)})
	}
}

// readMyID parses the part about myid.
func (r *reading) readMyID(text string, p Place) {
	r.MyID.Text, r.MyID.Exists = strings.CutPrefix(text, "exists\n")
	r.MyID.Want = p.ID
	if len(r.DataDirs) > 0 {
		r.MyID.File = path.Join(r.DataDirs[0], "myid")
	}
	if r.cfg != nil {
		for _, s := range r.cfg.Servers {
			r.MyID.Listed = append(r.MyID.Listed, int(s.ID))
			if p.server != nil && slices.Contains(s.Addresses, addressOf(*p.server)) {
				r.MyID.Want = int(s.ID)
				r.Config.Observes = s.Role == config.Observer && p.server.Role == inventory.Participant
			}
		}
	}
}

// wantedPorts returns the ports that the server needs, by number.
func (r *reading) wantedPorts() map[int]string {
	out := make(map[int]string)
	if r.cfg == nil {
		return out
	}
	add := func(port int, what string) {
		if port > 0 {
			out[port] = what
		}
	}
	add(r.cfg.ClientPort, clientPort)
	add(r.cfg.SecureClientPort, doctor.SecurePort)
	if text := r.cfg.Raw["admin.enableServer"]; text != "false" {
		port, _ := strconv.Atoi(cmp.Or(r.cfg.Raw["admin.serverPort"], "8080"))
		add(port, doctor.AdminPort)
	}
	id, _ := strconv.ParseInt(strings.TrimSpace(r.MyID.Text), 10, 64)
	for _, s := range r.cfg.Servers {
		if s.ID != cmp.Or(id, int64(r.MyID.Want)) {
			continue
		}
		add(s.ClientPort, clientPort)
		add(s.SecureClientPort, doctor.SecurePort)
		for _, a := range s.Addresses {
			add(a.QuorumPort, "quorum")
			add(a.ElectionPort, "election")
		}
	}
	return out
}

const clientPort = doctor.ClientPort

// readPorts finds out who listens on the ports of the server.
func (r *reading) readPorts(ctx context.Context, h transport.Host) error {
	wanted := r.wantedPorts()
	var numbers []int
	for n := range wanted {
		numbers = append(numbers, n)
	}
	slices.Sort(numbers)
	listeners, err := install.Listeners(ctx, h, numbers)
	if err != nil {
		return err
	}
	for _, n := range numbers {
		r.Ports = append(r.Ports, r.port(n, wanted[n], listeners))
	}
	return nil
}

func (r *reading) port(number int, what string, listeners []install.Listener) doctor.Port {
	p := doctor.Port{Number: number, What: what}
	for _, l := range listeners {
		if l.Port != number || !r.bindsTo(what, l) {
			continue
		}
		p.PID, p.Own = l.PID, l.PID != 0 && l.PID == r.PID
		p.Open = p.Open || l.Address == nil || l.Address.IsUnspecified()
		p.Holder = "a process of another user"
		if l.PID != 0 {
			p.Holder = fmt.Sprintf("process %d (%s)", l.PID, shorten(l.Command))
		}
	}
	return p
}

// bindsTo reports whether a listener takes the port from the server. Servers with the same port can have different
// addresses on one host.
func (r *reading) bindsTo(what string, l install.Listener) bool {
	if what != clientPort || r.cfg.ClientPortAddress == "" || l.Address == nil || l.Address.IsUnspecified() {
		return true
	}
	return l.Address.String() == r.cfg.ClientPortAddress
}

func shorten(command string) string {
	const most = 60
	command = strings.Join(secret.Args(strings.Fields(command)), " ")
	if len(command) > most {
		return command[:most] + "..."
	}
	return command
}
