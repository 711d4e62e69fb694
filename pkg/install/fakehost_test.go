package install

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/discover"
	"github.com/zkctl/zkctl/pkg/install/internal/check/preflight"
	"github.com/zkctl/zkctl/pkg/install/internal/execute"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/changelog"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/host/lock"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/setup"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// fakeHost is a host in memory on which the user is root. It supports the commands that an installation needs. Any
// other command fails the test.
type fakeHost struct {
	stderr string // of each command that fails

	t     *testing.T
	name  string
	facts transport.Facts

	mu       sync.Mutex
	files    map[string]*fakeFile
	users    map[string]bool
	groups   map[string]bool
	enabled  map[string]bool
	running  map[string]bool // systemd units
	linked   map[string]bool // init scripts
	daemon   bool            // a server runs under zkctl's own daemon
	byRoot   bool            // that server runs as root, and only root can stop it
	reread   bool            // systemd has not reloaded its units yet
	crontab  string
	leads    string   // output of discover.SearchScript
	mode     string   // role of the server if it serves
	knock    string   // result of a connection to a port of another host
	silences int      // how many runs of spec.Script get no answer before that
	logged   string   // last warning of the server
	traits   string   // output of gather.SystemScript and gather.AddressScript
	label    string   // SELinux type of the program or of its directory
	denied   string   // output of preflight.AccessScript
	triedAs  string   // account under which preflight.AccessScript ran
	newer    string   // output of driver.NewerScript
	program  string   // output of driver.ProgramScript
	commands []string // commands that changed something

	diskStatus  int               // exit status of gather.DiskScript
	trials      int               // how many jobs were tried
	trialStatus int               // exit status of each trial
	trusted     map[string]string // by fapolicyd: the content of programs, by path
}

type fakeFile struct {
	data         string
	mode         fs.FileMode
	owner, group string
}

func newFakeHost(t *testing.T, name string, systemd bool) *fakeHost {
	h := &fakeHost{t: t, name: name, files: make(map[string]*fakeFile), users: make(map[string]bool), groups: make(map[string]bool),
		enabled: make(map[string]bool), running: make(map[string]bool), linked: make(map[string]bool)}
	h.facts = transport.Facts{User: "root", OS: "linux", Arch: "amd64", Init: "init", CronDir: true, MaxOpenFiles: -1,
		Tools: map[string]string{"cron": "/usr/sbin/cron", "runuser": "/sbin/runuser", "update-rc.d": "/usr/sbin/update-rc.d"}}
	if systemd {
		h.facts.Systemd, h.facts.Init = true, "systemd"
	}
	for _, d := range []string{"/", "/etc", "/etc/systemd/system", "/etc/init.d", "/etc/cron.d", "/etc/profile.d", "/usr/local/bin", "/var/backups", "/var/lib", "/var/log", "/run"} {
		h.mkdir(d)
	}
	return h
}

func (h *fakeHost) mkdir(dir string) {
	for d := dir; h.files[d] == nil; d = path.Dir(d) {
		h.files[d] = &fakeFile{mode: fs.ModeDir | 0o755, owner: "root", group: "root"}
	}
}

func (h *fakeHost) connect(context.Context, inventory.Server, string) (transport.Host, error) {
	return h, nil
}

// state returns everything on the host that an installation may change.
func (h *fakeHost) state() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	var b strings.Builder
	for _, p := range slices.Sorted(maps.Keys(h.files)) {
		f := h.files[p]
		fmt.Fprintf(&b, "%s %s %s:%s %q\n", p, f.mode, f.owner, f.group, f.data[:min(len(f.data), 2000)])
	}
	fmt.Fprintln(&b, h.users, h.groups, h.enabled, h.running, h.linked, h.daemon, h.reread, h.crontab)
	return b.String()
}

func (h *fakeHost) Name() string { return h.name }
func (h *fakeHost) Close() error { return nil }

func (h *fakeHost) Root(context.Context) (transport.Host, error) { return h, nil }

func (h *fakeHost) Facts(context.Context) (transport.Facts, error) { return h.facts, nil }

func (h *fakeHost) find(p string) (*fakeFile, error) {
	if f := h.files[p]; f != nil {
		return f, nil
	}
	return nil, &fs.PathError{Op: "open", Path: p, Err: syscall.ENOENT}
}

