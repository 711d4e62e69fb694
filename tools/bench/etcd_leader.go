package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/test/freeport"
)

const etcdChangeMethod = `
etcd %s runs with its default timing: a heartbeat every 100 ms and an election timeout of 1 s. Its clients use the HTTP gateway,
and each idle client holds a watch. The leader is moved with the request that ` + "`etcdctl move-leader`" + ` sends. etcd has two rows for each case:

- **waiting:** the writers wait for each answer, like the ZooKeeper clients. A write that etcd forwards to a dead leader, or drops
  during a move, can hang until etcd's request timeout of 7 s. A pause of that length is this timeout, not the election.
  These writers are watched until each has written again.
- **resending:** a writer sends its write again after %d ms without an answer. This row shows how soon etcd accepts writes again,
  to within that interval, so use it to compare elections. Failed writes are not counted, because their number depends on the interval.
`

// An etcdCluster is three members of etcd on loopback.
type etcdCluster struct {
	binary  etcdBinary
	members *group // only its processes and files; it cannot answer ZooKeeper's requests
	peers   []string
	gateway gateway
	warmup  time.Duration
}

// etcdChanges returns etcd's rows of the table of leader changes.
func (s *suite) etcdChanges(ctx context.Context, how string) (rows string, err error) {
	const n = 3
	ports, err := freeport.Take(2 * n)
	if err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp(s.dir, "etcd-")
	if err != nil {
		return "", err
	}
	g := &group{dir: dir, commands: make([]*exec.Cmd, n)}
	defer g.end()
	e := &etcdCluster{binary: etcdBinary(s.o.etcd), members: g, gateway: newGateway(new(net.Dialer).DialContext), warmup: s.o.warmup}
	for i := range n {
		g.addresses, e.peers = append(g.addresses, fmt.Sprint("127.0.0.1:", ports[i])), append(e.peers, fmt.Sprint("127.0.0.1:", ports[n+i]))
	}
	for i := range n {
		if err := e.run(i); err != nil {
			return "", err
		}
	}
	for _, writers := range []struct {
		name   string
		resend time.Duration
	}{{"etcd, resending", etcdResend}, {"etcd, waiting", patience}} {
		row, err := s.changeRow(how, writers.name, func() (change, error) { return e.change(ctx, how, writers.resend) })
		if err != nil {
			return "", err
		}
		rows += row
	}
	return rows, nil
}

func (e *etcdCluster) run(i int) error {
	argv := e.binary.command(i, e.members.dataDir(i), e.members.addresses, e.peers)
	return e.members.spawn(i, exec.Command(argv[0], argv[1:]...))
}

// change kills or moves the leader, like killLeader and moveLeader.
func (e *etcdCluster) change(ctx context.Context, how string, resend time.Duration) (change, error) {
	g := e.members
	var leader int
	var ids []string
	find := func() (err error) {
		leader, ids, err = e.gateway.leader(ctx, g.addresses)
		return err
	}
	// A member that has just restarted can cause another election, so look again after a rest.
	if err := retry(ctx, find); err != nil {
		return change{}, err
	}
	if err := errors.Join(g.rest(ctx), retry(ctx, find)); err != nil {
		return change{}, err
	}
	if how == moved {
		return e.watch(ctx, g.addresses, resend, func() error {
			ctx, cancel := context.WithTimeout(ctx, patience)
			defer cancel()
			target := fmt.Appendf(nil, `{"targetID": %q}`, ids[(leader+1)%len(ids)])
			_, err := e.gateway.call(ctx, g.addresses[leader], "maintenance/transfer-leadership", target)
			return err
		})
	}
	c, err := e.watch(ctx, slices.Delete(slices.Clone(g.addresses), leader, leader+1), resend, g.commands[leader].Process.Kill)
	if err != nil {
		return c, err
	}
	g.kill(leader)
	return c, e.run(leader)
}

// watch calls event while clients are connected to the addresses, like watchChange.
func (e *etcdCluster) watch(ctx context.Context, addresses []string, resend time.Duration, event func() error) (change, error) {
	var idlers sync.WaitGroup
	defer idlers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var disconnected atomic.Int32
	for i := range changeIdlers {
		stream, err := e.gateway.open(ctx, addresses[i%len(addresses)], "watch", []byte(`{"create_request": {"key": "aWRsZQ=="}}`)) // "idle"
		if err != nil {
			return change{}, err
		}
		idlers.Go(func() {
			_, _ = io.Copy(io.Discard, stream) // it returns when the watch ends
			_ = stream.Close()
			disconnected.Add(1)
		})
	}
	w := &etcdWriters{gateway: e.gateway, size: valueSize, resend: resend}
	var began time.Time
	err := w.during(ctx, slices.Repeat(addresses, changeWriters)[:changeWriters], func() error {
		began = time.Now().Add(e.warmup)
		if err := sleep(ctx, e.warmup+beforeChange); err != nil {
			return err
		}
		return errors.Join(event(), sleep(ctx, afterChange))
	})
	return change{
		pause: longestPause(began, slices.Concat(w.written...)), ended: true,
		idlers: int(disconnected.Load()), writers: len(w.disconnected), failed: w.failed, resent: resend == etcdResend,
	}, err
}
