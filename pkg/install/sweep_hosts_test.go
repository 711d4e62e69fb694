package install

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/internal/datacopy"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gather/live"
	"github.com/zkctl/zkctl/pkg/install/internal/host/changelog"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/host/lock"
	"github.com/zkctl/zkctl/pkg/install/internal/host/maintain"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// A liveRun is one run of a command.
type liveRun struct {
	fault   fault
	removes string // the name of a host, or ""
	cancel  context.CancelFunc
	dead    bool // the operator is

	steps   []liveStep
	touched contacts // since the last step

	stopsAll         bool // its plan says that the ensemble will not serve
	struck           bool
	struckSinceCheck bool // the fault came after the run had last decided to go on
	reboots          []string

	last    time.Time     // of a step
	longest time.Duration // between two steps
}

// note notes the time of a step.
func (r *liveRun) note() { r.last, r.longest = time.Now(), max(r.longest, time.Since(r.last)) }

// A liveStep is a call that changes a host.
type liveStep struct {
	host           int
	what           string
	before, during contacts
}

// contacts has a bit for each machine that zkctl has used, and network if it has asked a server or the servers have changed.
type contacts uint

const network contacts = 1

// A liveConn is a connection to a host.
type liveConn struct {
	*liveHost
	w      *liveWorld
	run    *liveRun
	number int
}

func (w *liveWorld) connect(_ context.Context, v inventory.Server, _ string) (transport.Host, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.settle()
	if h := w.hosts[simNumber(v.Address)-1]; !h.away && !w.run.dead {
		return liveConn{h, w, w.run, h.connections}, nil
	}
	return nil, &problem.Problem{Op: "connect to", On: v.Name, Err: syscall.EHOSTUNREACH, Do: "make the host reachable"}
}

// broken returns why a call fails.
func (c liveConn) broken(ctx context.Context) error {
	if ctx.Err() != nil {
		return &problem.Problem{Op: "work on", On: c.name, Err: context.Cause(ctx)}
	}
	if c.run.dead || c.number != c.connections {
		return &problem.Problem{Op: "work on", On: c.name, Err: transport.ErrConnectionLost}
	}
	return nil
}

// look makes a call that is no step.
func look[T any](ctx context.Context, c liveConn, do func() (T, error)) (none T, err error) {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	if !c.offAt.IsZero() {
		c.w.settle()
	}
	if err := c.broken(ctx); err != nil {
		return none, err
	}
	c.run.touched |= 1 << c.id
	return do()
}

// step makes a call that changes the host. The fault of the run may strike at it.
func (c liveConn) step(ctx context.Context, what string, do func() error) error {
	w, run := c.w, c.run
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.settle(); c.broken(ctx) != nil {
		return c.broken(ctx)
	}
	n := len(run.steps)
	run.note()
	run.steps, run.touched = append(run.steps, liveStep{host: c.id, what: what, before: run.touched}), 1<<c.id
	if w.strike(n, before); c.broken(ctx) != nil {
		return c.broken(ctx)
	}
	err := cmp.Or(do(), w.follow(c.liveHost))
	w.settle()
	run.steps[n].during, run.touched = run.touched, 0
	w.strike(n, unanswered)
	defer w.strike(n, after)
	return cmp.Or(c.broken(ctx), err)
}

// follow starts or stops the process of a host as its commands have asked.
func (w *liveWorld) follow(h *liveHost) error {
	switch runs := len(h.units()) + spec.Count(h.daemon) + spec.Count(h.java); {
	case runs > 1:
		w.fail("%s runs two servers", h.name)
	case runs == 0 && h.server != nil:
		w.stop(h)
	case runs == 1 && h.server == nil && !w.start(h):
		return h.refusal("the server cannot start with these files")
	}
	return nil
}

func (h *liveHost) refusal(why string) error {
	return &transport.ExitError{Host: h.name, Command: "zkctl", Code: 1, Stderr: []byte("zkctl: " + why)}
}

func (c liveConn) Root(context.Context) (transport.Host, error) { return c, nil }

func (c liveConn) Stat(ctx context.Context, p string) (transport.FileInfo, error) {
	return look(ctx, c, func() (transport.FileInfo, error) { return c.simHost.Stat(ctx, p) })
}

func (c liveConn) ReadFile(ctx context.Context, p string) ([]byte, error) {
	return look(ctx, c, func() ([]byte, error) { return c.simHost.ReadFile(ctx, p) })
}