func (h *fakeHost) Stat(_ context.Context, p string) (transport.FileInfo, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f, err := h.find(p)
	if err != nil {
		return transport.FileInfo{}, err
	}
	return transport.FileInfo{Name: path.Base(p), Size: int64(len(f.data)), Mode: f.mode, Owner: f.owner, Group: f.group}, nil
}

func (h *fakeHost) ReadFile(_ context.Context, p string) ([]byte, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f, err := h.find(p)
	if err != nil {
		return nil, err
	}
	return []byte(f.data), nil
}

func (h *fakeHost) ReadDir(_ context.Context, p string) ([]transport.FileInfo, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, err := h.find(p); err != nil {
		return nil, err
	}
	var out []transport.FileInfo
	for c, f := range h.files {
		if c != "/" && strings.HasPrefix(c, p) && path.Dir(c) == p {
			out = append(out, transport.FileInfo{Name: path.Base(c), Size: int64(len(f.data)), Mode: f.mode, Owner: f.owner, Group: f.group})
		}
	}
	slices.SortFunc(out, func(a, b transport.FileInfo) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

func (h *fakeHost) SHA256(ctx context.Context, p string) (string, error) {
	data, err := h.ReadFile(ctx, p)
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:]), err
}

func (h *fakeHost) WriteFile(_ context.Context, p string, data []byte, meta transport.FileMeta) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, err := h.find(path.Dir(p)); err != nil {
		return err
	}
	h.files[p] = &fakeFile{data: string(data), owner: "root", group: "root"}
	h.reread = h.reread || path.Dir(p) == driver.UnitDir
	return h.give(p, meta)
}

func (h *fakeHost) give(p string, meta transport.FileMeta) error {
	f, err := h.find(p)
	if err != nil {
		return err
	}
	if cmp.Or(meta.Owner, "root") != "root" && !h.users[meta.Owner] || cmp.Or(meta.Group, "root") != "root" && !h.groups[meta.Group] {
		return fmt.Errorf("%s: no user %q or group %q", p, meta.Owner, meta.Group)
	}
	f.mode = f.mode&fs.ModeDir | meta.Mode
	if meta.Owner != "" {
		f.owner = meta.Owner
	}
	if meta.Group != "" {
		f.group = meta.Group
	}
	return nil
}

func (h *fakeHost) Upload(ctx context.Context, p string, src transport.Source, meta transport.FileMeta, progress func(int64)) error {
	data, err := io.ReadAll(io.NewSectionReader(src.Reader, 0, src.Size))
	if err != nil {
		return err
	}
	progress(src.Size)
	return h.WriteFile(ctx, p, data, meta)
}

func (h *fakeHost) SetMeta(_ context.Context, p string, meta transport.FileMeta) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.give(p, meta)
}

func (h *fakeHost) MkdirAll(_ context.Context, p string, meta transport.FileMeta) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.files[p] != nil {
		return nil
	}
	h.mkdir(p)
	return h.give(p, meta)
}

func (h *fakeHost) Remove(_ context.Context, p string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, err := h.find(p); err != nil {
		return err
	}
	for c := range h.files {
		if c != "/" && path.Dir(c) == p {
			return &fs.PathError{Op: "remove", Path: p, Err: syscall.ENOTEMPTY}
		}
	}
	delete(h.files, p)
	h.reread = h.reread || path.Dir(p) == driver.UnitDir
	return nil
}

func (h *fakeHost) RemoveAll(_ context.Context, p string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.files, func(c string, _ *fakeFile) bool { return c == p || strings.HasPrefix(c, p+"/") })
	return nil
}

func (h *fakeHost) Rename(_ context.Context, from, to string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	f, err := h.find(from)
	if err == nil {
		h.files[to] = f
		delete(h.files, from)
	}
	return err
}

func (h *fakeHost) Symlink(context.Context, string, string) error { return h.unexpected("symlink") }

func (h *fakeHost) unexpected(what string) error {
	h.t.Errorf("unexpected on %s: %s", h.name, what)
	return fmt.Errorf("unexpected: %s", what)
}

