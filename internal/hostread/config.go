package hostread

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// readFile parses the places that find.sh has found.
func (f *Facts) readFile(o output) {
	lines := append(strings.Split(o.Body, "\n"), make([]string, 5)...)
	f.Config.File, f.dataDir, f.pidFile, f.Binary = lines[0], lines[1], lines[2], lines[3]
	f.Apache = lines[4] == "" // so far only: the host has no zkctl
}

func (f *Facts) readDenied(o output) { f.Denied = o.Body }

func (f *Facts) readBare(o output) { f.Bare = o.Body != "" }

func (f *Facts) readDynamic(o output) {
	f.dynamic = o.first()
	f.keep(o)
}

// dynamicKey matches a line that names the dynamic file.
var dynamicKey = regexp.MustCompile(`(?m)^[^=:\n]*dynamicConfigFile`)

// ParseConfig parses the zoo.cfg of another machine, and the dynamic file with its members, which must not be looked for on this one.
func ParseConfig(file, text, dynamic string, sources ...config.Source) (*config.Config, error) {
	cfg, _, err := config.Parse(file, strings.NewReader(dynamicKey.ReplaceAllString(text, "# $0")+"\n"+dynamic), sources...)
	return cfg, err
}

func (f *Facts) readZooCfg(o output) {
	if f.zooCfg = o.first(); f.zooCfg.denied() {
		f.keep(o)
	} else {
		f.Texts = append(f.Texts, Text{Section: o.Section, Body: f.zooCfg.Body})
	}
	f.Config.Exists = strings.TrimSpace(f.zooCfg.Body) != ""
	if f.Apache = f.Apache && f.Config.Exists || f.Place.purge != ""; !f.Apache {
		f.Binary = f.Place.Binary
	}
	cfg, err := ParseConfig(f.Config.File, f.zooCfg.Body, f.dynamic.Body)
	if faults, ok := errors.AsType[config.Faults](err); ok && f.Config.Exists {
		for _, fault := range faults {
			f.faults = append(f.faults, fault.Error())
		}
		f.faults = limit.List(f.faults)
	}
	if f.cfg, f.ClientAddress = cfg, "127.0.0.1"; cfg == nil {
		return
	}
	if !slices.Contains([]string{"", "0.0.0.0", "::"}, cfg.ClientPortAddress) {
		f.ClientAddress = cfg.ClientPortAddress
	}
	if len(cfg.Servers) > 0 {
		f.Config.Members, f.Config.Reconfigures = cfg.Membership().Lines(), cfg.ReconfigEnabled
		f.Config.DynamicFile, _ = config.DynamicFile([]byte(f.zooCfg.Body))
	}
	if cfg.DataDir != "" {
		f.DataDirs = slices.Compact([]string{cfg.DataDir, cmp.Or(cfg.DataLogDir, cfg.DataDir)})
	}
}

// readProcess parses the process id and the command line. They settle whose server it is, and so what its zoo.cfg means.
func (f *Facts) readProcess(o output) {
	ids, args, _ := strings.Cut(o.Body, "\n")
	pid, matched, _ := strings.Cut(ids, " ")
	f.PID, _ = strconv.Atoi(pid) // 0 if it does not run
	f.args = strings.Split(args, "\n")
	words := strings.Fields(args)
	if matched != "" && len(words) > 0 { // else only its unit names the process, or it has just ended
		f.Apache = slices.ContainsFunc(words, func(w string) bool { return strings.HasPrefix(w, "org.apache.zookeeper.server.") })
	}
	if !f.Apache {
		f.Config.Faults = f.faults
	}
	if !f.Apache && f.cfg != nil {
		f.MaxBuffer = int64(f.cfg.JuteMaxBuffer) // Apache's server ignores it in zoo.cfg
		if p := f.Place; p.Server != nil && f.Config.Exists {
			f.Config.Differs = differs(f.cfg, *p.Server, p.All)
		}
	}
	for _, w := range words {
		if text, ok := strings.CutPrefix(w, "-Djute.maxbuffer="); ok {
			f.MaxBuffer, _ = strconv.ParseInt(text, 0, 64) // Java accepts 0x too; 0 if invalid
		}
	}
}

func (f *Facts) readMyID(o output) {
	f.keep(o)
	if text := o.first().Body; f.dataDir != "" {
		f.MyID.Text, f.MyID.Exists = text[:min(len(text), 100)], len(o.parts) > 0
	}
	f.MyID.Want = f.Place.ID
	if len(f.DataDirs) > 0 {
		f.MyID.File = path.Join(f.DataDirs[0], "myid")
	}
	if f.cfg == nil {
		return
	}
	for _, s := range f.cfg.Servers {
		f.MyID.Listed = append(f.MyID.Listed, int(s.ID))
		if v := f.Place.Server; v != nil && slices.Contains(s.Addresses, addressOf(*v)) {
			f.MyID.Want = int(s.ID)
			f.Config.Observes = s.Role == config.Observer && v.Role == inventory.Participant
		}
	}
}

// wantedPorts returns the ports that the server needs, by number.
func (f *Facts) wantedPorts() map[int]string {
	out := make(map[int]string)
	if f.cfg == nil {
		return out
	}
	add := func(port int, what string) {
		if port > 0 {
			out[port] = what
		}
	}
	add(f.cfg.ClientPort, doctor.ClientPort)
	add(f.cfg.SecureClientPort, doctor.SecurePort)
	if text := f.cfg.Raw["admin.enableServer"]; text != "false" {
		port, _ := strconv.Atoi(cmp.Or(f.cfg.Raw["admin.serverPort"], "8080"))
		add(port, doctor.AdminPort)
	}
	id, _ := strconv.ParseInt(strings.TrimSpace(f.MyID.Text), 10, 64)
	for _, s := range f.cfg.Servers {
		if s.ID != cmp.Or(id, int64(f.MyID.Want)) {
			continue
		}
		add(s.ClientPort, doctor.ClientPort)
		add(s.SecureClientPort, doctor.SecurePort)
		for _, a := range s.Addresses {
			add(a.QuorumPort, "quorum")
			add(a.ElectionPort, "election")
		}
	}
	return out
}

// readListeners finds out who listens on the ports of the server, and what follows from that and its log.
func (f *Facts) readListeners(o output) {
	f.Listeners = hostfact.ParseListening(o.Body)
	wanted := f.wantedPorts()
	for _, n := range slices.Sorted(maps.Keys(wanted)) {
		f.Ports = append(f.Ports, f.port(n, wanted[n]))
	}
	f.readLoop()
	f.readRefusal()
}

func (f *Facts) port(number int, what string) doctor.Port {
	p := doctor.Port{Number: number, What: what}
	for _, l := range f.Listeners {
		if l.Port != number || !f.bindsTo(what, l) {
			continue
		}
		p.PID, p.Own = l.PID, l.PID != 0 && l.PID == f.PID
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
func (f *Facts) bindsTo(what string, l hostfact.Listener) bool {
	if what != doctor.ClientPort || f.cfg.ClientPortAddress == "" || l.Address == nil || l.Address.IsUnspecified() {
		return true
	}
	return l.Address.String() == f.cfg.ClientPortAddress
}

func shorten(command string) string {
	const most = 60
	command = strings.Join(secret.Args(strings.Fields(command)), " ")
	if len(command) > most {
		return command[:most] + "..."
	}
	return command
}
