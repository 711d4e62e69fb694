package testbed

import (
	"context"
	"errors"
	"fmt"
)

// A Switch is the network of a testbed without its hosts. Each node is a network namespace that uses the machine's own
// files, so nothing has to boot. Nodes are numbered from 0. Its methods are safe for concurrent use.
type Switch struct {
	net   *network
	nodes []*Controller
}

// NewSwitch connects a number of nodes. [Switch.Close] removes them.
func NewSwitch(ctx context.Context, nodes int) (*Switch, error) {
	n, err := newNetwork(ctx, nodes)
	if err != nil {
		return nil, fmt.Errorf("testbed: %w", err)
	}
	s := &Switch{net: n}
	for i := range nodes {
		ns, err := newNetns()
		if err == nil {
			s.nodes = append(s.nodes, &Controller{Name: portName(i), Addr: address(i), ns: ns})
			err = n.plug(ctx, i, ns)
		}
		if err != nil {
			return nil, fmt.Errorf("testbed: node %d: %w", i, errors.Join(err, s.Close()))
		}
	}
	return s, nil
}

// Node returns a node by its number.
func (s *Switch) Node(i int) *Controller { return s.nodes[i] }

// Shape changes one direction between two nodes. Once that has a shape, another one takes effect at once.
func (s *Switch) Shape(ctx context.Context, from, to int, shape Shape) error {
	return s.net.shape(ctx, link{from, to}, shape)
}

// Unplug unplugs a node's cable.
func (s *Switch) Unplug(ctx context.Context, i int) error { return s.net.cable(ctx, i, false) }

// Heal reverts all faults.
func (s *Switch) Heal(ctx context.Context) error {
	return s.net.heal(ctx, func(link) bool { return true }, true)
}

// Close removes the network. The caller ends the processes that it has started on the nodes.
func (s *Switch) Close() error {
	err := s.net.close(context.Background())
	for _, n := range s.nodes {
		err = errors.Join(err, n.ns.close())
	}
	return err
}