// Run implements the scripts and programs of an installation.
func (h *fakeHost) Run(_ context.Context, cmd transport.Command) (transport.Result, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	out, code, err := h.command(cmd)
	if changesHost(cmd.Argv) {
		h.commands = append(h.commands, strings.Join(cmd.Argv, " "))
	}
	res := transport.Result{Stdout: []byte(out), ExitCode: code}
	if err == nil && code != 0 {
		err = &transport.ExitError{Host: h.name, Command: cmd.Argv[0], Code: code, Stdout: res.Stdout, Stderr: []byte(h.stderr)}
	}
	return res, err
}

func (h *fakeHost) command(cmd transport.Command) (out string, code int, err error) {
	argv := cmd.Argv
	switch argv[0] {
	case "systemctl":
		out, code = h.systemctl(argv[1:])
		return out, code, nil
	case "update-rc.d":
		h.linked[argv[1]] = argv[2] == "defaults"
		return "", 0, nil
	case "touch", "sync":
		return "", 0, nil
	case "crontab":
		if argv[1] == "-l" {
			return h.crontab, 0, nil
		}
		text, err := io.ReadAll(cmd.Stdin)
		h.crontab = string(text)
		return "", 0, err
	case "chown":
		for p, f := range h.files {
			if p == argv[3] || strings.HasPrefix(p, argv[3]+"/") {
				f.owner, f.group, _ = strings.Cut(argv[2], ":")
			}
		}
		return "", 0, nil
	case "/usr/local/bin/zkctl", "/srv/zk/bin/zkctl", "/proc/42/exe":
		if argv[1] == "server" && argv[2] == "stop" {
			h.daemon, h.byRoot = false, false
			return "", 0, nil
		}
		if argv[1] == "4lw" && h.mode != "" && strings.Contains(strings.Join(argv, " "), "srvr") {
			return "Zookeeper version: 3.9.0, built on x\nLatency min/avg/max: 0/0.0/0\nReceived: 1\nSent: 1\nConnections: 1\nOutstanding: 0\nZxid: 0x100000005\nMode: " + h.mode + "\nNode count: 5\n", 0, nil
		}
		if argv[1] == "4lw" || argv[1] == "server" && argv[2] == "status" {
			return "", 1, nil
		}
	case "/usr/local/bin/zkctl.previous": // before a rollback, for the help of server backup
		return "--scheduled", 0, nil
	case "/bin/sh":
		return h.script(argv[2], argv[4:], cmd)
	}
	return "", 0, h.unexpected(strings.Join(argv, " "))
}

