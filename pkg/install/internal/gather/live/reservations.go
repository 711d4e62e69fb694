package live

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/ownclient"
	"github.com/zkctl/zkctl/internal/reservation"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/authplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

const (
	lease        = time.Minute      // for which a killed run keeps other tools waiting
	renewEvery   = lease / 4        // between two renewals of a lease
	askEvery     = time.Second      // at most, while another tool is in the way; each session costs two transactions
	bookPatience = 3 * spec.Timeout // for one server to read and write the reservations
)

var errNobody = errors.New("no server serves")

// A Book keeps the reservations of a run. It implements [roll.Book]. The lock of the hosts lets only one run work at a time, so it takes
// the reservations of any other roll for those of one that was killed.
//
// It has a session only while it reads or writes, so that the waits for clients and the checks of their logins do not count it. If it
// cannot have one, it warns: a restart may be what repairs that.
type Book struct {
	Prober      *Prober
	Credentials spec.Credentials

	mu      sync.Mutex
	ask     []inventory.Server // those that have served, in the order in which they are asked
	ports   map[string]int     // their client ports without TLS, before the run
	logins  []*client.SASL
	own     []inventory.Server
	others  []reservation.Reservation // as they were read last
	refused time.Time                 // when they were last in the way
	written bool                      // the znode may have reservations of this run
	created bool                      // this run may have created the znode
	warned  bool
	end     func() // ends the renewals; nil if there are none
}

// Reserve implements [roll.Book].
func (b *Book) Reserve(ctx context.Context, statuses []fourletter.Status, servers []inventory.Server, allows func([]reservation.Reservation) bool) error {
	if len(servers) == 0 && b.isUnused(statuses) {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	_ = spec.Until(ctx, 0, askEvery/10, func() bool { return time.Since(b.refused) >= askEvery }) // the requests below notice the end of ctx
	b.choose(statuses, servers)
	decided := false
	decide := func() {
		if decided, b.own = true, servers; !allows(b.others) {
			b.own, b.refused = nil, time.Now()
		}
	}
	err := errNobody
	if b.logins != nil {
		err = b.update(ctx, decide)
	}
	if !decided && len(b.ask) > 0 { // a turn may have changed the logins
		b.findLogins(ctx, b.ask[0])
		err = b.update(ctx, decide)
	}
	if errors.Is(err, reservation.ErrNewer) {
		return &problem.Problem{Op: "read the reservations of other tools", Err: err}
	}
	if !decided { // a reserved server may just have gone down, so those that were read last still count
		b.others = lists.Filter(b.others, func(r reservation.Reservation) bool { return r.Until.After(time.Now()) })
		decide()
	}
	if err != nil && len(b.ask) > 0 && ctx.Err() == nil && !b.warned && time.Since(b.refused) >= askEvery {
		b.warned = true
		b.Prober.Events.Note(spec.PhaseStart, "", "warning: let no other tool stop a server now, because the reservations cannot be used: "+err.Error())
	}
	if b.written && b.end == nil {
		b.end = b.keepRenewing(ctx)
	}
	return nil
}

// isUnused reports whether the ensemble has never had a transaction. It has no reservations then, and a session would give it data.
func (b *Book) isUnused(statuses []fourletter.Status) bool {
	for i, v := range b.Prober.Hosts.Servers {
		if b.Prober.State.Found[v.Name].Data != safety.Fresh || uint32(statuses[i].Zxid) != 0 {
			return false
		}
	}
	return true
}

// choose notes the servers to ask. Those in last come last, because they are about to stop.
func (b *Book) choose(statuses []fourletter.Status, last []inventory.Server) {
	b.ask, b.ports = nil, make(map[string]int)
	for i, v := range b.Prober.Hosts.Servers {
		if statuses[i].State == fourletter.Serving && !statuses[i].ReadOnly {
			b.ask = append(b.ask, v)
			b.ports[v.Name], _ = strconv.Atoi(b.Prober.State.Found[v.Name].Conf.Settings.Value("clientPort")) // 0 if there is none
		}
	}
	stops := func(v inventory.Server) int { return spec.Count(slices.Contains(spec.Names(last), v.Name)) }
	slices.SortStableFunc(b.ask, func(x, y inventory.Server) int { return stops(x) - stops(y) })
}

// findLogins notes the logins to try. The super user on the host needs no secret of the operator, so that is preferred. The last
// attempt has no login, because the znode may be open to everybody.
func (b *Book) findLogins(ctx context.Context, v inventory.Server) {
	b.logins = nil
	if b.Prober.State.Found[v.Name].Conf.Settings.Value(authplan.KeyJAAS) != "" && b.Credentials.SASL == nil {
		b.logins = b.Prober.loginOnHost(ctx, v)
	}
	if b.logins == nil {
		b.logins, _ = b.Prober.Logins(ctx, v, b.Credentials) // the servers tell whether one is needed
	}
	b.logins = lists.Add(b.logins, nil)
}

func (b *Book) keepRenewing(ctx context.Context) (end func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // an interrupted turn still brings its servers back
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for tick := time.Tick(renewEvery); ; {
			select {
			case <-ctx.Done():
				return
			case <-tick:
			}
			b.mu.Lock()
			_ = b.update(ctx, func() {}) // a lease outlasts three failures
			b.mu.Unlock()
		}
	})
	return func() { cancel(); renewing.Wait() }
}

