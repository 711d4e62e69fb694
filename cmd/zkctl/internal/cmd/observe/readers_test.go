package observe

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// A bootingHost loses its connection once.
type bootingHost struct {
	transport.Host
	lost bool
}

func (h *bootingHost) Close() error { return nil }

// Commands with -f report a lost connection once, and connect again.
func TestReadersReconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempts := 0
		first := &bootingHost{lost: true}
		r := &readers{servers: []inventory.Server{{Name: "zk1"}}, hosts: []transport.Host{first}, errs: []error{nil},
			connect: func(context.Context, inventory.Server, string) (transport.Host, error) {
				if attempts++; attempts < 3 {
					return nil, errors.New("connection refused")
				}
				return &bootingHost{}, nil
			}}
		var said bytes.Buffer
		for range 20 {
			r.keep(t.Context(), &said, r.each(func(_ int, host transport.Host, _ inventory.Server) error {
				if host.(*bootingHost).lost {
					return transport.ErrConnectionLost
				}
				return nil
			}))
			time.Sleep(time.Second)
		}
		if attempts != 3 || r.errs[0] != nil || r.hosts[0] == transport.Host(first) {
			t.Errorf("%d attempts, then %v", attempts, r.errs[0])
		}
		if want := "zkctl: connection lost\nzkctl: zk1 can be read again\n"; said.String() != want {
			t.Errorf("it says\n%swant\n%s", said.String(), want)
		}
	})
}

// A host that refuses the login is not asked again.
func TestReadersGiveUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &readers{servers: []inventory.Server{{Name: "zk1"}}, hosts: []transport.Host{nil}, errs: []error{transport.ErrAuth},
			connect: func(context.Context, inventory.Server, string) (transport.Host, error) {
				t.Error("zkctl tries to log in again")
				return nil, transport.ErrAuth
			}}
		var said bytes.Buffer
		for range 5 {
			r.keep(t.Context(), &said, r.each(nil))
			time.Sleep(reconnectPause)
		}
		if n := strings.Count(said.String(), "\n"); n != 1 {
			t.Error(said.String())
		}
	})
}
