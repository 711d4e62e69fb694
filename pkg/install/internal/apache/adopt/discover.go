// Package adopt finds the members of an ensemble of Apache ZooKeeper, and writes its inventory. It changes nothing on
// the hosts.
//
//	discover.go  from one host to all members
//	members.go   their addresses, ports and names, and the differences between their lists
//	keys.go      the keys of the inventory for one member
//	tls.go       what zkctl needs to connect to servers that only accept TLS
//	notes.go     what the inventory cannot express, as comments and warnings
//	write.go     the text: shared values at the top, and differences under the hosts
package adopt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/discover"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// A Login says how a machine is reached.
type Login struct {
	transport.Target
	Local bool // it is this machine, without SSH
}

// A Machine is a connected host.
type Machine interface {
	// Account returns the name of the host, and the user who logged in.
	Account() (hostname, user string)
	// Home returns the directory of that user if zkctl must do without root, and "" otherwise.
	Home() string
	Running(ctx context.Context) ([]discover.Installation, error)
	Stopped(ctx context.Context, like inventory.Apache) (discover.Installation, error)
	// Resolve is [discover.Resolve].
	Resolve(ctx context.Context, name string) (string, error)
}

// Options configure [Discover].
type Options struct {
	Hosts   []Login // the first one has a running server; the others are members that the member list does not lead to
	Config  string  // chooses a server if the first host has several ensembles
	Connect func(context.Context, Login) (Machine, error)
}

// A site is a machine with what was read there.
type site struct {
	Login
	Machine
	running []discover.Installation
}

// A member is one server of the ensemble.
type member struct {
	id      int
	line    config.Server // as most of the others have it
	name    string
	client  string // its address for clients, if that is not the one in line
	login   Login
	site    *site // nil if it could not be reached
	in      discover.Installation
	tls     entries // how zkctl connects, if that needs TLS
	assumed error   // why in is copied from another member; nil if it was read
}

func (m *member) runs() bool { return m.in.PID != 0 && m.assumed == nil }

// home is [Machine.Home].
func (m *member) home() string {
	if m.site == nil {
		return ""
	}
	return m.site.Home()
}

func (m *member) address() string { return m.line.Addresses[0].Host }

// An Ensemble has the members in the order of their ids.
type Ensemble struct {
	members []*member
	first   *member // the one from which the search started

	// Files has what the inventory names on this machine, by paths below the home directory.
	Files       map[string][]byte
	tlsWarnings []string
}

// discovery is one search.
type discovery struct {
	Options
	Ensemble
	sites []*site
}

// Discover reads the server on the first host, and then all members that any of the servers lists. A member that is down or
// cannot be reached is not an error.
func Discover(ctx context.Context, opts Options) (*Ensemble, error) {
	d := &discovery{Options: opts}
	for _, l := range opts.Hosts {
		if _, err := d.visit(ctx, l); err != nil {
			return nil, err
		}
	}
	in, err := choose(d.sites[0], opts.Config)
	if err != nil {
		return nil, err
	}
	d.first = &member{id: in.ID, login: d.sites[0].Login, site: d.sites[0], in: in}
	if len(in.Config().Members()) <= 1 {
		d.first.id = max(in.ID, 1)
	}
	d.members = []*member{d.first}
	for line, ok := d.missing(); ok; line, ok = d.missing() {
		d.members = append(d.members, d.find(ctx, line))
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
	}
	slices.SortFunc(d.members, func(a, b *member) int { return cmp.Compare(a.id, b.id) })
	for _, m := range d.members {
		if m.line, err = d.lineOf(ctx, m); err != nil {
			return nil, err
		}
		if m.client, err = clientAddress(ctx, m); err != nil {
			return nil, err
		}
	}
	d.setNames()
	d.readStores()
	return &d.Ensemble, d.check()
}

// visit connects to a machine and reads its servers, unless that was done before.
func (d *discovery) visit(ctx context.Context, l Login) (*site, error) {
	if s := lists.First(d.sites, func(s *site) bool { return strings.EqualFold(s.Address, l.Address) && s.Port == l.Port }); s != nil {
		return s, nil
	}
	m, err := d.Connect(ctx, l)
	if err != nil {
		return nil, err
	}
	s := &site{Login: l, Machine: m}
	if s.running, err = m.Running(ctx); err != nil {
		return nil, err
	}
	d.sites = append(d.sites, s)
	return s, nil
}

// choose returns the server of the first host from which the search starts.
func choose(s *site, file string) (discover.Installation, error) {
	fail := func(do, format string, args ...any) (discover.Installation, error) {
		return discover.Installation{}, &problem.Problem{Op: "adopt", On: s.Address, Err: fmt.Errorf(format, args...), Do: do}
	}
	var files []string
	var fit []discover.Installation
	for _, in := range s.running {
		if in.ConfigFile == "" {
			continue
		}
		if files = append(files, in.ConfigFile); file == "" || in.ConfigFile == file {
			fit = append(fit, in)
		}
	}
	switch {
	case len(s.running) == 0:
		return fail("start it, or name a host on which it runs; for servers of zkctl, use zkctl inventory pull", "no server of Apache ZooKeeper runs there")
	case len(files) == 0 && s.running[0].Manager.Blocks:
		return fail(s.running[0].Manager.Advice, "Apache ZooKeeper runs in %s (process %d)", s.running[0].Manager.Name, s.running[0].PID)
	case len(files) == 0:
		return fail("put its arguments into a zoo.cfg, and restart it with that file", "Apache ZooKeeper runs without a configuration file (process %d)", s.running[0].PID)
	case len(fit) == 0:
		return fail("give one of these to --config", "no server runs with %s, only with %s", file, strings.Join(files, ", "))
	case slices.ContainsFunc(fit[1:], func(in discover.Installation) bool { return !together(fit[0], in) }):
		return fail("choose one with --config FILE", "it has servers of several ensembles: %s", strings.Join(files, ", "))
	case fit[0].DataDir == "":
		return fail("put the file back", "%s, with which process %d was started, is missing or has no dataDir", fit[0].ConfigFile, fit[0].PID)
	}
	return fit[0], nil
}

