package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// The clients with which a [Dialer] can log in.
const (
	Builtin = "builtin"
	OpenSSH = "openssh" // the ssh in PATH, which finds its config and its agent itself
)

// useOpenSSH ends the advice about something that the built-in client does not support.
const useOpenSSH = `; or let zkctl use your ssh, with "ssh: {client: openssh}" in the inventory or with ZKCTL_SSH_CLIENT=openssh`

// Options are shared by all connections of a [Dialer]. The caller sets the user's home directory and environment.
type Options struct {
	Home        string   // home directory, with the default keys and known_hosts in .ssh
	LocalUser   string   // the default login name
	AgentSocket string   // the socket of ssh-agent (SSH_AUTH_SOCK); empty for none
	ConfigFiles []string // in ssh_config format; the first value takes precedence; usually ~/.ssh/config and /etc/ssh/ssh_config
	KnownHosts  []string // nil for UserKnownHostsFile and GlobalKnownHostsFile of the config; new keys are added to the first file that is not global

	Prompter          Prompter // asks the user; if it is nil, logins that need an answer fail
	AcceptNewHostKeys bool     // accept and record the keys of unknown hosts; changed keys are always refused

	ConnectTimeout time.Duration // for TCP, key exchange and login of each hop, excluding the time to answer questions; default 10 s
	KeepAlive      time.Duration // interval of keepalive requests; default 5 s
	Patience       time.Duration // how long to wait for the answer to one; default 15 s

	SudoPassword *Password // for targets without one; nil to ask the Prompter

	Client  string // for all targets, whatever they say; may be empty
	Askpass string // the path of zkctl, through which OpenSSH asks the Prompter; if it is empty, OpenSSH asks nothing
	ssh     string // the program; only tests set it

	Logger *slog.Logger // for debug messages; may be nil
}

// A Target is a host to connect to. Missing values come from the ssh_config files, and then from ssh's defaults.
type Target struct {
	Name           string // in messages; default: Address
	Address        string // host name, address, or Host of an ssh_config file
	User           string
	Port           int
	IdentityFiles  []string      // offered before those of the config; ~ is Options.Home
	KnownHosts     []string      // used instead of all other files; ~ is Options.Home
	Bastions       []Target      // jump hosts, nearest first; nil for ProxyJump of the config; empty for none
	ConnectTimeout time.Duration // for this host
	Password       *Password     // for the login, and for sudo if there is no other; nil to ask the Prompter
	SudoPassword   *Password     // nil for that of the Options
	Client         string        // default: Builtin
}

// A Dialer connects to hosts over SSH. Hosts behind the same bastion share the connection to it. It is safe for
// concurrent use.
type Dialer struct {
	opts     Options
	accepted sync.Map     // the first key that was accepted for the name of a host, even if it was not written to a file
	agent    sync.RWMutex // held while an agent signs
	trials   trials
	debts    penalties
	masters  masters

	mu       sync.Mutex
	bastions map[string]*onDemand
}

// NewDialer returns a Dialer. It does not connect yet.
func NewDialer(opts Options) *Dialer {
	opts.ConnectTimeout = cmp.Or(max(opts.ConnectTimeout, 0), 10*time.Second)
	opts.KeepAlive = cmp.Or(max(opts.KeepAlive, 0), 5*time.Second)
	opts.Patience = cmp.Or(max(opts.Patience, 0), 15*time.Second)
	opts.ssh = cmp.Or(opts.ssh, "ssh")
	opts.Logger = cmp.Or(opts.Logger, slog.New(slog.DiscardHandler))
	d := &Dialer{opts: opts, debts: penalties{owed: make(map[string]debt)}, bastions: make(map[string]*onDemand)}
	d.masters = masters{opts: opts, trials: &d.trials, debts: &d.debts, person: make(chan struct{}, 1), byHost: make(map[string]*sharedMaster)}
	return d
}

// Close closes the connections to bastions, and thereby those to all hosts behind them. It also ends all logins of OpenSSH.
func (d *Dialer) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, b := range d.bastions {
		b.close()
	}
	clear(d.bastions)
	return d.masters.close()
}