// Release implements [roll.Book].
func (b *Book) Release(ctx context.Context) {
	if b.end == nil {
		return
	}
	b.end()
	b.end, b.own = nil, nil
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), bookPatience)
	defer cancel()
	if len(b.ask) > 0 { // a turn may have changed the logins, and each refused one leaves a session to expire
		b.findLogins(ctx, b.ask[0])
	}
	_ = b.Prober.Until(ctx, spec.Timeout, func() bool { return b.update(ctx, func() {}) == nil }) // there may be an election; else the lease ends
}

// update reads the reservations, calls decide, and writes those of the run. It tries one server after another.
func (b *Book) update(ctx context.Context, decide func()) (err error) {
	ctx = ownclient.With(ctx, true)
	for _, v := range b.ask {
		failure := b.updateAt(ctx, v, decide)
		if failure == nil || errors.Is(failure, reservation.ErrNewer) || errors.Is(failure, client.ErrNoAuth) { // all servers would say so
			return failure
		}
		err = cmp.Or(err, failure)
	}
	return cmp.Or(err, errNobody)
}

func (b *Book) updateAt(ctx context.Context, v inventory.Server, decide func()) error {
	session, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*bookPatience) // an interruption must not leave it to expire
	defer cancel()
	ctx, stop := context.WithTimeout(ctx, bookPatience)
	defer stop()
	opening := context.AfterFunc(ctx, cancel)
	c, err := b.open(session, v)
	if opening(); err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // if that fails, the session expires
	for err = reservation.ErrOvertaken; errors.Is(err, reservation.ErrOvertaken); {
		var l *reservation.Ledger
		if l, err = reservation.Read(ctx, c); err == nil {
			b.others = lists.Filter(l.Reserved, func(r reservation.Reservation) bool { return !r.Roll })
			decide()
			err = b.write(ctx, l)
		}
	}
	return err
}

// write puts the reservations of the run beside those of other tools. It leaves no znode behind that only the run has needed.
func (b *Book) write(ctx context.Context, l *reservation.Ledger) (err error) {
	if len(b.own) == 0 && !b.written {
		return nil
	}
	all := slices.Clone(b.others)
	for _, v := range b.own {
		all = append(all, reservation.Reservation{Server: v.Name, ID: v.ID, Until: time.Now().Add(lease).UTC(), Roll: true})
	}
	b.created = b.created || !l.Exists()
	if len(all) > 0 || !b.created {
		err = l.Write(ctx, all)
	} else if err = l.Delete(ctx); errors.Is(err, client.ErrNoAuth) {
		err = l.Write(ctx, all)
	}
	if err == nil {
		b.written = len(b.own) > 0
	} else if !errors.Is(err, client.ErrNoAuth) { // the answer may have been lost
		b.written = true
	}
	return err
}

// open opens a session with a server. Until its turn, it may have another port than the inventory.
func (b *Book) open(ctx context.Context, v inventory.Server) (*client.Client, error) {
	c, err := b.Prober.OpenAs(ctx, v, b.Credentials, b.logins)
	if port := b.ports[v.Name]; err != nil && port > 0 && port != spec.PlainPort(v) {
		v.Ports, v.TLS = inventory.Ports{Client: port}, inventory.TLS{}
		return b.Prober.OpenAs(ctx, v, spec.Credentials{}, b.logins) // a digest would show its password without TLS
	}
	return c, err
}