func (h *fakeHost) script(script string, args []string, cmd transport.Command) (string, int, error) {
	switch script {
	case gather.AccountScript:
		out := map[bool]string{true: "user\n"}[h.users[args[0]]]
		return out + map[bool]string{true: "group\n"}[h.groups[args[1]]], 0, nil
	case gather.AddGroupScript:
		h.groups[args[0]] = true
	case gather.AddUserScript:
		if !h.groups[args[1]] {
			return "", 6, nil
		}
		h.users[args[0]] = true
	case driver.StateScript:
		if h.daemon {
			return "pid file\nprocess 42\n/usr/local/bin/zkctl\nserver\nstart-foreground\n--config\n/etc/zkctl/zoo.cfg\n", 0, nil
		}
		return "pid file\n", 0, nil
	case driver.NewerScript:
		return h.newer, 0, nil
	case driver.ProgramScript:
		return cmp.Or(h.program, "installed\n"), 0, nil
	case gather.VersionScript:
		return versionOf(h.files[args[0]].data), 0, nil
	case action.KeepScript:
		old := *h.files[args[0]]
		h.files[args[1]] = &old
	case lock.TakeScript, lock.TakeSharedScript:
		return h.lock(args[0], args[1], cmd.Stdin)
	case lock.ReadScript, lock.KeepScript, lock.FreeScript:
		return h.ownLock(script, args)
	case lock.DropScript:
		delete(h.files, path.Join(args[0], args[1]))
	case changelog.ReadScript:
		if f := h.files[path.Join(args[0], changelog.Name)]; f != nil {
			return f.data, 0, nil
		}
	case changelog.Script:
		return h.record(args[0], args[1] == "create", cmd.Stdin)
	case driver.LinkedScript:
		return map[bool]string{true: "yes\n"}[h.linked[args[0]]], 0, nil
	case driver.ComplaintScript:
		return h.logged, 0, nil
	case gather.SystemScript + gather.AddressScript:
		return h.traits, 0, nil
	case driver.RootScript:
		return map[bool]string{true: "0\n", false: "998\n"}[h.byRoot], 0, nil
	case gather.TypeScript:
		return h.label + "\n", 0, nil
	case gather.FapolicydScript, action.TrustScript:
		return h.fapolicyd(script, args), 0, nil
	case action.LabelScript:
		h.label = args[2]
	case execute.SweepScript:
		for _, f := range args {
			maps.DeleteFunc(h.files, func(p string, _ *fakeFile) bool {
				return strings.HasPrefix(p, path.Dir(f)+"/."+path.Base(f)+transport.TemporaryTag)
			})
		}
	case spec.Script:
		if h.silences > 0 {
			h.silences--
			return fmt.Sprintf("%s %s %s\n", args[0], args[1], spec.NoAnswer), 0, nil
		}
		return fmt.Sprintf("%s %s %s \n", args[0], args[1], h.knock), 0, nil
	case discover.SearchScript:
		return h.leads, 0, nil
	case discover.NewestLogScript:
		f := h.files[args[0]+"/log.100000001"]
		if f == nil {
			return "", 1, nil
		}
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		_, err := io.WriteString(w, f.data)
		err = errors.Join(err, w.Close())
		return packed.String(), 0, err
	case hostfact.PlaceScript:
		return "/\tyes\t/\t90000000 80000000\t900000 800000\n", 0, nil
	case driver.UnitTrialScript, driver.HookTrialScript:
		h.trials++
		return "", h.trialStatus, nil
	case gather.DiskScript:
		return "", h.diskStatus, nil
	case driver.LinksScript:
		return strings.Join(args, "\n") + "\n", 0, nil
	case driver.CronScript, driver.FixedScript, driver.SharedScript, gather.DeniedScript, driver.HomeScript, setup.UsersScript, hostfact.Listening, preflight.OtherServers, hostfact.StorageScript, hostfact.LogoutScript, gather.FirewallScript:
	case driver.LimitScript: // its arguments are the limit and the command
		return h.server(cmd.Argv[5:])
	default:
		return "", 0, h.unexpected(script)
	}
	return "", 0, nil
}

func (h *fakeHost) lock(dir, name string, note io.Reader) (string, int, error) {
	top := ""
	for d := dir; h.files[d] == nil; d = path.Dir(d) {
		top = d
	}
	h.mkdir(dir)
	file := path.Join(dir, name)
	if h.files[file] != nil {
		return "0\n" + h.files[file].data, lock.IsTaken, nil
	}
	text, err := io.ReadAll(note)
	h.files[file] = &fakeFile{data: string(text)}
	return top + "\n", 0, err
}

// ownLock handles the scripts for existing locks.
func (h *fakeHost) ownLock(script string, args []string) (string, int, error) {
	if script == lock.ReadScript {
		if f := h.files[path.Join(args...)]; f != nil {
			return "0\n" + f.data, lock.IsTaken, nil
		}
		return "", 0, nil
	}
	for _, file := range args[1:] {
		f := h.files[file]
		switch mine := f != nil && strings.Contains(f.data, args[0]); {
		case !mine && script == lock.KeepScript && f != nil:
			return f.data, lock.IsTaken, nil
		case !mine && script == lock.KeepScript:
			return "", lock.IsTaken, nil
		case mine && script == lock.FreeScript:
			delete(h.files, file)
		}
	}
	return "", 0, nil
}

// record appends to changes.log.
func (h *fakeHost) record(dir string, create bool, entries io.Reader) (string, int, error) {
	if h.files[dir] == nil && !create {
		return "", 3, nil
	}
	h.mkdir(dir)
	text, err := io.ReadAll(entries)
	file := path.Join(dir, changelog.Name)
	if h.files[file] == nil {
		h.files[file] = &fakeFile{mode: 0o640, owner: h.files[dir].owner, group: h.files[dir].group}
	}
	h.files[file].data += string(text)
	return "", 0, err
}

