package daemon

import (
	"bufio"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"strings"
	"syscall"
	"time"
)

// The pid file and the control socket are in the data directory, which may be deleted while the
// server runs. So the server also listens on a socket that has no file: an abstract one, named after
// the pid file. Any local user can connect to such a socket, so both sides check the other's user.

// rescueAddress returns the name of the socket. Containers may share it with the host's network,
// and use the same paths.
func rescueAddress(pidFile string) string {
	container, _ := os.Readlink("/proc/self/ns/pid") // the same for both sides, also if it fails
	sum := sha256.Sum256([]byte(container + pidFile))
	return fmt.Sprintf("@zkctl-%x", sum[:16])
}

// A peer is the process at the other end of a connection.
type peer struct{ pid, uid, gid int }

// OfferRescue listens on the socket until stop is called. It answers root and the server's account
// with one line from state, which is empty while the server has its files. If the other side asks
// for the data, send writes them.
func OfferRescue(pidFile string, state func() string, send func(io.Writer) error) (stop func(), err error) {
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: rescueAddress(pidFile), Net: "unix"})
	if err != nil {
		return nil, err
	}
	go func() {
		for {
			conn, err := l.AcceptUnix()
			switch {
			case errors.Is(err, net.ErrClosed):
				return
			case err != nil: // such as a lack of file descriptors
				time.Sleep(100 * time.Millisecond)
			default:
				go offer(conn, state, send)
			}
		}
	}()
	return func() { _ = l.Close() }, nil
}

const askData = "data\n"

func offer(conn *net.UnixConn, state func() string, send func(io.Writer) error) {
	defer conn.Close()
	if other, err := peerOf(conn); err != nil || other.uid != 0 && other.uid != os.Geteuid() {
		return
	}
	if _, err := io.WriteString(conn, state()+"\n"); err != nil {
		return
	}
	if line, _ := bufio.NewReader(io.LimitReader(conn, controlLimit)).ReadString('\n'); line == askData {
		_ = send(conn) // the other side notices that the data are incomplete
	}
}

// A Process is a running server that was found without its pid file. Close it after use.
type Process struct {
	PID, UID, GID int
	// State is empty while the server has its files.
	State string

	pidFile string
	conn    *net.UnixConn
	in      *bufio.Reader
	unwatch func() bool
}

// statePatience is how long Find waits for the answer of a server, which may hang.
const statePatience = 5 * time.Second

// Find connects to the server that was started with a pid file, even if that file is gone. It returns
// [ErrNoControl] if there is none, or if it is of an older release. The connection ends with ctx.
func Find(ctx context.Context, pidFile string) (*Process, error) {
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: rescueAddress(pidFile), Net: "unix"})
	if errors.Is(err, syscall.ECONNREFUSED) {
		return nil, ErrNoControl
	}
	if err != nil {
		return nil, fmt.Errorf("connect to the server: %w", err)
	}
	p := &Process{pidFile: pidFile, conn: conn, in: bufio.NewReader(conn), unwatch: context.AfterFunc(ctx, func() { _ = conn.Close() })}
	if err := p.greet(); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

func (p *Process) greet() error {
	other, err := peerOf(p.conn)
	if err != nil {
		return fmt.Errorf("connect to the server: %w", err)
	}
	p.PID, p.UID, p.GID = other.pid, other.uid, other.gid
	if self := os.Geteuid(); self != 0 && self != p.UID {
		return fmt.Errorf("process %d belongs to another user: %w", p.PID, fs.ErrPermission)
	}
	if p.PID <= 0 { // it is in another container
		return ErrNoControl
	}
	_ = p.conn.SetReadDeadline(time.Now().Add(statePatience))
	line, err := p.in.ReadString('\n')
	if err != nil {
		return fmt.Errorf("process %d does not answer: %w", p.PID, err)
	}
	p.State = strings.TrimSuffix(line, "\n")
	return p.conn.SetReadDeadline(time.Time{})
}

// Data asks for the server's data. It may be called once.
func (p *Process) Data() (io.Reader, error) {
	_, err := io.WriteString(p.conn, askData)
	return p.in, err
}

// Close ends the connection.
func (p *Process) Close() {
	p.unwatch()
	_ = p.conn.Close() // nothing is pending
}

// Stop terminates the process, and waits until it has ended. After the duration patience it kills it.
func (p *Process) Stop(ctx context.Context, patience time.Duration) error {
	if err := sendSignal(p.PID, syscall.SIGTERM); err != nil {
		return err
	}
	kill := time.After(patience)
	for p.listens() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-kill:
			if err := sendSignal(p.PID, syscall.SIGKILL); err != nil {
				return err
			}
		case <-time.After(20 * time.Millisecond):
		}
	}
	return nil
}

// listens reports whether the process still has the socket, which it closes last.
func (p *Process) listens() bool {
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: rescueAddress(p.pidFile), Net: "unix"})
	if err != nil {
		return !errors.Is(err, syscall.ECONNREFUSED)
	}
	defer conn.Close()
	other, err := peerOf(conn)
	return err != nil || other.pid == p.PID
}
