package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

// A link connects two network namespaces of its own, one for a server and one for its clients. The
// namespaces have no names and no other interfaces, and end with this process.
type link struct {
	server, clients *namespace
}

// The addresses at both ends of a link.
const (
	linkServer  = "10.0.0.1"
	linkClients = "10.0.0.2"
)

// newLink creates a link on which the server can send at a rate, such as "1gbit". It needs root,
// ip and tc.
func newLink(ctx context.Context, rate string) (*link, error) {
	l := &link{server: newNamespace(), clients: newNamespace()}
	var peer int
	err := errors.Join(l.server.do(unshare), l.clients.do(func() error { peer = unix.Gettid(); return unshare() }))
	for _, step := range []struct {
		in      *namespace
		command string
	}{
		{l.server, fmt.Sprintf("ip link add server type veth peer name clients netns %d", peer)},
		{l.server, "ip address add " + linkServer + "/24 dev server"},
		{l.server, "ip link set server up"},
		{l.server, "tc qdisc add dev server root tbf rate " + rate + " burst 1mb latency 100ms"},
		{l.clients, "ip address add " + linkClients + "/24 dev clients"},
		{l.clients, "ip link set clients up"},
	} {
		if err == nil {
			err = step.in.run(ctx, step.command)
		}
	}
	if err != nil {
		l.close()
		return nil, err
	}
	return l, nil
}

func (l *link) close() {
	close(l.server.work)
	close(l.clients.work)
}

// dial connects from the clients' end. address must have an IP address.
func (l *link) dial(ctx context.Context, network, address string) (nc net.Conn, err error) {
	err = l.clients.do(func() error {
		nc, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	return nc, err
}

// A namespace is a thread with a network namespace. Its sockets and processes are in that one.
type namespace struct{ work chan func() }

func newNamespace() *namespace {
	n := &namespace{work: make(chan func())}
	go func() {
		runtime.LockOSThread() // the thread ends with this goroutine
		for f := range n.work {
			f()
		}
	}()
	return n
}

func unshare() error { return os.NewSyscallError("unshare", unix.Unshare(unix.CLONE_NEWNET)) }

// do calls f on the thread.
func (n *namespace) do(f func() error) error {
	result := make(chan error)
	n.work <- func() { result <- f() }
	return <-result
}

func (n *namespace) run(ctx context.Context, command string) error {
	return n.do(func() error {
		words := strings.Fields(command)
		if out, err := exec.CommandContext(ctx, words[0], words[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", command, err, strings.TrimSpace(string(out)))
		}
		return nil
	})
}
