package install

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/zkctl/zkctl/internal/epoch"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/serverid"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// survivors reads the state of all members for a recovery. The servers of the inventory come first, in its order. The logs
// are read only if readLogs is true and no quorum serves.
func (s *Session) survivors(ctx context.Context, edited *inventory.Inventory, readLogs bool) ([]survivor, error) {
	facts, err := s.look(ctx, edited)
	if err != nil {
		return nil, err
	}
	defer s.events.quietly(PhasePlan, "", "find the newest data")()
	all := make([]survivor, len(facts))
	for i, f := range facts {
		all[i] = survivor{Server: f, recovered: f.Reached && s.gaveUpAway(f.Name)}
		if !f.Reached {
			all[i].answers = s.status(ctx, s.servers[i]).State != fourletter.Unreachable
		}
	}
	all = append(all, s.unlisted(ctx)...)
	readLogs = readLogs && !slices.ContainsFunc(all, survivor.inQuorum)
	return all, s.each(ctx, s.machines, func(ctx context.Context, m *machine) error {
		for _, v := range m.servers {
			at := slices.IndexFunc(all, func(o survivor) bool { return o.Name == v.Name })
			if err := m.readSurvivor(ctx, s.found[v.Name], &all[at], readLogs); err != nil {
				return err
			}
		}
		return nil
	})
}

// promoted returns the observers of the inventory that are voters in their own zoo.cfg.
func (s *Session) promoted(ctx context.Context) (names []string, err error) {
	for _, v := range s.servers {
		if m := s.machineOf(v.Name); m != nil && v.Role == inventory.Observer {
			conf, _, err := m.installedAs(ctx, v)
			if err != nil {
				return nil, err
			}
			if slices.Contains(conf.voters(v.ID), v.ID) {
				names = append(names, v.Name)
			}
		}
	}
	return names, nil
}

// noticeLimit is twice the time that servers with the default syncLimit need to notice the loss of their quorum.
const noticeLimit = 20 * time.Second

// stopsServing reports whether all servers soon stop to accept writes.
func (s *Session) stopsServing(ctx context.Context) bool {
	defer s.events.quietly(PhasePlan, "", "wait until the servers notice the loss")()
	wait, cancel := context.WithTimeout(ctx, min(noticeLimit, s.opts.Timeout))
	defer cancel()
	return s.until(wait, func() bool {
		_, statuses := s.statuses(ctx)
		return !slices.ContainsFunc(statuses, func(st fourletter.Status) bool { return st.State == fourletter.Serving && !st.ReadOnly })
	}) == nil
}

// gaveUpAway reports whether hosts cannot be reached, and all their servers have left the member list of a server.
func (s *Session) gaveUpAway(name string) bool {
	for _, v := range s.servers {
		member := slices.ContainsFunc(s.found[name].conf.members, func(m config.Server) bool { return m.ID == int64(v.ID) })
		if s.isAway(v) && (member || s.records[name].Former[strconv.Itoa(v.ID)] == "") {
			return false
		}
	}
	return len(s.away) > 0
}

// unlisted returns the members that the hosts list and the inventory does not, because somebody has taken the lost hosts
// out by hand. Their client port is assumed to be that of the server that lists them.
func (s *Session) unlisted(ctx context.Context) []survivor {
	var out []survivor
	var seen, endpoints []string
	for _, v := range s.servers {
		seen, endpoints = append(seen, serverid.AddressOf(v)), append(endpoints, ClientEndpoint(v))
	}
	for _, v := range s.servers {
		for _, m := range s.found[v.Name].conf.members {
			if len(m.Addresses) == 0 || slices.Contains(seen, serverid.Address(m.Addresses[0].Host, m.Addresses[0].QuorumPort)) {
				continue
			}
			at := m.Addresses[0]
			seen = append(seen, serverid.Address(at.Host, at.QuorumPort))
			found := survivor{Server: safety.Server{Name: fmt.Sprintf("server %d (%s)", m.ID, at.Host), ID: int(m.ID)}}
			if m.Role == config.Observer {
				found.Role = inventory.Observer
			}
			other := v
			other.Address, other.ClientAddress, other.Ports.Client = at.Host, at.Host, cmp.Or(m.ClientPort, v.Ports.Client)
			if endpoint := ClientEndpoint(other); !slices.Contains(endpoints, endpoint) {
				st := askServer(ctx, directTimeout, other, endpoint)
				found.answers, found.Serves, found.Mode = st.State != fourletter.Unreachable, st.State == fourletter.Serving, st.Role
			}
			out = append(out, found)
		}
	}
	return out
}

