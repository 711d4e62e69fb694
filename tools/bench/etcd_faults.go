package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/zkctl/zkctl/test/hosts/halfdead"
	"github.com/zkctl/zkctl/test/testbed"
)

const etcdFaultMethod = `
etcd %s gets the same faults of the leader's process, link and disk, with its default timing. Its writers use the HTTP gateway, with
the same size and interval. Unlike the ZooKeeper clients, they send the next write after %d ms even without an answer, and late
answers count too. So the figure shows how soon etcd accepts writes again, and does not include its request timeout of 7 s. etcd chooses each
election timeout at random between 1 and 2 s, so its figures vary from run to run. Its leases, which take the place of sessions, are not measured.
`

// etcd's default ports. Each member has its own network namespace.
const etcdClientPort, etcdPeerPort = 2379, 2380

func nodeAddresses(net *testbed.Switch, port int) (addresses []string) {
	for sid := 1; sid <= faultServers; sid++ {
		addresses = append(addresses, fmt.Sprintf("%s:%d", net.Node(sid).Addr, port))
	}
	return addresses
}

// Command implements [halfdead.Service].
func (b etcdBinary) Command(net *testbed.Switch, sid int, dir string) []string {
	return b.command(sid-1, dir, nodeAddresses(net, etcdClientPort), nodeAddresses(net, etcdPeerPort))
}

// Leader implements [halfdead.Service].
func (etcdBinary) Leader(ctx context.Context, net *testbed.Switch) (int, error) {
	g := newGateway(net.Node(0).Dial)
	defer g.CloseIdleConnections()
	leader, _, err := g.leader(ctx, nodeAddresses(net, etcdClientPort))
	return leader + 1, err
}

// faultCells returns the pause for a fault.
func (b etcdBinary) faultCells(ctx context.Context, f halfdead.Fault) (string, error) {
	if f.Follower || f.Name == "descriptors" { // that fault opens ZooKeeper sessions
		return none, nil
	}
	e, err := halfdead.Start(ctx, halfdead.Options{Servers: faultServers, Service: b})
	if err != nil {
		return "", err
	}
	w := &etcdWriters{gateway: newGateway(e.Network().Node(0).Dial), size: halfdead.WriteSize, every: halfdead.WriteEvery, resend: etcdResend}
	var victim int
	var began time.Time
	err = w.during(ctx, nodeAddresses(e.Network(), etcdClientPort), func() (err error) {
		victim, began, err = e.Cause(ctx, f, faultLasts, nil)
		return err
	})
	w.gateway.CloseIdleConnections()
	var pause time.Duration
	for i, written := range w.written {
		if i+1 != victim {
			pause = max(pause, longestPause(began, written))
		}
	}
	return fmt.Sprintf("%.1f s", pause.Seconds()), errors.Join(err, e.Close())
}