// Dial connects to the target and logs in. Errors are [problem.Problem]s; see [ErrAuth],
// [ErrHostKeyUnknown], [ErrHostKeyChanged] and [ErrHostKeyRevoked].
func (d *Dialer) Dial(ctx context.Context, t Target) (Host, error) {
	if d == nil {
		return nil, &problem.Problem{Op: "connect to", On: t.Address, Err: errors.New("there is no Dialer for SSH"), Do: "create one with transport.NewDialer"}
	}
	var conn *connection
	var err error
	switch t.Name = cmp.Or(t.Name, t.Address); strings.ToLower(strings.TrimSpace(cmp.Or(d.opts.Client, t.Client, Builtin))) {
	case Builtin:
		conn, err = d.dialBuiltin(ctx, t)
	case OpenSSH:
		conn, err = d.masters.dial(ctx, t)
	default:
		err = &problem.Problem{Op: "connect", On: t.Name, Err: fmt.Errorf("there is no SSH client %q", cmp.Or(d.opts.Client, t.Client)), Do: "set $ZKCTL_SSH_CLIENT to builtin or openssh"}
	}
	if err != nil {
		return nil, err
	}
	name := t.Name
	e := &engine{host: name, starter: conn, keeper: newKeeper(conn.crowded), fence: &fence{}}
	return &machine{name: name, engine: e, store: &shellStore{engine: e, upload: conn.upload, log: d.opts.Logger}, log: d.opts.Logger,
		ask: d.opts.Prompter, password: d.sudoPassword(t), trials: &d.trials, close: conn.Close, dial: conn.forward}, nil
}

func (d *Dialer) dialBuiltin(ctx context.Context, t Target) (*connection, error) {
	hops, err := d.route(ctx, t, 0)
	if err != nil {
		return nil, err
	}
	conn, err := d.connect(ctx, hops)
	if err == nil {
		conn.again = func(ctx context.Context) (*connection, error) { return d.connect(ctx, hops) }
	}
	return conn, err
}

func (d *Dialer) sudoPassword(t Target) *Password {
	return cmp.Or(t.SudoPassword, d.opts.SudoPassword, t.Password)
}

// Local is [Local] with the name and the password for sudo of a target, and with the log of the Dialer. d may be nil.
func (d *Dialer) Local(t Target, ask Prompter) Host {
	if d == nil {
		d = NewDialer(Options{})
	}
	m := Local(t.Name, ask).(*machine)
	m.log, m.password, m.trials = d.opts.Logger, d.sudoPassword(t), &d.trials
	return m
}

// connect connects through the hops. The connections to all but the last are shared.
func (d *Dialer) connect(ctx context.Context, hops []*hop) (*connection, error) {
	last := hops[len(hops)-1]
	if len(hops) == 1 {
		return d.logIn(ctx, last, last.dial)
	}
	via, err := d.bastion(ctx, hops[:len(hops)-1])
	if err != nil {
		return nil, err
	}
	return d.logIn(ctx, last, func(ctx context.Context) (net.Conn, error) {
		conn, err := via.link.dial(ctx, last.addr())
		if err != nil {
			return nil, &problem.Problem{Op: "connect", On: last.on, Err: fmt.Errorf("connect to %s through %s: %w", last.addr(), via.on, via.failure(err)),
				Do: "check that the bastion can reach that address and that its sshd has AllowTcpForwarding"}
		}
		return conn, nil
	})
}

// bastion returns the shared connection to the last of the hops, and opens it if necessary.
func (d *Dialer) bastion(ctx context.Context, hops []*hop) (*connection, error) {
	key := strings.Join(lists.Map(hops, (*hop).String), "\n")
	d.mu.Lock()
	b := cmp.Or(d.bastions[key], &onDemand{})
	d.bastions[key] = b
	d.mu.Unlock()
	return b.get(func() (*connection, error) { return d.connect(ctx, hops) })
}

