package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

const (
	herdClients  = 2000
	herdChildren = 1000
	herdNameSize = 479 // with its length, a name takes 483 bytes
	herdPath     = "/providers"
	herdTimeout  = 30 * time.Second // of the sessions
)

type dialer func(ctx context.Context, network, address string) (net.Conn, error)

// herdResult is what happens after the event.
type herdResult struct {
	lost      int64 // clients without the list
	peak      int64 // resident bytes
	cpu, took time.Duration
}

// measureHerd lets many clients list the same children after one event.
func (s *suite) measureHerd(ctx context.Context) error {
	network := "over a link of 1 Gbit/s (veth and tc between two network namespaces)"
	l, err := newLink(ctx, "1gbit")
	if err != nil {
		s.progress("no link of 1 Gbit/s, which needs root, ip and tc; using loopback: %v", err)
		network = "over loopback, because a link of 1 Gbit/s could not be made"
	} else {
		defer l.close()
	}
	text := fmt.Sprintf("%s clients watch a znode whose children have %d KB of names. A child is added, and each client lists\nthem again, %s.\n"+
		"Another child is added or removed every 5 ms meanwhile. The server is new, and alone.\n\n"+
		"| server | clients disconnected | peak memory | processor time | until all have the list |\n|---|---|---|---|---|\n",
		count(herdClients), herdChildren*(herdNameSize+4)/1000, network)
	for _, launcher := range s.launchers {
		s.progress("%s: %d clients list the children", launcher.name, herdClients)
		r, err := s.herd(ctx, launcher, l)
		if err != nil {
			return fmt.Errorf("%s: %w", launcher.name, err)
		}
		text += fmt.Sprintf("| %s | %s | %s MB | %.1f s | %.1f s |\n", launcher.name, count(int(r.lost)), count(float64(r.peak)/1e6), r.cpu.Seconds(), r.took.Seconds())
	}
	s.addSection("Many clients list the same children", text)
	return nil
}

// startBehind starts a server at the end of a link, or on loopback if l is nil.
func (s *suite) startBehind(ctx context.Context, launcher namedLauncher, l *link) (*group, dialer, error) {
	dir, err := os.MkdirTemp(s.dir, "herd-")
	if err != nil {
		return nil, nil, err
	}
	if l == nil {
		g, err := start(ctx, launcher.name, dir, launcher.launch, 1)
		return g, new(net.Dialer).DialContext, err
	}
	const port = 2181
	g := &group{name: launcher.name, dir: dir, launch: launcher.launch, addresses: []string{fmt.Sprint(linkServer, ":", port)}, commands: make([]*exec.Cmd, 1)}
	if _, err := writeConfig(g.dataDir(0), []int{port}, 0, 1, "clientPortAddress="+linkServer+"\n"); err != nil {
		return g, nil, err
	}
	if err := l.server.do(func() error { return g.run(0) }); err != nil {
		return g, nil, err
	}
	return g, l.dial, nil
}

// awaitBehind waits until a server that was started by startBehind serves.
func awaitBehind(ctx context.Context, dial dialer, address string) error {
	for {
		nc, err := dial(ctx, "tcp", address)
		if err == nil {
			_ = nc.SetDeadline(time.Now().Add(2 * time.Second))
			_, _ = io.WriteString(nc, "srvr") // the answer shows a failure
			text, _ := io.ReadAll(nc)
			_ = nc.Close()
			if strings.HasPrefix(string(text), "Zookeeper version: ") {
				return nil
			}
		}
		if ended := sleep(ctx, 50*time.Millisecond); ended != nil {
			return fmt.Errorf("%s does not serve: %w", address, errors.Join(err, ended))
		}
	}
}

