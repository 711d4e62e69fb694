package install

import (
	"context"
	"crypto/tls"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/install/internal/live"
)

// openClient connects to a server and opens a session: see live.openSession.
func openClient(ctx context.Context, address string, conf *tls.Config, creds Credentials) (*client.Client, error) {
	conn, err := live.DialClient(ctx, address, conf)
	if err != nil {
		return nil, err
	}
	return live.LogIn(ctx, conn, address, creds, creds.SASL)
}