// dial opens a connection to the first hop, with its ProxyCommand or over TCP.
func (h *hop) dial(ctx context.Context) (net.Conn, error) {
	if h.command != nil {
		conn, err := h.command.open(ctx)
		if err != nil {
			return nil, &problem.Problem{Op: "connect", On: h.on, Err: err}
		}
		return conn, nil
	}
	var dialer net.Dialer
	if h.bind != "" {
		addr, err := net.ResolveTCPAddr(h.network, net.JoinHostPort(h.bind, "0"))
		if err != nil {
			return nil, &problem.Problem{Op: "connect", On: h.on, Err: fmt.Errorf("BindAddress: %w", err), Do: "fix BindAddress in the ssh config"}
		}
		dialer.LocalAddr = addr
	}
	conn, err := dialer.DialContext(ctx, h.network, h.addr())
	if err != nil {
		return nil, &problem.Problem{Op: "connect", On: h.on, Err: err,
			Do: fmt.Sprintf("check that %s works, and fix address and ssh port in the inventory%s", h.byHand(), h.remark())}
	}
	return conn, nil
}

// logIn opens an SSH connection and logs in. Hosts limit the time for a login (LoginGraceTime of sshd), and the user
// may need longer when many hosts ask for a password. In that case logIn connects again and uses the answers given so
// far.
func (d *Dialer) logIn(ctx context.Context, h *hop, open func(context.Context) (net.Conn, error)) (_ *connection, err error) {
	if err := d.debts.await(ctx, h.addr()); err != nil {
		return nil, err
	}
	prompter, end := d.trials.prompter(h.password, LoginPassword, d.opts.Prompter)
	defer func() {
		d.debts.count(h.addr(), err)
		if failed := end(err); failed != nil {
			err = failed.problem("log in to", h.on, fmt.Errorf("%w for %s", ErrAuth, h.user))
		}
	}()
	kept := &answers{prompter: prompter}
	learned := false
	for late := 0; ; {
		conn, err := d.attempt(ctx, h, open, kept)
		switch {
		case err == nil || ctx.Err() != nil:
			return conn, err
		case errors.As(err, new(*newKeysError)) && !learned:
			learned = true
		case errors.Is(err, ErrConnectionLost) && late <= h.prompts && kept.again():
			late++
		default:
			return nil, err
		}
		d.opts.Logger.DebugContext(ctx, "connect again", "host", h.on, "because", err)
	}
}

// newKeysError refuses a host key because other keys of the host became known after the connection was started. On a
// new connection the host is asked for one of these. This happens with FreeIPA, whose ProxyCommand writes a known_hosts
// file.
type newKeysError struct{ error }

func (e *newKeysError) Unwrap() error { return e.error }