// readSurvivor adds the epoch of a server's history, and with readLogs its end.
func (m *machine) readSurvivor(ctx context.Context, h hostState, to *survivor, readLogs bool) error {
	v := h.current
	if h.Data == safety.None || to.InMemory {
		return nil
	}
	if h.conf.file == "" {
		return &problem.Problem{Op: "recover", On: v.Name, Err: errors.New("it has data, but it is not installed"),
			Do: "zkctl install --only " + v.Name + ", which keeps the data"}
	}
	current, err := datadir.ReadEpoch(ctx, m.host, v, datadir.CurrentEpochFile)
	if err != nil {
		return err
	}
	rejoins, err := hostfile.Stat(ctx, m.host, path.Join(v.Paths.DataDir, "version-2", datadir.RejoinFile))
	if err != nil {
		return err
	}
	if rejoins != nil && current == 0 { // it was started empty, and has not copied the data yet
		to.Data, to.Zxid = safety.None, 0
		return nil
	}
	if to.chosen, err = m.anyExists(ctx, sourceMark(v)); err != nil {
		return err
	}
	to.epoch = max(current, epoch.Of(h.Zxid))
	if !readLogs || h.Snapshots != nil { // there is no log
		return nil
	}
	return m.readLogEnd(ctx, v, to)
}

// hexZxid is a zxid in the JSON output of zkctl.
type hexZxid int64

func (z *hexZxid) UnmarshalText(text []byte) error {
	n, err := strconv.ParseInt(string(text), 0, 64)
	*z = hexZxid(n)
	return err
}

// logReport is the output of zkctl txnlog verify.
type logReport struct {
	Files []struct {
		File string  `json:"file"`
		Last hexZxid `json:"last"`
	} `json:"files"`
	Findings []struct {
		Grade string `json:"grade"`
		File  string `json:"file"`
		What  string `json:"what"`
	} `json:"findings"`
}

// readLogEnd finds the last transaction of a server, and damage that keeps the server from reading its logs.
func (m *machine) readLogEnd(ctx context.Context, v inventory.Server, to *survivor) error {
	var report logReport
	if err := m.readJSON(ctx, v, &report, append([]string{"txnlog", "verify", "--no-digests", "-o", "json"}, datadir.Of(v)...)...); err != nil {
		return m.zkctl(v).Failed("read the transaction log of", err)
	}
	snapshot, err := datadir.NewestSnapshot(ctx, m.host, v)
	if err != nil {
		return err
	}
	var needed []string // the logs that a start reads
	lastFile := ""
	to.Zxid = snapshot
	for _, f := range report.Files {
		if _, first, _ := datadir.ParseName(path.Base(f.File)); first <= snapshot+1 {
			needed = nil
		}
		needed = append(needed, f.File)
		if f.Last != 0 && int64(f.Last) >= to.Zxid {
			to.Zxid, lastFile = int64(f.Last), f.File
		}
	}
	for _, f := range report.Findings {
		if f.Grade == "damage" && to.damage == "" && slices.Contains(needed, f.File) {
			to.damage = f.File + ": " + f.What
		}
	}
	var last struct {
		Time time.Time `json:"time"`
	}
	if lastFile != "" && m.readJSON(ctx, v, &last, "txnlog", "dump", "-o", "json", "--from", fmt.Sprintf("%#x", to.Zxid), lastFile) == nil {
		to.lastWrite = last.Time // it is only shown, so an error does not matter
	}
	return nil
}

// readJSON decodes the output of a command of the host's zkctl that changes nothing. The exit status of such a command
// also reports damage, so it counts only if there is no output.
func (m *machine) readJSON(ctx context.Context, v inventory.Server, to any, args ...string) error {
	res, err := m.host.Run(ctx, transport.Command{Argv: m.as(v, append([]string{v.Paths.Binary}, args...)), Dir: "/", Reads: true})
	if decodeErr := json.Unmarshal(res.Stdout, to); decodeErr != nil {
		return cmp.Or(err, decodeErr)
	}
	return nil
}
