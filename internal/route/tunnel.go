package route

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"

	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

var errNotListening = fmt.Errorf("%w", syscall.ECONNREFUSED)

// From opens connections from a host.
type From struct{ Host transport.Host }

// Dial connects to an address, which the host resolves. If its sshd does not forward connections, a command carries the
// bytes. ctx limits only the opening.
func (f From) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := transport.Connect(ctx, f.Host, address)
	switch {
	case err == nil:
		return withDeadlines(conn), nil
	case errors.Is(err, transport.ErrForwarding):
		conn, err = f.relay(ctx, address)
	}
	// sshd and bash give the reason only as text.
	if err != nil && strings.Contains(strings.ToLower(err.Error()), syscall.ECONNREFUSED.Error()) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: fmt.Errorf("%s on %s: %w", address, f.Host.Name(), errNotListening)}
	}
	return conn, err
}

// noTunnel reports whether an error says that the host cannot open connections for this machine.
func noTunnel(err error) bool {
	if both, ok := errors.AsType[*bothError](err); ok {
		err = both.ssh
	}
	return errors.Is(err, transport.ErrForwarding) || errors.Is(err, errors.ErrUnsupported)
}

// relayScript connects to host $0, port $1, and prints one byte. Then it copies in both directions until one side closes.
const relayScript = `exec 3<>"/dev/tcp/$0/$1" 4<&0 || exit; printf +
cat <&3 & down=$!
{ cat <&4 >&3; kill $down; } >/dev/null 2>&1 &
wait $down; kill $!; :`

// noProgram is the status of a shell for a program that does not exist.
const noProgram = 127

func (f From) relay(ctx context.Context, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	ours, theirs := net.Pipe()
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	ended := make(chan error, 1)
	go func() {
		defer stop()
		_, err := f.Host.Run(running, transport.Command{Argv: []string{"bash", "-c", relayScript, host, port}, Stdin: theirs, Stdout: theirs, Reads: true})
		ended <- err
		_ = theirs.Close() // a pipe has no errors
	}()
	inTime := context.AfterFunc(ctx, func() {
		stop()
		_ = ours.Close() // likewise
	})
	if _, err = io.ReadFull(ours, make([]byte, 1)); !inTime() {
		return nil, &problem.Problem{Op: "connect to " + address + " on", On: f.Host.Name(), Err: context.Cause(ctx)}
	}
	if err == nil {
		return ours, nil
	}
	if failure := <-ended; failure != nil {
		err = failure
	}
	p := &problem.Problem{Op: "connect to " + address + " on", On: f.Host.Name(), Err: err}
	if exit, ok := errors.AsType[*transport.ExitError](err); ok && exit.Code == noProgram {
		p.Err = fmt.Errorf("%w: set AllowTcpForwarding local in its sshd_config, or install bash there", transport.ErrForwarding)
	} else if ok {
		line, _, _ := strings.Cut(string(exit.Stderr), "\n")
		p.Err = errors.New(line)
	}
	return nil, p
}

// withDeadlines returns a connection to the same peer that supports deadlines. Those of SSH do not.
func withDeadlines(conn net.Conn) net.Conn {
	ours, theirs := net.Pipe()
	pump := func(to, from net.Conn) {
		_, _ = io.Copy(to, from) // the user of the connection sees that it has ended
		_ = to.Close()
	}
	go pump(conn, theirs)
	go pump(theirs, conn)
	return ours
}
