package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// A master is a process of OpenSSH that has logged in to a host, and takes requests on a socket.
type master struct {
	socket string
	port   string  // of sshd
	agent  bool    // sessions get the user's agent
	own    muxConn // zero for the user's master; ours ends by itself soon after this is closed

	greeting sync.Mutex // the queue of its socket is short
}

func (m *master) connect() (muxConn, error) {
	m.greeting.Lock()
	defer m.greeting.Unlock()
	return dialMux(m.socket)
}

// answers reports whether the master reaches its host. One may outlast a reboot or a change of the network.
func (m *master) answers(ctx context.Context, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	answered := make(chan bool, 1)
	go func() {
		l, err := m.link()
		if err == nil {
			context.AfterFunc(ctx, func() { _ = l.Close() })
			err = l.ping()
		}
		answered <- err == nil
	}()
	select {
	case ok := <-answered:
		return ok
	case <-ctx.Done():
		return false
	}
}

// stop ends a master of our own, which may have ended already.
func (m *master) stop() {
	_, _ = m.own.SetDeadline(time.Now().Add(killGrace)), m.own.send(muxTerminate, 0, nil)
	_, _ = io.Copy(io.Discard, m.own)
	_ = m.own.Close()
}

// masters are the logins of a [Dialer] with OpenSSH.
type masters struct {
	opts   Options
	trials *trials
	debts  *penalties
	person chan struct{} // full while a login needs the user
	logins sync.WaitGroup

	mu     sync.Mutex
	byHost map[string]*sharedMaster
	ends   []func() // for the logins that run, and then for their masters
	closed bool
}

type sharedMaster struct {
	sync.Mutex
	*master
}

// close ends the logins and our masters, those of the bastions last.
func (ms *masters) close() error {
	for range 2 { // a login may just have succeeded
		ms.mu.Lock()
		ends := ms.ends
		ms.ends, ms.closed = nil, true
		ms.mu.Unlock()
		for _, end := range slices.Backward(ends) {
			end()
		}
		ms.logins.Wait()
	}
	return nil
}

func (ms *masters) atClose(end func()) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.ends = append(ms.ends, end)
}

// dial returns a connection to a target.
func (ms *masters) dial(ctx context.Context, t Target) (*connection, error) {
	connect := func(m *master, err error) (*connection, error) {
		if err != nil {
			return nil, err
		}
		l, err := m.link()
		if err != nil {
			return nil, &problem.Problem{Op: "connect", On: t.Name, Err: fmt.Errorf("%w: %w", ErrConnectionLost, err)}
		}
		c := newConnection(t.Name, l)
		if m.own.UnixConn == nil { // ours watches its host itself
			go c.watch(ms.opts.KeepAlive, ms.opts.Patience)
		}
		return c, nil
	}
	call, err := ms.resolve(ctx, t)
	if err != nil {
		return nil, err
	}
	c, err := connect(ms.shared(ctx, call, nil))
	if err == nil {
		c.again = func(ctx context.Context) (*connection, error) { return connect(ms.start(ctx, call, nil)) }
	}
	return c, err
}

// An sshCall is a target with the arguments and the settings of its ssh.
type sshCall struct {
	Target
	args       []string
	settings   url.Values // as ssh -G prints them
	fromConfig bool       // it is a bastion that ProxyJump names
}

// plainName matches names that are no option of ssh, and mean nothing to the shell of a ProxyCommand.
var plainName = regexp.MustCompile(`^[\pL\pN_:][\pL\pN_.:%+=/@-]*$`).MatchString

// resolve returns the call with which zkctl connects. The known hosts of a target count even if the ssh config accepts other keys.
func (ms *masters) resolve(ctx context.Context, t Target) (sshCall, error) {
	if len(t.KnownHosts) == 0 {
		t.KnownHosts = ms.opts.KnownHosts
	}
	call, err := ms.configured(ctx, t)
	if len(t.KnownHosts) > 0 && call.settings.Get("stricthostkeychecking") != "true" {
		call.settings.Set("stricthostkeychecking", "ask")
	}
	return call, err
}

