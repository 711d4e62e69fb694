package action

import (
	"context"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/gather/live"
)

// The time ends during a handshake. That is no proof of the new certificate.
func TestWaitForCertificateFails(t *testing.T) {
	a, err := authority.Create(filepath.Join(t.TempDir(), "tls"), "test")
	testutil.Must(t, err)
	ctx, end := context.WithCancel(t.Context())
	defer end()
	ctx = route.WithNetwork(ctx, func(context.Context, string) (net.Conn, error) {
		end()
		return nil, context.Canceled
	})
	signer := Signer{Live: &live.Prober{Hosts: &gather.Fleet{}, Poll: ReloadPatience}}
	if err := signer.waitCertificate(ctx, inventory.Server{}, a.CertPEM()); err == nil || !strings.Contains(err.Error(), "still uses the former one") {
		t.Error(err)
	}
}
