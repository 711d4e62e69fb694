package install

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/probe"
)

const (
	configNode    = "/zookeeper/config"
	clientTimeout = 30 * time.Second // for all requests of a client; also its session timeout
)

// Credentials authenticate a client in addition to its TLS certificate. They consist of a scheme, such as digest, and
// its data, such as user:password. The zero value means none.
type Credentials struct {
	Scheme string
	Secret []byte
	// SASL is a login that replaces the one of the inventory.
	SASL *client.SASL
}

// logIn opens a session on a connection, and authenticates it. sasl may be nil.
func logIn(ctx context.Context, conn net.Conn, server string, creds Credentials, sasl *client.SASL) (*client.Client, error) {
	c, err := openSession(ctx, conn, server, clientTimeout, sasl)
	if err != nil {
		return nil, err
	}
	if err := request(ctx, clientTimeout, creds.addTo(c)); err != nil {
		_ = c.Close() // if that fails, the session expires
		return nil, err
	}
	return c, nil
}

func dialClient(ctx context.Context, address string, conf *tls.Config) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, probe.Timeout)
	defer cancel()
	return fourletter.Client{TLS: conf}.Dial(ctx, address)
}

// openSession opens a session on a connection. The client ends with that connection or with ctx. It does not connect again,
// because its callers examine one server, or choose the next one themselves. Kerberos finds the principal of the server by its
// address. sasl may be nil.
func openSession(ctx context.Context, conn net.Conn, server string, limit time.Duration, sasl *client.SASL) (*client.Client, error) {
	alive, lose := context.WithCancelCause(ctx)
	opening, cancel := context.WithTimeoutCause(alive, limit, os.ErrDeadlineExceeded)
	defer cancel()
	used := false
	c, err := client.Open(opening, client.Config{
		Servers: []string{server}, Timeout: clientTimeout, SASL: sasl,
		Dial: func(context.Context, string, string) (net.Conn, error) {
			if used {
				lose(client.ErrConnectionLost)
				return nil, client.ErrConnectionLost
			}
			used = true
			return conn, nil
		},
	})
	if err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("the server did not open a session: %w", cmp.Or(context.Cause(opening), err))
	}
	context.AfterFunc(alive, c.Leave)
	return c, nil
}

// addTo returns the request that authenticates a client.
func (creds Credentials) addTo(c *client.Client) func(context.Context) error {
	return func(ctx context.Context) error {
		if creds.Scheme == "" {
			return nil
		}
		return c.AddAuth(ctx, creds.Scheme, creds.Secret)
	}
}

// request calls send with a time limit. Its error lacks the operation and the path, because the callers name these.
func request(ctx context.Context, limit time.Duration, send func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, os.ErrDeadlineExceeded)
	defer cancel()
	err := send(ctx)
	if errors.Is(err, client.ErrClosed) { // see openSession
		return client.ErrConnectionLost
	}
	if e, ok := errors.AsType[*client.Error](err); ok {
		return e.Err
	}
	return err
}

// readMembers reads the member list. The sync before it makes sure that the list includes all changes acknowledged so far.
func readMembers(ctx context.Context, c *client.Client) (text string, err error) {
	err = request(ctx, clientTimeout, func(ctx context.Context) error {
		if err := c.Sync(ctx, configNode); err != nil {
			return err
		}
		text, _, err = c.Members(ctx)
		return err
	})
	return text, err
}
