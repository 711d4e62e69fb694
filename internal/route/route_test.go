package route

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// channel has no deadlines, like a connection by way of SSH.
type channel struct{ net.Conn }

func (channel) SetDeadline(time.Time) error { return errors.ErrUnsupported }

// port is a port that is open (o), refuses (r) or drops (d). An open one answers a word with the text from.
func port(ctx context.Context, state byte, from string) (net.Conn, error) {
	switch state {
	case 'r':
		return nil, syscall.ECONNREFUSED
	case 'd':
		<-ctx.Done()
		return nil, ctx.Err()
	case 'l':
		return nil, transport.ErrConnectionLost
	}
	ours, theirs := net.Pipe()
	go func() {
		_, _ = io.ReadFull(theirs, make([]byte, 4)) // the test notices what is missing
		_, _ = io.WriteString(theirs, from)
		_ = theirs.Close()
	}()
	return channel{ours}, nil
}

// A site has three servers, and is the host of each.
type site struct {
	transport.Host
	inside, between   byte // the port as its own host and as the others see it; l: SSH is lost
	typing            time.Duration
	logins, questions atomic.Int32
	all               *Logins
	ways              []*Way
}

func (s *site) Name() string { return "host" }
func (s *site) Close() error { return nil }

func (s *site) Connect(ctx context.Context, address string) (net.Conn, error) {
	if strings.HasPrefix(address, "127.0.0.1:") {
		return port(ctx, s.inside, "tunnel")
	}
	if !strings.HasPrefix(address, "192.0.2.1:") && s.between != 'l' { // the first address of each name is silent
		return port(ctx, 'd', "peer")
	}
	return port(ctx, s.between, "peer")
}

// Run prints the addresses of a name.
func (s *site) Run(context.Context, transport.Command) (transport.Result, error) {
	return transport.Result{Stdout: []byte("2001:db8::1\n192.0.2.1\n")}, nil
}

// open returns a context in which the ports of the servers have these states.
func (s *site) open(t *testing.T, ports string) context.Context {
	s.all = &Logins{Connect: func(_ inventory.Server, ask bool) (transport.Host, error) {
		if s.logins.Add(1); ask {
			s.questions.Add(1)
			time.Sleep(s.typing)
		}
		return s, nil
	}}
	for i := range ports {
		v := inventory.Server{Name: fmt.Sprint(i), Address: fmt.Sprint(i)}
		v.SSH.Address = v.Address
		s.all.Addresses = append(s.all.Addresses, v.Address+":2181")
		s.ways = append(s.ways, &Way{Memory: &s.all.Memory, Server: v, Timeout: 5 * time.Second,
			Host: func(ctx context.Context) (transport.Host, error) { return s.all.Host(ctx, v) }})
	}
	return WithNetwork(t.Context(), func(ctx context.Context, address string) (net.Conn, error) {
		return port(ctx, ports[address[0]-'0'], "network")
	})
}

// ask returns the answer of the first server or the error, and the simulated time.
func (s *site) ask(ctx context.Context) string {
	began := time.Now()
	answer, err := s.ways[0].Ask(ctx, nil, "0:2181", "ruok")
	for ; err != nil; err = errors.Unwrap(err) {
		answer = []byte(err.Error())
	}
	return fmt.Sprint(string(answer), " in ", time.Since(began))
}

func TestChoice(t *testing.T) {
	for name, tc := range map[string]struct {
		ports             string
		inside            byte
		first, second     string
		logins, questions int32
	}{
		"the network works":         {"ooo", 'o', "network in 0s", "network in 0s", 0, 0},
		"another host is down":      {"odr", 'o', "network in 0s", "network in 0s", 0, 0},
		"it is stopped":             {"rdo", 'r', "connection refused in 0s", "connection refused in 0s", 0, 0},
		"it alone is shut out":      {"doo", 'o', "context deadline exceeded in 5s", "context deadline exceeded in 5s", 0, 0},
		"all are stopped":           {"rrr", 'r', "connection refused in 0s", "connection refused in 0s", 1, 0},
		"a firewall rejects":        {"rrr", 'o', "tunnel in 0s", "tunnel in 0s", 1, 0},
		"a firewall drops":          {"ddd", 'o', "tunnel in 1m2s", "tunnel in 0s", 1, 1},
		"stopped behind a firewall": {"ddd", 'r', "connection refused in 1m2s", "connection refused in 1s", 1, 1},
		"SSH is lost":               {"ddd", 'l', "context deadline exceeded in 1m2s", "context deadline exceeded in 5s", 2, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &site{inside: tc.inside, typing: time.Minute}
			ctx := s.open(t, tc.ports)
			if first, second := s.ask(ctx), s.ask(ctx); first != tc.first || second != tc.second || s.logins.Load() != tc.logins || s.questions.Load() != tc.questions {
				t.Errorf("%s: %s, then %s, with %d logins and %d questions", name, first, second, s.logins.Load(), s.questions.Load())
			}
		})
	}
}

func TestTypingDoesNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{inside: 'o', typing: time.Hour}
		ctx := s.open(t, "ddd")
		ctx, cancel := s.all.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		conn, err := s.ways[0].Dial(ctx, "0:2181")
		testutil.Must(t, err)
		if err := errors.Join(ctx.Err(), conn.SetDeadline(time.Now()), conn.Close()); err != nil {
			t.Error(err)
		}
		if <-ctx.Done(); !errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
			t.Error(context.Cause(ctx))
		}
	})
}

func TestShutsOut(t *testing.T) {
	for between, want := range map[byte]bool{'o': false, 'r': true, 'd': true, 'l': false} {
		synctest.Test(t, func(t *testing.T) {
			s := &site{inside: 'o', between: between}
			ctx := s.open(t, "ddd")
			if s.ask(ctx); s.ways[0].ShutsOut(ctx, "0:2181", s.ways) != want || s.ways[0].ShutsOut(ctx, "0:2181", s.ways[:1]) {
				t.Errorf("the other hosts see %c: want %t, and false without them", between, want)
			}
		})
	}
}