// server handles `zkctl server start` and `zkctl server stop`, which run under the server's account.
func (h *fakeHost) server(argv []string) (string, int, error) {
	if slices.Contains(argv, preflight.AccessScript) {
		h.triedAs = argv[2]
		return h.denied + "tried\n", 0, nil
	}
	if slices.Contains(argv, gather.DeniedScript) {
		return "", 0, nil
	}
	if slices.Contains(argv, "check") {
		return "{}", 0, nil
	}
	if slices.Contains(argv, "forecast") || slices.Contains(argv, "--keep-connections") { // as a release that only stops and starts
		return "", 2, nil
	}
	if strings.Join(argv[:4], " ") != "runuser -u zookeeper --" {
		return "", 0, h.unexpected(strings.Join(argv, " "))
	}
	switch strings.Join(argv[4:7], " ") {
	case "/usr/local/bin/zkctl server config", "/usr/local/bin/zkctl.previous server config":
		return "tickTime=2000\n", 0, nil
	case "/usr/local/bin/zkctl server start":
		h.daemon = true
		h.begin()
	case "/usr/local/bin/zkctl server stop":
		if h.byRoot {
			return "", 1, nil
		}
		h.daemon = false
	default:
		return "", 0, h.unexpected(strings.Join(argv, " "))
	}
	return "", 0, nil
}

// begin simulates the first start of a server. If it may create a new ensemble, it creates an empty database.
func (h *fakeHost) begin() {
	for name := range h.files {
		if dir, ok := strings.CutSuffix(name, "/initialize"); ok {
			delete(h.files, name)
			h.mkdir(dir + "/version-2")
			h.files[dir+"/version-2/snapshot.0"] = &fakeFile{}
		}
	}
}

// systemctl behaves like that of systemd 219 in CentOS 7. It refuses later options.
func (h *fakeHost) systemctl(argv []string) (string, int) {
	for _, option := range []string{"--value", "--now", "--wait", "-P"} {
		if slices.Contains(argv, option) {
			h.t.Errorf("systemctl of systemd 219 has no option %s: %s", option, argv)
			return "", 1
		}
	}
	unit := argv[len(argv)-1]
	have := h.files[path.Join(driver.UnitDir, unit)] != nil
	switch argv[0] {
	case "is-active":
		return map[bool]string{true: "active\n", false: "inactive\n"}[h.running[unit]], map[bool]int{false: 3}[h.running[unit]]
	case "is-enabled":
		if h.enabled[unit] {
			return "enabled\n", 0
		}
		return "disabled\n", 1
	case "show":
		switch {
		case slices.Contains(argv, "MainPID"):
			return map[bool]string{true: "MainPID=42\n", false: "MainPID=0\n"}[h.running[unit]], 0
		case slices.Contains(argv, "NeedDaemonReload"):
			return "NeedDaemonReload=" + map[bool]string{true: "yes\n", false: "no\n"}[h.reread && have], 0
		}
		return "ActiveState=" + map[bool]string{true: "active\n", false: "inactive\n"}[h.running[unit]] +
			"UnitFileState=" + map[bool]string{true: "enabled\n", false: "disabled\n"}[h.enabled[unit]], 0
	case "reset-failed":
		return "", 0
	case "daemon-reload":
		h.reread = false
		return "", 0
	case "start", "restart", "enable":
		if !have || h.reread && argv[0] != "enable" {
			return "", 5 // systemd would start the previous version of the unit
		}
	}
	switch argv[0] {
	case "start", "restart":
		h.running[unit] = true
		if unit == "zkctl-"+h.name+".service" {
			h.begin()
		}
	case "stop":
		h.running[unit] = false
	case "enable", "disable":
		h.enabled[unit], h.reread = argv[0] == "enable", false // both end with a daemon-reload
	default:
		h.unexpected("systemctl " + strings.Join(argv, " "))
	}
	return "", 0
}

// remoteInventory returns an inventory with one server on an SSH host. No test connects to it.
func remoteInventory(t *testing.T, config string) *inventory.Inventory {
	return parse(t, "name: test\nconfig:\n  clientPortAddress: 127.0.0.1\n"+config+"hosts:\n  - {name: zk1, address: 127.0.0.1, ports: {client: 1, quorum: 2, election: 3}}\n")
}

func fakeSession(t *testing.T, h *fakeHost, inv *inventory.Inventory, change func(*Options)) *Session {
	return session(t, inv, func(o *Options) {
		o.Connect, o.Timeout, o.Binary = h.connect, time.Second, smallBinary(t, "a program")
		if change != nil {
			change(o)
		}
	})
}
