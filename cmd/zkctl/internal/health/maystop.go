package health

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/hostname"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/reservation"
	"github.com/zkctl/zkctl/pkg/doctor"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// StopReport says whether a host may go down now.
type StopReport struct {
	Servers []string `json:"servers"` // all on the machines
	OK      bool     `json:"ok"`
	Text    string   `json:"text"`
}

// namesOf returns all names of a target. The first one identifies its machine.
func namesOf(t target.Target) []string {
	host, _, _ := net.SplitHostPort(t.Address) // a target has a port
	if v := t.Server; v != nil {
		return []string{v.Machine(), t.Name, t.Address, host, v.Address}
	}
	return []string{strings.ToLower(host), t.Name, t.Address}
}

// isThisMachine reports whether a text is the host name or an address of this machine.
func isThisMachine(name string) bool {
	own, _ := os.Hostname()
	short, _, _ := strings.Cut(own, ".")
	addresses, _ := net.InterfaceAddrs()
	return strings.EqualFold(name, own) || strings.EqualFold(name, short) || slices.ContainsFunc(addresses, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(net.ParseIP(name))
	})
}

// OnMachinesOf returns the names of the targets on the machines that have a server with one of these names or addresses.
func OnMachinesOf(targets []target.Target, names []string) (all []string, err error) {
	for _, name := range names {
		own, err := onMachineOf(targets, strings.TrimSpace(name))
		if err != nil {
			return nil, err
		}
		all = lists.Add(all, own...)
	}
	return all, nil
}

func onMachineOf(targets []target.Target, name string) ([]string, error) {
	at := slices.IndexFunc(targets, func(t target.Target) bool {
		return slices.ContainsFunc(namesOf(t), func(own string) bool { return strings.EqualFold(own, name) })
	})
	if at < 0 && isThisMachine(name) {
		at = slices.IndexFunc(targets, func(t target.Target) bool { return t.Server == nil && hostname.IsLoopback(namesOf(t)[0]) })
	}
	nameOf := func(t target.Target) string { return t.Name }
	if at < 0 {
		return nil, cmdutil.Usagef("there is no host %q; name one of %s", name, strings.Join(lists.Map(targets, nameOf), ", "))
	}
	return lists.Map(lists.Filter(targets, func(t target.Target) bool { return namesOf(t)[0] == namesOf(targets[at])[0] }), nameOf), nil
}

// Reserve returns a reservation for a server.
func (s *Survey) Reserve(server string, until time.Time) reservation.Reservation {
	return reservation.Reservation{Server: server, ID: lists.First(s.Facts.Servers, func(o doctor.Server) bool { return o.Name == server }).ID, Until: until.UTC()}
}

// NameOf returns the name that this survey has for a reserved server, or "". Another tool may have spelled it differently.
func (s *Survey) NameOf(r reservation.Reservation) string {
	return lists.First(s.Facts.Servers, func(o doctor.Server) bool { return r.ID > 0 && o.ID == r.ID || o.Name == r.Server }).Name
}

// MayStop says whether the ensemble goes on serving without some servers, and without the reserved ones. The error has the exit status for a no.
func (s *Survey) MayStop(servers []string, reserved []reservation.Reservation) (*StopReport, error) {
	r := &StopReport{Servers: servers}
	spared, known := s.Facts.Spares(s.Findings, servers)
	own := func(r reservation.Reservation) bool { return slices.Contains(servers, s.NameOf(r)) }
	others := lists.Filter(reserved, func(r reservation.Reservation) bool { return !own(r) })
	rolled := lists.Filter(reserved, func(r reservation.Reservation) bool { return own(r) && r.Roll }) // a tool may repeat its own question
	why, status := "the other voters could not form a quorum", cmdutil.ExitDegraded
	switch {
	case s.Verdict == fourletter.Down:
		why, status = "the ensemble does not serve", cmdutil.ExitNotServing
	case len(s.Members) == 1 && s.Members[0].Role == fourletter.ModeStandalone:
		why = "it is the only server"
	case !known:
		why = "the leader or the voters are unknown; name all servers, or an inventory"
	case len(rolled) > 0:
		why = "the turn is reserved for " + reservation.Describe(rolled)
	case spared && len(others) > 0 && !s.sparesWith(servers, others):
		why = "the turn is reserved for " + reservation.Describe(others)
	case spared:
		r.OK, r.Text = true, humanize.List(servers)+" may go down now: the other voters keep a quorum"
		return r, nil
	}
	r.Text = fmt.Sprintf("%s must not go down now: %s", humanize.List(servers), why)
	return r, cmdutil.ExitError(status)
}

// sparesWith reports whether the ensemble can do without the reserved servers, too. It cannot if one of them is unknown.
func (s *Survey) sparesWith(servers []string, reserved []reservation.Reservation) bool {
	names := lists.Map(reserved, s.NameOf)
	spared, _ := s.Facts.Spares(s.Findings, slices.Concat(servers, names))
	return spared && !slices.Contains(names, "")
}
