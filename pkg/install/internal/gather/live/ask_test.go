package live

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"

	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
)

// The server answers no word before it has all three.
func TestWordsDoNotWaitForEachOther(t *testing.T) {
	var arrived sync.WaitGroup
	arrived.Add(3)
	status := statusFrom("zk1:2181", func(string) ([]byte, error) {
		arrived.Done()
		arrived.Wait()
		return []byte(fourletter.NotServingAnswer), nil
	})
	if status.State != fourletter.NotServing || !errors.Is(status.EnviErr, fourletter.ErrNotServing) {
		t.Errorf("%v: %v, %v", status.State, status.Err, status.EnviErr)
	}
}

// Another ensemble may listen on this machine at the loopback address that a remote server has for its clients.
func TestRemoteLoopbackIsNotDialedHere(t *testing.T) {
	ctx := route.WithNetwork(t.Context(), func(_ context.Context, address string) (net.Conn, error) {
		t.Errorf("it connects to %s on this machine", address)
		return nil, net.ErrClosed
	})
	pr := &Prober{Hosts: &gather.Fleet{}}
	if _, err := pr.Ask(ctx, inventory.Server{Address: "zk1.invalid", ClientAddress: "127.0.0.1"}, fourletter.Srvr); !errors.Is(err, route.ErrNoHost) {
		t.Error(err)
	}
}
