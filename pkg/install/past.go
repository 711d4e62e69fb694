package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/internal/past"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/gather/snapshot"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// PastCommand is the hidden command of zkctl server that sends history from a host.
const PastCommand = "send-history"

// A Past reads earlier states from the snapshots and logs on the hosts. The servers may be those of Apache ZooKeeper.
// It changes nothing there, except that a host with another zkctl gets a temporary copy of this one.
type Past struct {
	files   snapshot.Snapshotter
	senders map[string]*sender // by server name
}

// Hosts returns the servers whose hosts were reached. Followers are first, because their load matters least.
func (p *Past) Hosts(ctx context.Context) ([]past.Host, error) {
	order := []string{fourletter.ModeLeader, fourletter.ModeObserver, fourletter.ModeFollower}
	rank := make(map[string]int)
	var hosts []past.Host
	statuses := p.files.Prober.Statuses(ctx)
	for i, v := range p.files.Hosts.Servers {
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
	var errs []error
	for _, from := range p.senders {
		if from.copied {
			errs = append(errs, action.Discard(ctx, from.Machine.On(), from.Work))
		}
	}
	return errors.Join(errs...)
}

// A sender runs [PastCommand] for one server. Its host is examined when it is first needed.
type sender struct {
	snapshot.Source
	listed inventory.Server // as the inventory has it

	mu     sync.Mutex
	copied bool // the directory work exists
}

const readHistory = "read the history on"

// ready finds the files of the server, and a zkctl of this version on its host.
func (from *sender) ready(ctx context.Context) error {
	from.mu.Lock()
	defer from.mu.Unlock()
	if from.Program != "" {
		return nil
	}
	if from.Binary == nil {
		return spec.ErrNoBinary
	}
	if !from.copied {
		if err := from.Find(ctx, from.listed, readHistory); err != nil {
			return err
		}
	}
	if sum, err := from.Machine.Host.SHA256(ctx, from.Server.Paths.Binary); err == nil && sum == from.Binary.SHA256 {
		from.Program = from.Server.Paths.Binary // this works on a full disk, too
		return nil
	}
	if err := from.Machine.Look(ctx, func(m *gather.Machine) { m.NeedSpace(from.Server, from.Binary.Size) }); err != nil {
		return err
	}
	defer from.Events.Quietly(PhaseCopy, from.Server.Name, "copy zkctl to the host")()
	from.copied = true
	err := from.Begin(ctx)
	if err != nil {
		from.Program = ""
	}
	return err
}

func (from *sender) stream(ctx context.Context, request []byte, w io.Writer) error {
	if err := from.ready(ctx); err != nil {
		return err
	}
	argv := append([]string{"nice", from.Program, "server", PastCommand, string(request)}, datadir.Of(from.Server)...)
	_, err := from.Machine.Host.Run(ctx, transport.Command{Argv: from.Machine.As(from.Server, argv), Dir: "/", Stdout: w})
	exit, failed := errors.AsType[*transport.ExitError](err)
	if !failed {
		return err
	}
	said := driver.LastError(string(exit.Stderr))
	switch {
	case from.Binary.Arch != from.Machine.Facts.Arch && strings.Contains(string(exit.Stderr), fmt.Sprintf("%q", PastCommand)):
		return &problem.Problem{Err: fmt.Errorf("its zkctl is too old, and %s is not for %s", from.Binary.Path, from.Machine.Facts.Arch), Do: "name a zkctl for the host with --binary"}
	case said != "":
		return fmt.Errorf("%s: %s", path.Base(from.Program), said)
	}
	return err
}

// Past returns the history on the hosts that were reached. The caller closes it before the session.
func (s *Session) Past(ctx context.Context) (*Past, error) {
	if err := s.gate.AdmitLocked(ctx, spec.Intent{}); err != nil {
		return nil, err
	}
	p := &Past{files: snapshot.Snapshotter{Inputs: s.inputs()}, senders: map[string]*sender{}}
	for _, v := range s.hosts.Servers {
		if m := s.hosts.MachineOf(v.Name); s.hosts.Chosen(v) && m != nil && m.Host != nil {
			p.senders[v.Name] = &sender{Source: p.files.SourceOn(m), listed: v}
		}
	}
	return p, nil
}

// A SessionClient is the client of a session.
type SessionClient struct {
	Address string // with the port, unless it is from the audit log
	Login   string // may be empty
}

// clientsPatience limits the search for clients, which only adds to an answer.
const clientsPatience = 5 * time.Second

// Clients returns the clients of the sessions that are connected, and of those that the ends of the audit logs and of the
// servers' logs name. What cannot be read is left out.
func (p *Past) Clients(ctx context.Context) map[int64]SessionClient {
	ctx, cancel := context.WithTimeout(ctx, clientsPatience)
	defer cancel()
	senders := slices.Collect(maps.Values(p.senders))
	var logs []map[int64]SessionClient
	var search sync.WaitGroup
	search.Go(func() {
		logs = parallel.Map(senders, func(_ int, from *sender) map[int64]SessionClient { return from.loggedClients(ctx) })
	})
	connected := parallel.Map(senders, func(_ int, from *sender) []fourletter.ConnectionLogin {
		list, _ := p.files.Prober.Connections(ctx, from.listed) // the server may be down, or hide them
		return list
	})
	search.Wait()
	logged := map[int64]SessionClient{}
	for _, found := range logs {
		maps.Copy(logged, found)
	}
	for _, c := range slices.Concat(connected...) {
		logged[c.Session] = SessionClient{Address: c.Address, Login: cmp.Or(c.SASL, c.X509, c.Digest, logged[c.Session].Login)}
	}
	return logged
}

// sessionLines prints a line for each of the last sessions that the last 64 MiB of the files name with a client.
const sessionLines = `for f; do [ -f "$f" ] && nice tail -c 67108864 -- "$f"; done 2>/dev/null | nice grep -a -E '(ip"?[=:]|Established session)' |
nice awk 'match($0, /session[^0]?[^0]?[^0]?0x[0-9a-f]+/) { id = substr($0, RSTART, RLENGTH); if (!seen[id]++) print substr($0, 1, 1000) }' | tail -n 50000`

// loggedClients searches the logs of the server.
func (from *sender) loggedClients(ctx context.Context) map[int64]SessionClient {
	v := from.listed
	files := []string{LogOf(v).File, spec.AuditFile(v)}
	if v.IsApache() && v.Apache.Log != "" {
		files[1] = path.Join(path.Dir(v.Apache.Log), "zookeeper_audit.log")
	}
	res, _ := from.Machine.Host.Run(ctx, transport.Command{Argv: transport.Script("look for sessions in the log", sessionLines, files...), Dir: "/", Reads: true}) // without output nobody is found
	return parseClients(string(res.Stdout))
}

var (
	// auditLine matches the start of an event in an audit log, and in a server's log in text or JSON. Clients choose the names
	// of users and znodes, so nothing but the time, the level and the logger may precede it.
	auditLine = regexp.MustCompile(`^(?:[^=]*: |[^"]*msg=audit |\{[^\\]*?"msg":"audit",")session"?[=:]"?0x([0-9a-f]+)"?[\t ,]` +
		`(?:"?user"?[=:]("(?:[^"\\]|\\.)*"[ ,]|[^\t]*\t|[^\t "]* ))?"?ip"?[=:]"?([0-9a-fA-F:.]+)`)
	// establishedLine is logged by Apache ZooKeeper 3.4, and by later releases at the level DEBUG.
	establishedLine = regexp.MustCompile(`Established session 0x([0-9a-f]+) with negotiated timeout \d+ for client /(\S+)$`)
)

// parseClients returns the clients that lines of logs name.
func parseClients(text string) map[int64]SessionClient {
	found := make(map[int64]SessionClient)
	for line := range strings.Lines(text) {
		var c SessionClient
		m := auditLine.FindStringSubmatch(line)
		if m != nil {
			c = SessionClient{Address: m[3], Login: loginOf(m[2], m[3])}
		} else if m = establishedLine.FindStringSubmatch(strings.TrimSpace(line)); m != nil && !strings.Contains(line, "session=") {
			c.Address = m[2]
		} else {
			continue
		}
		if id, err := strconv.ParseUint(m[1], 16, 64); err == nil {
			found[int64(id)] = c
		}
	}
	return found
}

// loginOf returns the identities in the field user of an audit log, without the address that every client has as one.
// The field ends with its separator.
func loginOf(field, address string) string {
	field = field[:max(len(field)-1, 0)]
	if plain, err := strconv.Unquote(field); err == nil {
		field = plain
	}
	return strings.Join(slices.DeleteFunc(strings.Split(field, ","), func(name string) bool { return name == address }), ",")
}
