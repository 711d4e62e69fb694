package install

import (
	"context"
	"crypto/tls"

	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/gather/live"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
)

// openClient connects to a server and opens a session: see live.OpenSession.
func openClient(ctx context.Context, address string, conf *tls.Config, creds Credentials) (*client.Client, error) {
	conn, err := fourletter.Client{TLS: conf}.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return live.LogIn(ctx, conn, address, spec.Credentials(creds), creds.SASL)
}
