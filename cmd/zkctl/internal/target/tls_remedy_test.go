package target

import (
	"context"
	"crypto/tls"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
)

// The address of the first server is a prefix of the one that fails.
func TestTLSRemedyNamesTheFailedServer(t *testing.T) {
	s := Selection{Targets: []Target{{Address: "127.0.0.1:218"}, {Address: "127.0.0.1:2181"}}}
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	_, err := client.Open(ctx, client.Config{Servers: []string{s.Targets[1].Address},
		Dial: func(context.Context, string, string) (net.Conn, error) { return nil, tls.RecordHeaderError{} }})
	if err == nil {
		t.Fatal("it connected")
	}
	if got := s.tlsRemedy(err); !strings.Contains(got, "port 2181 speaks no TLS") {
		t.Errorf("got %q for %v", got, err)
	}
}
