package transport

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/crypto/ssh"
)

// This file talks to a control master of OpenSSH as "ssh -S SOCKET" does: see PROTOCOL.mux in its source. That needs no process
// for each command, and gives the exit status before the outputs end.
//
// ssh.NewControlClientConn would be shorter, but it uses the master's proxy mode. If the host has refused a channel in that mode,
// OpenSSH 9.2 exits when the client leaves, and the user's own sessions end with it.

const (
	muxVersion = 4

	muxHello      = 0x00000001
	muxNewSession = 0x10000002
	muxTerminate  = 0x10000005
	muxNewForward = 0x10000008
	muxFailure    = 0x80000003
	muxExit       = 0x80000004
	muxOpened     = 0x80000006

	muxLongest  = 256 << 10
	muxPatience = 30 * time.Second // for answers that need no host
)

// A muxConn is a connection to a master. It serves one request.
type muxConn struct{ *net.UnixConn }

func dialMux(socket string) (c muxConn, err error) {
	if c.UnixConn, err = net.DialUnix("unix", nil, &net.UnixAddr{Name: socket}); err != nil {
		return c, err
	}
	err = cmp.Or(c.SetDeadline(time.Now().Add(muxPatience)), c.send(muxHello, muxVersion, nil))
	kind, version, _, errRead := c.receive()
	if err = cmp.Or(err, errRead, c.SetDeadline(time.Time{})); err == nil && (kind != muxHello || version != muxVersion) {
		err = fmt.Errorf("%s is no control socket of OpenSSH with protocol version %d", socket, muxVersion)
	}
	if err != nil {
		_ = c.Close() // nothing was asked
	}
	return c, err
}

// A muxMessage follows its length.
type muxMessage struct {
	Kind, Number uint32
	Rest         []byte `ssh:"rest"`
}

func (c muxConn) send(kind, number uint32, rest []byte) error {
	_, err := c.Write(ssh.Marshal(struct{ Message []byte }{ssh.Marshal(muxMessage{kind, number, rest})}))
	return err
}

func (c muxConn) receive() (kind, number uint32, rest []byte, err error) {
	var length uint32
	if err = binary.Read(c, binary.BigEndian, &length); err != nil {
		return 0, 0, nil, err
	}
	if length < 8 || length > muxLongest {
		return 0, 0, nil, fmt.Errorf("ssh has sent a message of %d bytes", length)
	}
	data := make([]byte, length)
	_, err = io.ReadFull(c, data)
	return binary.BigEndian.Uint32(data), binary.BigEndian.Uint32(data[4:]), data[8:], err
}

// A muxChannel is a session or a forwarded connection. The master copies between it and the host.
type muxChannel struct {
	control muxConn
	files   []*os.File // the input, and then the outputs
}

// request sends a request with a number of pipes, and waits until the host has opened the channel.
func (ch *muxChannel) request(kind uint32, body []byte, files int) error {
	if err := ch.control.send(kind, 0, body); err != nil {
		return err
	}
	for i := range files {
		own, theirs, err := os.Pipe()
		if err != nil {
			return err
		}
		if i == 0 {
			own, theirs = theirs, own
		}
		ch.files = append(ch.files, own)
		defer func() { _ = theirs.Close() }() // the master has its own by then
		if _, _, err := ch.control.WriteMsgUnix([]byte{0}, syscall.UnixRights(int(theirs.Fd())), nil); err != nil {
			return err
		}
	}
	answer, _, rest, err := ch.control.receive()
	if err != nil || answer == muxOpened {
		return err
	}
	why := oneLine(string(rest[min(4, len(rest)):]))
	if answer == muxFailure {
		return &ssh.OpenChannelError{Reason: ssh.ConnectionFailed, Message: why}
	}
	return errors.New("the control master of ssh says: " + why)
}

func (ch *muxChannel) close() error {
	for _, f := range ch.files {
		_ = f.Close() // the input may be closed
	}
	return ch.control.Close()
}

// A muxLink is a [link] through a master. Several may share one.
type muxLink struct {
	*master
	held     muxConn         // ends with the master
	life     context.Context //nolint:containedctx // Close ends the channels with it
	end      context.CancelFunc
	forwards atomic.Bool // the host has forwarded a connection
}

func (m *master) link() (*muxLink, error) {
	held, err := m.connect()
	if err != nil {
		return nil, err
	}
	life, end := context.WithCancel(context.Background())
	return &muxLink{master: m, held: held, life: life, end: end}, nil
}