func (c liveConn) ReadDir(ctx context.Context, p string) ([]transport.FileInfo, error) {
	return look(ctx, c, func() ([]transport.FileInfo, error) { return c.simHost.ReadDir(ctx, p) })
}

func (c liveConn) SHA256(ctx context.Context, p string) (string, error) {
	return look(ctx, c, func() (string, error) { return c.simHost.SHA256(ctx, p) })
}

func (c liveConn) WriteFile(ctx context.Context, p string, data []byte, meta transport.FileMeta) error {
	return c.step(ctx, "write "+p, func() error { return c.simHost.WriteFile(ctx, p, data, meta) })
}

func (c liveConn) Upload(ctx context.Context, p string, src transport.Source, meta transport.FileMeta, _ func(int64)) error {
	return c.step(ctx, "upload "+p, func() error { return c.simHost.Upload(ctx, p, src, meta, func(int64) {}) })
}

func (c liveConn) SetMeta(ctx context.Context, p string, meta transport.FileMeta) error {
	return c.step(ctx, "set the owner of "+p, func() error { return c.simHost.SetMeta(ctx, p, meta) })
}

func (c liveConn) MkdirAll(ctx context.Context, p string, meta transport.FileMeta) error {
	return c.step(ctx, "create "+p, func() error { return c.simHost.MkdirAll(ctx, p, meta) })
}

func (c liveConn) Remove(ctx context.Context, p string) error {
	return c.step(ctx, "remove "+p, func() error { return c.simHost.Remove(ctx, p) })
}

func (c liveConn) RemoveAll(ctx context.Context, p string) error {
	return c.step(ctx, "remove all of "+p, func() error { return c.simHost.RemoveAll(ctx, p) })
}

func (c liveConn) Rename(ctx context.Context, from, to string) error {
	return c.step(ctx, "rename "+from, func() error { return c.simHost.Rename(ctx, from, to) })
}

func (c liveConn) Run(ctx context.Context, cmd transport.Command) (res transport.Result, err error) {
	do := func() (transport.Result, error) {
		out, err := c.command(cmd)
		if errors.Is(err, errors.ErrUnsupported) {
			return c.simHost.Run(ctx, cmd)
		}
		return transport.Result{Stdout: []byte(out)}, err
	}
	what, words := transport.Step(cmd.Argv), simCommand(cmd.Argv)
	switch last := words[len(words)-1]; {
	case words.has(changelog.Script) || words.has(lock.KeepScript): // their loss changes no run
		return look(ctx, c, func() (transport.Result, error) { c.run.touched &^= 1 << c.id; return do() })
	case words.has(maintain.InhibitorScript): // the command before it may have restarted the network
	case cmd.Reads || !changesHost(words) || strings.Contains(last, `"newest"`) || strings.Contains(last, `"sum"`) || strings.Contains(last, `"check"`):
		return look(ctx, c, do)
	case words[0] == "systemctl":
		what = strings.Join(words, " ")
	}
	err = c.step(ctx, what, func() (err error) {
		res, err = do()
		return err
	})
	return res, err
}

// after returns the word that follows a flag, or "".
func (c simCommand) after(flag string) string {
	if at := slices.Index(c, flag); at >= 0 {
		return c[at+1]
	}
	return ""
}

// command runs the commands that concern servers and their data. For others it returns [errors.ErrUnsupported].
func (c liveConn) command(cmd transport.Command) (out string, err error) {
	words := simCommand(cmd.Argv)
	switch s := c.server; {
	case words.has("4lw") && s != nil:
		return c.answer(words[len(words)-1]), nil
	case words.has(datacopy.Command):
		return c.migrateData(words[len(words)-1])
	case words.has("txnlog") && words.has("verify"):
		d := c.load(liveConfig).data
		return fmt.Sprintf(`{"files": [{"file": "log.100000001", "last": "%#x"}]}`, d.epoch<<32|d.write), nil
	case words.has("backup") && words.has("verify"):
	case words.has("snapshot"):
		c.put(words.after("--to")+"/snapshot.1", "a snapshot", 0o600)
		return fmt.Sprintf(`{"file": "%s/snapshot.1", "bytes": 10}`, words.after("--to")), nil
	case words.has("--help"):
		return "", errors.ErrUnsupported
	case words.has("restore") || words.has("force-new-ensemble") || words.has("rejoin"):
		return "", c.replaceData(words)
	case (words.has("hand-over") || words.has("--keep-connections")) && s == nil:
		return "", c.refusal("no server runs")
	case words.has("hand-over"):
		c.w.favorite = simNumber(words.after("--to"))
		dissolve(c.w.led(c.liveHost))
	case words.has("--keep-connections"):
		if c.w.stop(c.liveHost); c.w.start(c.liveHost) {
			c.server.unit = s.unit
		}
	case words[0] == "/bin/sh":
		return c.script(words[2], words[3], words[4:])
	default:
		err = errors.ErrUnsupported
	}
	return "", err
}