// together reports whether two servers are members of one ensemble: each has the ports that the other lists for it.
func together(a, b discover.Installation) bool {
	theirs, ok := listed(a, b.ID)
	return ok && a.ID != b.ID && isMember(b, theirs) && len(b.Config().Members()) > 1
}

// isMember reports whether a server is the one that a line of a member list describes.
func isMember(in discover.Installation, line config.Server) bool {
	own, ok := listed(in, in.ID)
	return ok && own.ID == line.ID && own.Addresses[0].ElectionPort == line.Addresses[0].ElectionPort
}

// listed returns the line that a server has for an id.
func listed(in discover.Installation, id int) (config.Server, bool) {
	return config.Membership{Servers: in.Config().Members()}.Server(int64(id))
}

// missing returns a member that a running server lists and that was not looked for yet.
func (d *discovery) missing() (config.Server, bool) {
	for _, m := range d.members {
		list := m.in.Config().Members()
		for _, line := range list {
			if m.runs() && len(list) > 1 && !slices.ContainsFunc(d.members, func(o *member) bool { return int64(o.id) == line.ID }) {
				return line, true
			}
		}
	}
	return config.Server{}, false
}

// find reads the member of a line.
func (d *discovery) find(ctx context.Context, line config.Server) *member {
	m := &member{id: int(line.ID), line: line}
	is := func(in discover.Installation) bool { return isMember(in, line) }
	at := slices.IndexFunc(d.sites, func(s *site) bool { return slices.ContainsFunc(s.running, is) })
	if at >= 0 {
		m.site = d.sites[at]
	} else if m.site, m.login, m.assumed = d.reach(ctx, line.Addresses[0].Host); m.assumed != nil {
		return d.assume(m)
	}
	m.login = m.site.Login
	if at := slices.IndexFunc(m.site.running, is); at >= 0 {
		m.in = m.site.running[at]
		return m
	}
	for _, like := range d.members {
		for _, a := range slices.Compact([]inventory.Apache{apacheOf(like.in), apacheOf(renumbered(like.in, like.id, m.id))}) {
			if m.in, m.assumed = m.site.Stopped(ctx, a); m.assumed != nil {
				return d.assume(m)
			} else if isMember(m.in, line) {
				m.in.Flags, m.in.JVM = like.in.Flags, like.in.JVM // only a process has them all
				return m
			}
		}
	}
	m.assumed = fmt.Errorf("no server with id %d runs on %s, and its files are not where the other servers have theirs", m.id, m.login.Address)
	return d.assume(m)
}

// renumbered returns an installation with the names that it may have for another member.
func renumbered(in discover.Installation, from, to int) discover.Installation {
	for _, text := range []*string{&in.ConfigFile, &in.DataDir, &in.DataLogDir, &in.Unit, &in.Start, &in.Control, &in.Log} {
		*text = renumber(*text, from, to)
	}
	return in
}

// assume gives a member the facts of the first one.
func (d *discovery) assume(m *member) *member {
	m.in = d.first.in
	if slices.ContainsFunc(d.members, func(o *member) bool { return o.site != nil && o.site == m.site }) {
		m.in = renumbered(m.in, d.first.id, m.id)
	}
	return m
}

// reach connects to the machine with an address of the member list, in the same way as to the first host.
func (d *discovery) reach(ctx context.Context, address string) (*site, Login, error) {
	first := d.sites[0]
	for _, m := range d.members {
		knownAs := slices.ContainsFunc(d.members, func(o *member) bool {
			line, ok := listed(o.in, m.id)
			return ok && line.Addresses[0].Host == address
		})
		if m.site != nil && (knownAs || m == d.first && route.NamesLoopback(address)) {
			return m.site, m.login, nil
		}
	}
	l := Login{Target: first.Target}
	l.Name, l.Address = address, address
	s, err := d.visit(ctx, l)
	if dns := new(net.DNSError); errors.As(err, &dns) { // the hosts may have names that this machine does not know
		if ip, _ := first.Resolve(ctx, address); ip != "" && !route.NamesLoopback(ip) {
			l.Address = ip
			s, err = d.visit(ctx, l)
		}
	}
	if _, user := first.Account(); errors.Is(err, transport.ErrAuth) && l.User == "" && !first.Local { // ~/.ssh/config may only know the first host
		again := l
		again.User = user
		if s, againErr := d.visit(ctx, again); againErr == nil {
			return s, again, nil
		}
	}
	return s, l, err
}

// check refuses an ensemble that no inventory can describe.
func (e *Ensemble) check() error {
	for _, m := range e.members {
		if m.id < 1 || m.id > 255 {
			return &problem.Problem{Op: "adopt", On: m.name, Err: fmt.Errorf("it has the id %d, but an inventory has ids from 1 to 255", m.id),
				Do: "give it another id, in its myid and in the member list of every server"}
		}
	}
	return nil
}
