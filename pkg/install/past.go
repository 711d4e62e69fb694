package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/zkctl/zkctl/internal/past"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// PastCommand is the hidden command of zkctl server that sends history from a host.
const PastCommand = "send-history"

// A Past reads earlier states from the snapshots and logs on the hosts. The servers may be those of Apache ZooKeeper.
// It changes nothing there, except that a host with another zkctl gets a temporary copy of this one.
type Past struct {
	files   snapshotter
	senders map[string]*sender // by server name
}

// Past returns the history on the hosts that were reached. The caller closes it before the session.
func (s *Session) Past(ctx context.Context) (*Past, error) {
	if err := s.gate.admitLocked(ctx, intent{}); err != nil {
		return nil, err
	}
	p := &Past{files: snapshotter{events: s.events, hosts: s.hosts, state: s.state, prober: s.prober, binary: s.opts.Binary}, senders: map[string]*sender{}}
	for _, v := range s.hosts.servers {
		if m := s.hosts.machineOf(v.Name); s.hosts.chosen(v) && m != nil && m.host != nil {
			p.senders[v.Name] = &sender{source: p.files.sourceOn(m), listed: v}
		}
	}
	return p, nil
}

// Hosts returns the servers whose hosts were reached. Followers are first, because their load matters least.
func (p *Past) Hosts(ctx context.Context) ([]past.Host, error) {
	order := []string{fourletter.ModeLeader, fourletter.ModeObserver, fourletter.ModeFollower}
	rank := make(map[string]int)
	var hosts []past.Host
	servers, statuses := p.files.prober.statuses(ctx)
	for i, v := range servers {
		if from, st := p.senders[v.Name], statuses[i]; from != nil {
			rank[v.Name] = slices.Index(order, st.Role)
			hosts = append(hosts, past.Host{Name: v.Name, Serving: st.State == fourletter.Serving && !st.ReadOnly, Applied: past.Zxid(st.Zxid), Stream: from.stream})
		}
	}
	slices.SortStableFunc(hosts, func(a, b past.Host) int { return cmp.Compare(rank[b.Name], rank[a.Name]) })
	return hosts, context.Cause(ctx)
}

// Close removes the temporary copies of zkctl, also if ctx has ended.
func (p *Past) Close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lockGrace)
	defer cancel()
	var errs []error
	for _, from := range p.senders {
		if from.copied {
			errs = append(errs, from.m.host.RemoveAll(ctx, from.work))
		}
	}
	return errors.Join(errs...)
}

// A sender runs [PastCommand] for one server. Its host is examined when it is first needed.
type sender struct {
	source
	listed inventory.Server // as the inventory has it

	mu     sync.Mutex
	copied bool // the directory work exists
}

const readHistory = "read the history on"

// ready finds the files of the server, and a zkctl of this version on its host.
func (from *sender) ready(ctx context.Context) error {
	from.mu.Lock()
	defer from.mu.Unlock()
	if from.program != "" {
		return nil
	}
	if !from.copied {
		if err := from.find(ctx, from.listed, readHistory); err != nil {
			return err
		}
	}
	if sum, err := from.m.host.SHA256(ctx, from.v.Paths.Binary); err == nil && sum == from.binary.SHA256 {
		from.program = from.v.Paths.Binary // this works on a full disk, too
		return nil
	}
	if err := from.m.look(ctx, func(m *machine) { m.needSpace(from.v, from.binary.Size) }); err != nil {
		return err
	}
	defer from.events.quietly(PhaseCopy, from.v.Name, "copy zkctl to the host")()
	from.copied = true
	err := from.begin(ctx)
	if err != nil {
		from.program = ""
	}
	return err
}

func (from *sender) stream(ctx context.Context, request []byte, w io.Writer) error {
	if err := from.ready(ctx); err != nil {
		return err
	}
	argv := append([]string{"nice", from.program, "server", PastCommand, string(request)}, datadir.Of(from.v)...)
	_, err := from.m.host.Run(ctx, transport.Command{Argv: from.m.as(from.v, argv), Dir: "/", Stdout: w})
	exit, failed := errors.AsType[*transport.ExitError](err)
	if !failed {
		return err
	}
	said := driver.LastError(string(exit.Stderr))
	switch {
	case from.binary.Arch != from.m.facts.Arch && strings.Contains(string(exit.Stderr), fmt.Sprintf("%q", PastCommand)):
		return &problem.Problem{Err: fmt.Errorf("its zkctl is too old, and %s is not for %s", from.binary.Path, from.m.facts.Arch), Do: "name a zkctl for the host with --binary"}
	case said != "":
		return fmt.Errorf("%s: %s", path.Base(from.program), said)
	}
	return err
}