// replaceData is zkctl server restore, force-new-ensemble or rejoin.
func (c liveConn) replaceData(words simCommand) error {
	if c.server != nil {
		return c.refusal("the server runs")
	}
	s := c.load(liveConfig)
	d := s.data
	switch {
	case words.has("rejoin"):
		d = liveData{}
		defer c.put(s.dataDir+liveRejoin, "", 0o644)
	case words.has("restore"):
		d = liveData{exists: true, snapshot: c.text(words[len(words)-1])}
		d.history, _ = strconv.ParseUint(words.after("--history"), 10, 64)
	default:
		d.history, d.alone, d.served = d.history+0x1000, true, ""
	}
	epoch, _ := strconv.ParseInt(words.after("--epoch"), 10, 64)
	d.epoch = max(d.epoch, epoch)
	c.writeData(s.dataDir, s.logDir, d)
	return nil
}

func (c liveConn) script(script, step string, args []string) (out string, err error) {
	switch s := c.server; {
	case script == driver.ProgramScript && s != nil && s.program != c.text(liveProgram):
		return spec.Digest([]byte(s.program)), nil
	case script == driver.NewerScript && s != nil && s.config == c.present().config:
		return "yes", nil
	case step == "start Apache ZooKeeper":
		c.java = true
	case step == "copy the data":
		c.moveData(args[0], args[1], args[2], true)
	case step == "move the old data aside":
		c.moveData(args[0], args[0]+".moved", args[1], false)
	case step == "download the backup":
		return c.text(args[0]), nil
	case step == "remove the rest of earlier backups": // as on the next day
		for name := range c.files {
			if strings.HasPrefix(name, args[0]+"/"+spec.WorkPrefix) {
				delete(c.files, name)
			}
		}
	case step == "find room for the program":
		c.mkdir("/run/" + spec.WorkPrefix)
		return "/run/" + spec.WorkPrefix, nil
	default:
		return c.maintenance(script, args)
	}
	return "", nil
}

// moveData moves or copies the logs, or all other files, of a directory.
func (h *liveHost) moveData(from, to, kind string, keep bool) {
	for name, f := range h.files {
		if path.Dir(name) == from && strings.HasPrefix(path.Base(name), "log.") == (kind == "logs") {
			if h.put(to+"/"+path.Base(name), f.data, f.mode); !keep {
				delete(h.files, name)
			}
		}
	}
}

func (h *liveHost) bootID() string { return fmt.Sprint(h.name, "-", h.boots) }

// maintenance runs the scripts of package maintain.
func (c liveConn) maintenance(script string, args []string) (out string, err error) {
	switch script {
	case maintain.StateScript:
		return fmt.Sprintf("boot=%s\nstatus=%s\ndown=%s\nnote=%s", c.bootID(), c.text(args[0]+"/status"), map[bool]string{false: "1"}[c.offAt.IsZero()], c.text(args[0]+"/note.json")), nil
	case maintain.BeginScript, maintain.EndScript:
		if err = c.simHost.RemoveAll(context.Background(), args[0]); script == maintain.BeginScript {
			c.mkdir(args[0])
		}
	case maintain.StartScript:
		if c.server != nil {
			c.w.fail("the command runs beside the server of %s", c.name)
		}
		c.put(args[0]+"/status", "0", 0o600)
		c.put("/patched", "", 0o600)
	case maintain.RebootScript:
		if args[0] == c.bootID() && c.offAt.IsZero() {
			c.offAt, c.onAt = time.Now().Add(time.Second/2), time.Now().Add(2*time.Second)
			if c.run.reboots = append(c.run.reboots, c.name); len(lists.Unique(c.run.reboots)) < len(c.run.reboots) {
				c.w.fail("a run reboots a host twice")
			}
		}
	case maintain.InhibitorScript, maintain.OutputScript:
	default:
		err = errors.ErrUnsupported
	}
	return "", err
}