func (l *muxLink) Wait() error {
	_, _, _, _ = l.held.receive() // the master sends nothing
	return errors.New("ssh has ended, because the host closed the connection or did not answer")
}

func (l *muxLink) Close() error {
	l.end()
	return l.held.Close()
}

// err asks the master, because the outputs of a session may end before held does.
func (l *muxLink) err() error {
	c, err := l.connect()
	if err != nil {
		return err
	}
	return c.Close()
}

// channel opens one. ctx limits only that. The channel ends with the link, or with release.
func (l *muxLink) channel(ctx context.Context, kind uint32, body []byte, files int) (_ *muxChannel, release func() error, err error) {
	ch := &muxChannel{} // not a named result: the callbacks may run after a return of nil
	if ch.control, err = l.connect(); err != nil {
		return nil, nil, err
	}
	for _, limit := range []context.Context{ctx, l.life} {
		defer context.AfterFunc(limit, func() { _ = ch.control.Close() })()
	}
	if err := ch.request(kind, body, files); err != nil {
		_ = ch.close() // it was never open
		return nil, nil, cmp.Or(context.Cause(ctx), err)
	}
	stop := context.AfterFunc(l.life, func() { _ = ch.close() })
	return ch, func() error { stop(); return ch.close() }, nil
}

func (l *muxLink) open(want request, opened func()) (*channel, error) {
	flag := map[bool]uint32{true: 1}
	ch, release, err := l.channel(context.Background(), muxNewSession, ssh.Marshal(struct {
		Reserved                                string
		Terminal, X11, Agent, Subsystem, Escape uint32
		Term, Command                           string
	}{Agent: flag[l.agent], Subsystem: flag[want.kind == "subsystem"], Escape: math.MaxUint32, Command: want.what}), 3)
	if err != nil {
		return nil, err
	}
	opened()
	return &channel{stdin: ch.files[0], stdout: ch.files[1], stderr: ch.files[2], close: release, wait: func() exitStatus {
		switch kind, _, rest, err := ch.control.receive(); {
		case err == nil && kind == muxExit && len(rest) >= 4:
			return exitStatus{code: int(binary.BigEndian.Uint32(rest))}
		case errors.Is(err, io.EOF) && l.err() == nil: // ssh does not pass the name of a signal on
			return exitStatus{code: -1, signal: "unknown"}
		}
		return exitStatus{code: -1, err: errNoStatus}
	}}, nil
}

// ping opens a session, since a master has no other request that reaches the host without an error.
func (l *muxLink) ping() error {
	ch, err := l.open(request{"exec", "exit"}, func() {})
	if err == nil {
		return ch.close()
	} else if errors.As(err, new(*ssh.OpenChannelError)) {
		return nil
	}
	return err
}

// dial implements [link]. A master does not say why the host has refused. But one that forwards does so to its own sshd.
func (l *muxLink) dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := l.forward(ctx, addr)
	refusal, ok := errors.AsType[*ssh.OpenChannelError](err)
	if !ok {
		return conn, err
	}
	if !l.forwards.Load() {
		if probe, err := l.forward(ctx, net.JoinHostPort("localhost", l.port)); err == nil {
			_ = probe.Close() // nothing was sent
		} else if errors.As(err, new(*ssh.OpenChannelError)) {
			refusal.Reason = ssh.Prohibited
		}
	}
	refusal.Message = "Connection refused"
	return nil, refusal
}

func (l *muxLink) forward(ctx context.Context, addr string) (net.Conn, error) {
	host, service, err := net.SplitHostPort(addr)
	port, errPort := strconv.ParseUint(service, 10, 16)
	if err = cmp.Or(err, errPort); err != nil {
		return nil, err
	}
	ch, release, err := l.channel(ctx, muxNewForward, ssh.Marshal(struct {
		Reserved, Host string
		Port           uint32
	}{Host: host, Port: uint32(port)}), 2)
	if err != nil {
		return nil, err
	}
	l.forwards.Store(true)
	return forwarded{pipes{ch.files[0], ch.files[1]}, release}, nil
}

// forwarded is a connection from the host.
type forwarded struct {
	pipes
	release func() error
}

func (c forwarded) Read(b []byte) (int, error)  { return c.out.Read(b) }
func (c forwarded) Write(b []byte) (int, error) { return c.in.Write(b) }
func (c forwarded) CloseWrite() error           { return c.in.Close() }

// Close leaves the master a moment to send what was written.
func (c forwarded) Close() error {
	time.AfterFunc(moment, func() { _ = c.release() })
	_ = c.in.Close() // CloseWrite may have done that
	return c.out.Close()
}