// attempt opens a connection and logs in.
func (d *Dialer) attempt(ctx context.Context, h *hop, open func(context.Context) (net.Conn, error), kept *answers) (*connection, error) {
	ctx, clock := newStopwatch(ctx, h.timeout)
	defer clock.close()
	begun := time.Now()
	conn, err := open(ctx)
	if err != nil {
		if cause := context.Cause(ctx); cause != nil {
			return nil, &problem.Problem{Op: "connect", On: h.on, Err: fmt.Errorf("%s: %w", h.addr(), cause), Do: "check that the host is up and that no firewall blocks ssh"}
		}
		return nil, err
	}
	watched := &watchedConn{Conn: conn}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	client, err := d.handshake(ctx, watched, h, clock, kept)
	if !stop() && err == nil {
		client.Close()
		err = context.Cause(ctx)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	d.opts.Logger.DebugContext(ctx, "connected", "host", h.on, "address", h.addr(), "user", h.user, "took", time.Since(begun))
	c := newConnection(h.on, builtinLink{client, watched})
	go c.watch(d.opts.KeepAlive, d.opts.Patience)
	return c, nil
}

// watchedConn records the first error of a connection.
type watchedConn struct {
	net.Conn
	broken atomic.Pointer[error]
}

func (w *watchedConn) Read(b []byte) (int, error) {
	n, err := w.Conn.Read(b)
	return n, w.note(err)
}

func (w *watchedConn) Write(b []byte) (int, error) {
	n, err := w.Conn.Write(b)
	return n, w.note(err)
}

func (w *watchedConn) note(err error) error {
	if err != nil {
		w.broken.CompareAndSwap(nil, &err)
	}
	return err
}

// err returns the error that ended the connection, or nil.
func (w *watchedConn) err() error {
	if p := w.broken.Load(); p != nil {
		return *p
	}
	return nil
}

func (d *Dialer) handshake(ctx context.Context, conn *watchedConn, h *hop, clock *stopwatch, kept *answers) (*ssh.Client, error) {
	algorithms, err := h.keys.algorithms(ctx)
	if err != nil {
		return nil, &problem.Problem{Op: "connect", On: h.on, Err: err}
	}
	l := &login{ctx: ctx, hop: h, conn: conn, clock: clock, turn: &d.agent}
	if kept.prompter != nil {
		l.prompter = pausing{prompter: kept, clock: clock}
	}
	var keyErr error
	verified := false
	cfg := &ssh.ClientConfig{User: h.user, HostKeyAlgorithms: algorithms, ClientVersion: "SSH-2.0-zkctl",
		HostKeyCallback: func(_ string, _ net.Addr, key ssh.PublicKey) error {
			keyErr = h.keys.check(ctx, key)
			verified = keyErr == nil
			return keyErr
		}}
	cfg.KeyExchanges, cfg.Ciphers, cfg.MACs = h.algorithms.kex, h.algorithms.ciphers, h.algorithms.macs
	l.config(cfg)
	sc, chans, reqs, err := ssh.NewClientConn(conn, h.addr(), cfg)
	switch {
	case err == nil:
		return ssh.NewClient(sc, chans, reqs), nil
	case keyErr != nil:
		if now, err := h.keys.algorithms(ctx); err == nil && !slices.Equal(now, algorithms) {
			return nil, &newKeysError{keyErr}
		}
		return nil, keyErr
	case context.Cause(ctx) != nil:
		p := &problem.Problem{Op: "log in to", On: h.on, Err: fmt.Errorf("%s: %w%s", h.addr(), context.Cause(ctx), proxySaid(conn.Conn))}
		if late := errors.As(context.Cause(ctx), new(errTimeout)); late && h.command == nil {
			p.Do = "check that sshd runs on the host"
		} else if late {
			p.Do = "check whether the command waits for input, and give it more time with ssh.connectTimeout in the inventory"
		}
		return nil, p
	case l.closed != "":
		return nil, notYet(h.on, l.closed)
	case verified && (errors.Is(err, io.EOF) || errors.As(err, new(net.Error)) || errors.As(err, new(*proxyEnded)) || errors.Is(err, errGone)):
		return nil, &problem.Problem{Op: "log in to", On: h.on, Err: refusal{fmt.Errorf("%w: %w", ErrConnectionLost, err)}, Do: "see the log of sshd on the host"}
	case verified:
		return nil, l.denied(err)
	case errors.As(err, new(*ssh.AlgorithmNegotiationError)):
		return nil, &problem.Problem{Op: "connect", On: h.on, Err: fmt.Errorf("%s: %w", h.addr(), err),
			Do: algorithmAdvice(err)}
	case h.command != nil:
		return nil, &problem.Problem{Op: "connect", On: h.on, Err: err, Do: fmt.Sprintf("check that %s works%s", h.byHand(), h.remark())}
	}
	return nil, &problem.Problem{Op: "connect", On: h.on, Err: fmt.Errorf("%s: %w", h.addr(), err), Do: "check that an SSH server uses this port"}
}

// denied returns the error of a failed login, with all methods that were tried.
func (l *login) denied(err error) error {
	if l.kerberos && l.hop.kerberos {
		l.note("the host accepts Kerberos tickets, but the built-in client does not support them")
	}
	p := &problem.Problem{Op: "log in to", On: l.hop.on, Err: fmt.Errorf("%w for %s: %w", ErrAuth, l.hop.user, err)}
	if len(l.tried) > 0 {
		p.Err = fmt.Errorf("%w (%s)", p.Err, strings.Join(l.tried, "; "))
	}
	p.Do = fmt.Sprintf("check that %s works; load the key with ssh-add, or name it under ssh.identityFiles%s", l.hop.byHand(), l.hop.remark())
	if l.agentRefused {
		p.Do = "confirm the agent's question if it has one; the built-in client cannot use a key that was added with ssh-add -h" + l.hop.remark()
	}
	if len(l.hop.unused) == 0 {
		p.Do += useOpenSSH
	}
	return p
}
