package gather

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/pkg/doctor"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Target is a server to ask.
type Target struct {
	Name    string
	Address string            // host:port
	TLS     *tls.Config       // nil: without TLS
	Via     fourletter.Dialer // nil: over the network
}

// Network asks a server for everything that it tells over its client port. Each answer may take at most timeout.
func Network(ctx context.Context, t Target, timeout time.Duration) doctor.Server {
	for round := 1; ; round++ {
		if s, agree := askOnce(ctx, t, timeout); agree || round == fourletter.Rounds {
			return s
		}
	}
}

// askOnce sends all words at the same time. It reports whether the answers agree on whether the server serves.
func askOnce(ctx context.Context, t Target, timeout time.Duration) (s doctor.Server, agree bool) {
	client := fourletter.Client{Timeout: timeout, TLS: t.TLS, Via: t.Via}
	s.Name = t.Name
	var conf fourletter.ConfAnswer
	var metricsErr error
	var wg sync.WaitGroup
	wg.Go(func() { s.Status = client.Status(ctx, t.Address) })
	wg.Go(func() {
		var answer []byte
		if answer, s.MembersErr = client.Ask(ctx, t.Address, fourletter.Conf); s.MembersErr == nil {
			conf, _ = fourletter.ParseConf(answer)
		}
	})
	wg.Go(func() {
		answer, err := client.Ask(ctx, t.Address, fourletter.Cons)
		s.Clients, s.ClientsErr = clients(answer), err
	})
	wg.Go(func() {
		var answer []byte
		if answer, metricsErr = client.Ask(ctx, t.Address, fourletter.Mntr); metricsErr == nil { // else Status has the error
			s.Metrics = metrics(answer)
		}
	})
	wg.Wait()
	AddConf(&s, conf)
	return s, !s.Status.Contradicts(errors.Join(s.MembersErr, s.ClientsErr, metricsErr))
}

// AddConf adds the facts in an answer to conf.
func AddConf(s *doctor.Server, conf fourletter.ConfAnswer) {
	number := func(key string) int {
		text, _ := conf.Get(key)
		n, _ := strconv.Atoi(text)
		return n
	}
	s.Members, s.MaxConns = conf.Membership, max(number("maxClientCnxns"), 0)
	if id := number("serverId"); id > 0 {
		s.ID = id
	}
}

// clients counts the connections of each client address.
func clients(answer []byte) map[string]int {
	cons, err := fourletter.ParseCons(answer)
	if err != nil {
		return nil
	}
	out := make(map[string]int)
	for _, c := range cons.Connections {
		if host, _, err := net.SplitHostPort(c.Address); err == nil {
			out[host]++
		}
	}
	return out
}

// metrics returns the numbers in an answer to mntr.
func metrics(answer []byte) map[string]float64 {
	mntr, err := fourletter.ParseMntr(answer)
	if err != nil {
		return nil
	}
	out := make(map[string]float64)
	for _, p := range mntr.Pairs {
		if v, err := strconv.ParseFloat(p.Value, 64); err == nil {
			out[p.Key] = v
		}
	}
	return out
}

// Inside asks a server on its own host, at the port without TLS that its process has there. That may not be the one in the
// inventory. ok is false if it does not answer.
func Inside(ctx context.Context, h transport.Host, name string, host *doctor.Host) (s doctor.Server, ok bool) {
	port := 0
	for _, p := range host.Ports {
		if p.What == clientPort && p.Own {
			port = p.Number
		}
	}
	if port == 0 {
		return s, false
	}
	const timeout = 3 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	s = Network(ctx, Target{Name: name, Address: net.JoinHostPort(host.ClientAddress, strconv.Itoa(port)), Via: route.From{Host: h}}, timeout)
	return s, s.Status.State != fourletter.Unreachable
}