func (s *suite) herd(ctx context.Context, launcher namedLauncher, l *link) (r herdResult, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	g, dial, err := s.startBehind(ctx, launcher, l)
	if g != nil {
		defer g.end()
	}
	if err != nil {
		return r, err
	}
	if err := awaitBehind(ctx, dial, g.addresses[0]); err != nil {
		return r, err
	}
	admin, err := client.Open(ctx, client.Config{Servers: g.addresses, Dial: dial, Timeout: herdTimeout})
	if err != nil {
		return r, err
	}
	defer admin.Leave()
	child := func(n int) string { return fmt.Sprintf("%s/%06d%s", herdPath, n, strings.Repeat("x", herdNameSize-6)) }
	if _, err := admin.Create(ctx, herdPath, nil); err != nil {
		return r, err
	}
	var ops []client.Op
	for n := range herdChildren - 1 {
		ops = append(ops, client.CreateOp(child(n), nil))
	}
	if _, err := admin.Multi(ctx, ops...); err != nil {
		return r, err
	}
	var listers sync.WaitGroup
	var lost atomic.Int64
	for range herdClients {
		c, err := openLister(ctx, dial, g.addresses[0])
		if err != nil {
			return r, err
		}
		defer c.Close()
		listers.Go(func() {
			if c.listAfterEvent() != nil {
				lost.Add(1)
			}
		})
	}
	p := g.processes()[0]
	before, err1 := p.CPU()
	began := time.Now()
	if _, err := admin.Create(ctx, child(herdChildren), nil); err != nil {
		return r, err
	}
	go keepChanging(ctx, admin, child(herdChildren+1))
	listers.Wait()
	r.took, r.lost = time.Since(began), lost.Load()
	after, err2 := p.CPU()
	r.cpu = after - before
	r.peak, err = peakResident(int(p))
	return r, errors.Join(err, err1, err2)
}

// keepChanging creates and deletes a znode until ctx ends. It does not wait for the answers, which
// share the link with the lists.
func keepChanging(ctx context.Context, c *client.Client, path string) {
	for create := true; sleep(ctx, 5*time.Millisecond) == nil; create = !create {
		if create {
			go func() { _, _ = c.Create(ctx, path, nil) }()
		} else {
			go func() { _ = c.Delete(ctx, path, -1) }()
		}
	}
}

// peakResident returns the most memory that a process has had, in bytes.
func peakResident(pid int) (int64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	_, line, _ := strings.Cut(string(text), "VmHWM:")
	var kb int64
	_, err = fmt.Sscanf(line, "%d kB", &kb)
	return kb << 10, err
}

// A lister is a client that discards its answers, and does not connect again.
type lister struct {
	net.Conn
	r *bufio.Reader
}

// openLister returns a client that watches herdPath. It sends pings until it is closed.
func openLister(ctx context.Context, dial dialer, address string) (*lister, error) {
	nc, err := dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = nc.Close() })
	c := &lister{nc, bufio.NewReaderSize(nc, 32<<10)}
	err = c.send(proto.ConnectRequest{Timeout: int32(herdTimeout.Milliseconds()), Password: make([]byte, proto.PasswordSize), HasReadOnly: true}.Append(nil))
	if err == nil {
		_, _, err = c.receive()
	}
	if err == nil { // as after a reconnect, so that the list need not be sent first
		watches := proto.SetWatches{RelativeZxid: math.MaxInt64, Data: []string{}, Exist: []string{}, Child: []string{herdPath}}
		err = c.send(watches.Append(proto.RequestHeader{Xid: 1, Op: proto.OpSetWatches}.Append(nil), proto.OpSetWatches))
	}
	if err == nil {
		_, err = c.await(1)
	}
	go func() {
		for sleep(ctx, herdTimeout/3) == nil && c.send(proto.RequestHeader{Xid: proto.XidPing, Op: proto.OpPing}.Append(nil)) == nil {
		}
	}()
	return c, err
}

func (c *lister) listAfterEvent() error {
	if _, err := c.await(proto.XidEvent); err != nil {
		return err
	}
	if err := c.send(proto.PathWatch{Path: herdPath, Watch: true}.Append(proto.RequestHeader{Xid: 2, Op: proto.OpGetChildren}.Append(nil))); err != nil {
		return err
	}
	size, err := c.await(2)
	if err == nil && size < herdChildren*herdNameSize {
		err = fmt.Errorf("the list has only %d bytes", size)
	}
	return err
}

func (c *lister) send(frame []byte) error {
	_, err := c.Write(jute.AppendBuffer(nil, frame))
	return err
}

// await skips frames up to that with xid, and returns its size.
func (c *lister) await(xid int32) (int, error) {
	for {
		if got, size, err := c.receive(); err != nil || got == xid {
			return size, err
		}
	}
}

// receive skips a frame.
func (c *lister) receive() (xid int32, size int, err error) {
	var head [8]byte
	if _, err := io.ReadFull(c.r, head[:]); err != nil {
		return 0, 0, err
	}
	size = int(binary.BigEndian.Uint32(head[:]))
	_, err = c.r.Discard(size - 4)
	return int32(binary.BigEndian.Uint32(head[4:])), size, err
}
