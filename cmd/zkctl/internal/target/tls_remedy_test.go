package target

import (
	"context"
	"crypto/tls"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/zkctl/zkctl/pkg/client"
)

// The address of the first server is a prefix of the one that fails.
func TestTLSRemedyNamesTheFailedServer(t *testing.T) {
	s := Selection{Targets: []Target{{Address: "127.0.0.1:218"}, {Address: "127.0.0.1:2181"}}}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var dials atomic.Int32
	_, err := client.Open(ctx, client.Config{Servers: []string{s.Targets[1].Address},
		Dial: func(context.Context, string, string) (net.Conn, error) {
			if dials.Add(1) == 2 { // the client has recorded the error of the first
				cancel()
			}
			return nil, tls.RecordHeaderError{}
		}})
	if err == nil {
		t.Fatal("it connected")
	}
	if got := s.tlsRemedy(err); !strings.Contains(got, "port 2181 speaks no TLS") {
		t.Errorf("got %q for %v", got, err)
	}
}
