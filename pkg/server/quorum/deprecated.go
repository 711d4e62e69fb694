package quorum

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"

	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/internal/oldmembers"
	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// Member is one server of the ensemble.
//
// Deprecated: use [config.Server].
type Member = config.Server

// Membership is one version of the ensemble's members.
//
// Deprecated: use [config.Membership].
type Membership = config.Membership

// Past reads the transactions in the log.
//
// Deprecated: use [HistoryReader].
type Past = HistoryReader

// Order is a [Consensus]. It is not an alias, because the type of pipeline.Pipeline.Start
// would then change for programs that were written for an earlier release.
//
// Deprecated: use [Consensus].
type Order interface{ Consensus }

// Solo is a standalone server.
//
// Deprecated: use [Standalone].
type Solo = Standalone

// NewSolo creates a standalone server.
//
// Deprecated: use [NewStandalone].
func NewSolo(last zab.Zxid, log Log, machine Machine, logger *slog.Logger, m *metrics.Metrics) *Standalone {
	return NewStandalone(last, log, machine, logger, m)
}

// parse parses a member list, with custom if that is not nil.
func parse(custom func(string) (Membership, error), text string) (config.Membership, error) {
	if custom == nil {
		return config.ParseMembership(text)
	}
	m, err := custom(text)
	if err != nil {
		return m, err
	}
	return oldmembers.Read(m)
}

// withoutDeprecated returns c with the values of its deprecated fields in those that replace them. It
// changes nothing that c points to.
func (c Config) withoutDeprecated() (Config, error) {
	var faults []error
	read := func(m *config.Membership) *config.Membership {
		if m == nil {
			return nil
		}
		current, err := oldmembers.Read(*m)
		faults = append(faults, err)
		return &current
	}
	c.Served, c.ServedNext = read(c.Served), read(c.ServedNext)
	m, err := c.oldMembership(*read(&c.Membership))
	c.Membership, faults = m, append(faults, err)
	if c.Reconfig != nil {
		r := *c.Reconfig
		r.InForce, r.Next = read(r.InForce), read(r.Next)
		if len(r.Self.Addresses) == 0 {
			r.Self, err = oldmembers.ReadServer(r.Self)
			faults = append(faults, err)
		}
		if r.Version != 0 {
			c.Membership.Version = int64(r.Version)
		}
		c.Reconfig = &r
	}
	return c, errors.Join(faults...)
}

// oldMembership returns m with the values of Members, Groups, Weights and Text.
func (c Config) oldMembership(m config.Membership) (_ config.Membership, err error) {
	if len(c.Members) > 0 {
		if len(m.Servers) > 0 {
			return m, errors.New("both Members and Membership have servers; set only Membership")
		}
		if m.Servers, err = oldmembers.ReadServers(c.Members); err != nil {
			return m, err
		}
	}
	if len(c.Groups) > 0 {
		m.Groups = groupsOf(c.Groups)
	}
	if len(c.Weights) > 0 {
		m.Weights = make(map[int64]int64)
		for sid, weight := range c.Weights {
			m.Weights[int64(sid)] = weight
		}
	}
	if c.Text == "" {
		return m, nil
	}
	sent, err := config.ParseMembership(c.Text)
	if err != nil {
		return m, fmt.Errorf("the member list in Text: %w", err)
	}
	m.Servers = slices.Clone(m.Servers)
	for i, s := range m.Servers {
		if line, ok := sent.Server(s.ID); ok {
			m.Servers[i].ClientHost, m.Servers[i].ClientPort = line.ClientHost, line.ClientPort
		}
	}
	return m, nil
}

// groupsOf returns the groups, sorted by id, from the group of each server.
func groupsOf(groupOf map[zab.Sid]int64) (groups []config.Group) {
	for _, id := range slices.Compact(slices.Sorted(maps.Values(groupOf))) {
		g := config.Group{ID: id}
		for _, sid := range slices.Sorted(maps.Keys(groupOf)) {
			if groupOf[sid] == id {
				g.Servers = append(g.Servers, int64(sid))
			}
		}
		groups = append(groups, g)
	}
	return groups
}