// configured asks ssh how it would connect.
func (ms *masters) configured(ctx context.Context, t Target) (sshCall, error) {
	t.Name = cmp.Or(t.Name, t.Address)
	call := sshCall{Target: t, settings: url.Values{}}
	if !plainName(t.Address) || !plainName(strings.NewReplacer(`\`, "", " ", "").Replace(cmp.Or(t.User, "none"))) {
		return call, &problem.Problem{Op: "connect", On: t.Name, Err: fmt.Errorf("%q is not user@host", t.User+"@"+t.Address), Do: "correct the address and ssh.user"}
	}
	file := func(name string) string {
		return `"` + strings.NewReplacer(`"`, `\"`, "%", "%%").Replace(expandHome(name, ms.opts.Home)) + `"`
	}
	add := func(holds bool, args ...string) {
		if holds {
			call.args = append(call.args, args...)
		}
	}
	add(t.User != "", "-l", t.User)
	add(t.Port != 0, "-p", strconv.Itoa(t.Port))
	for _, name := range t.IdentityFiles {
		add(true, "-o", "IdentityFile="+file(name))
	}
	add(len(t.KnownHosts) > 0, "-o", "UserKnownHostsFile="+strings.Join(lists.Map(t.KnownHosts, file), " "), "-o", "GlobalKnownHostsFile="+os.DevNull)
	cmd, said := exec.CommandContext(ctx, ms.opts.ssh, slices.Concat(call.args, []string{"-G", "--", t.Address})...), &tail{}
	cmd.Stderr, cmd.WaitDelay = said, proxyGrace
	out, _, err := limit.Output(cmd, limit.SSH)
	if errors.Is(err, exec.ErrNotFound) {
		return call, &problem.Problem{Op: "connect", On: t.Name, Err: err, Do: "install OpenSSH's client, or use the built-in one with ZKCTL_SSH_CLIENT=builtin"}
	} else if err != nil {
		return call, &problem.Problem{Op: "connect", On: t.Name, Err: fmt.Errorf("ssh -G: %w: %s", cmp.Or(context.Cause(ctx), err), said), Do: call.byHand()}
	}
	for line := range strings.Lines(string(out)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		call.settings.Add(key, value)
	}
	configured, _ := configTime(call.settings.Get("connecttimeout")) // 0 for none
	call.ConnectTimeout = cmp.Or(max(t.ConnectTimeout, 0), configured, ms.opts.ConnectTimeout)
	return call, nil
}

func (c sshCall) byHand() string {
	return "check that this works: " + QuoteAll(slices.Concat([]string{"ssh"}, c.args, []string{c.Address})...)
}

func (c sshCall) master(socket string) *master {
	return &master{socket: socket, port: c.settings.Get("port"), agent: c.settings.Get("forwardagent") != "no"}
}

// jumps returns the bastions. It is nil if ssh needs none, or must find them itself.
func (c sshCall) jumps() []Target {
	if c.Bastions != nil {
		return c.Bastions
	}
	var all []Target
	for part := range strings.SplitSeq(c.settings.Get("proxyjump"), ",") {
		t, err := ParseTarget(part)
		if err != nil || strings.Contains(part, "%") {
			return nil
		}
		all = append(all, t)
	}
	return all
}

// lastJump returns the bastion next to the host, with the others as its own bastions.
func (c sshCall) lastJump() (last Target, ok bool) {
	jumps := c.jumps()
	if len(jumps) == 0 {
		return last, false
	}
	last = jumps[len(jumps)-1]
	if len(jumps) > 1 {
		last.Bastions = jumps[:len(jumps)-1]
	}
	return last, true
}

// shared returns a master for a host: that of an earlier call, the user's own, or a new one. behind has the calls that wait for it.
func (ms *masters) shared(ctx context.Context, call sshCall, behind []string) (_ *master, err error) {
	key := fmt.Sprintf("%q %q %v %t", call.Address, call.args, call.jumps(), call.isDirect())
	if slices.Contains(behind, key) {
		return nil, &problem.Problem{Op: "connect", On: call.Name, Err: errors.New("ProxyJump leads back to this host"), Do: "check the ssh config for ProxyJump settings that refer to each other"}
	}
	ms.mu.Lock()
	s := cmp.Or(ms.byHost[key], &sharedMaster{})
	ms.byHost[key] = s
	ms.mu.Unlock()
	s.Lock()
	defer s.Unlock()
	if s.master == nil {
		s.master = ms.usersMaster(ctx, call)
	}
	if s.master != nil && s.answers(ctx, call.ConnectTimeout) {
		return s.master, nil
	}
	m, err := ms.start(ctx, call, append(behind, key))
	s.master = cmp.Or(m, s.master)
	return m, err
}

// start logs in, and returns a new master. Hosts share the master of their bastion, so that asks only once.
func (ms *masters) start(ctx context.Context, call sshCall, behind []string) (*master, error) {
	var route []string
	if last, ok := call.lastJump(); ok {
		jump, err := ms.resolve(ctx, last)
		if err != nil {
			return nil, err
		}
		jump.fromConfig = call.Bastions == nil || call.fromConfig
		via, err := ms.shared(ctx, jump, behind)
		if err != nil {
			return nil, err
		}
		relay := QuoteAll(ms.opts.ssh, "-F", os.DevNull, "-o", "ProxyCommand=false", "-S", strings.ReplaceAll(via.socket, "%", "%%"))
		route = []string{"-o", "ProxyUseFdpass=no", "-o", "ProxyCommand=" + strings.ReplaceAll(relay, "%", "%%") + " -W '[%h]:%p' bastion"}
	} else if call.Bastions != nil {
		route = []string{"-o", "ProxyCommand=none"}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ms.mu.Lock()
	if ms.closed {
		ms.mu.Unlock()
		return nil, &problem.Problem{Op: "connect", On: call.Name, Err: net.ErrClosed}
	}
	ms.logins.Add(1)
	ms.ends = append(ms.ends, cancel)
	ms.mu.Unlock()
	defer ms.logins.Done()
	sshd := net.JoinHostPort(call.settings.Get("hostname"), call.settings.Get("port"))
	if err := ms.debts.await(ctx, sshd); err != nil {
		return nil, err
	}
	m, err := ms.logIn(ctx, call, route)
	ms.debts.count(sshd, err)
	return m, err
}