// migrateData follows package datacopy.
func (c liveConn) migrateData(request string) (string, error) {
	var r datacopy.Request
	if err := json.Unmarshal([]byte(request), &r); err != nil {
		return "", err
	}
	from, to, switched := r.From, r.To, c.has(r.Switch) == (r.To.Version == "")
	const aside = "/version-2/zkctl.aside"
	switch r.Action {
	case datacopy.Prepare, datacopy.Complete:
		if switched || c.has(from.LogDir+liveFence) {
			return `{"error": "the source does not have the current data"}`, nil
		}
		if c.put(to.LogDir+liveFence, "", 0o644); r.Action == datacopy.Complete {
			c.writeData(to.DataDir, to.LogDir, c.readData(from.DataDir, from.LogDir))
			delete(c.files, to.LogDir+liveFence)
		}
	case datacopy.Fence:
		if !switched || c.has(to.LogDir+liveFence) {
			return `{"error": "the target does not have the current data"}`, nil
		}
		if !c.has(from.LogDir + liveFence) {
			c.writeData(from.DataDir+aside, from.DataDir+aside, c.readData(from.DataDir, from.LogDir))
			c.writeData(from.DataDir, from.LogDir, liveData{})
			c.put(from.LogDir+liveFence, "", 0o644)
		}
	case datacopy.Unfence:
		if c.has(from.LogDir + liveFence) {
			c.writeData(from.DataDir, from.LogDir, c.readData(from.DataDir+aside, from.DataDir+aside))
			delete(c.files, from.LogDir+liveFence)
		}
	default:
	}
	return "{}", nil
}

// dial connects to the client port of a server. The port with TLS is behind a firewall.
func (w *liveWorld) dial(ctx context.Context, address string) (net.Conn, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.settle()
	w.run.touched |= network
	host, port, _ := net.SplitHostPort(address)
	h := w.hosts[simNumber(host)-1]
	switch s := h.server; {
	case h.away || w.run.dead:
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.EHOSTUNREACH}
	case s == nil || port != fmt.Sprint(simPort):
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	return simConnect(liveClient{liveConn{h, w, w.run, h.connections}, context.WithoutCancel(ctx), h.server}), nil
}

// A liveClient is a connection to a client port.
type liveClient struct {
	liveConn
	ctx context.Context //nolint:containedctx // it is that of a connection
	to  *liveServer
}

func (c liveClient) answer(word string) string {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	return c.liveHost.answer(word)
}

// reply answers the requests for the member list. Nobody may read other znodes.
func (c liveClient) reply(request []byte) string {
	const getData, reconfig = 4, 16
	op := binary.BigEndian.Uint32(request[4:])
	if op == reconfig {
		return c.reconfig(request)
	}
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	switch {
	case c.server != c.to || !c.serves():
		return ""
	case op == getData && !strings.Contains(string(request), live.ConfigNode):
		return simRefusal(request, proto.ErrNoAuth)
	}
	return simReply(request, c.zxid, c.to.members.Version, listText(c.to.members))
}

// reconfig changes the member list, which is a step on the host of the server.
func (c liveClient) reconfig(request []byte) (reply string) {
	text := string(request[strings.Index(string(request), "server.") : len(request)-8])
	list, err := config.ParseMembership(strings.ReplaceAll(text, ",", "\n"))
	err = cmp.Or(err, c.step(c.ctx, "reconfig", func() error {
		if !c.serves() {
			return io.EOF
		}
		leader := c.w.hosts[c.server.leader-1]
		led, version := lists.Filter(c.w.led(leader), (*liveHost).serves), leader.server.members.Version
		switch list.Version = version + 1; {
		case version != int64(binary.BigEndian.Uint64(request[len(request)-8:])):
			reply = simRefusal(request, proto.ErrBadVersion)
		case 2*lists.Count(led, func(h *liveHost) bool { return votesIn(list, h.server.id) }) <= len(list.Voters()):
			reply = simRefusal(request, proto.ErrNewConfigNoQuorum)
		default:
			for _, h := range led {
				h.adopt(list)
			}
			c.w.writers, reply = "", simReply(request, c.zxid, list.Version, listText(list))
		}
		return nil
	}))
	if err != nil {
		return ""
	}
	return reply
}
