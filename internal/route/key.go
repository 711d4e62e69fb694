package route

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"github.com/zkctl/zkctl/pkg/install/problem"
)

// keyTimeout limits the reading of a key. A login does not count.
const keyTimeout = 20 * time.Second

// Secure returns conf with the certificate of [Way].ReadKey, unless it has one. conf is nil without TLS.
func (w *Way) Secure(conf *tls.Config) *tls.Config {
	if conf == nil || w.ReadKey == nil || conf.GetClientCertificate != nil {
		return conf
	}
	conf = conf.Clone()
	conf.GetClientCertificate = func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) { return w.Key(request.Context()) }
	return conf
}

// Key returns the key that this run shows to all servers: that of the first host that it could read. It is nil without
// [Way].ReadKey.
func (w *Way) Key(ctx context.Context) (*tls.Certificate, error) {
	if w.ReadKey == nil {
		return nil, nil
	}
	m := w.Memory
	m.keyMu.Lock()
	defer m.keyMu.Unlock()
	if m.key != nil && time.Now().Before(m.key.Leaf.NotAfter) {
		return m.key, nil
	}
	pair, err := w.readKey(ctx)
	if err != nil {
		return nil, &problem.Problem{Err: fmt.Errorf("the server requires a client certificate, and its own cannot be read on its host: %w", err),
			Do: "set tls.cert and tls.key in the inventory to a certificate of your own"}
	}
	m.key = &pair
	return m.key, nil
}

func (w *Way) readKey(ctx context.Context) (tls.Certificate, error) {
	host, err := w.Host(ctx)
	if err != nil {
		return tls.Certificate{}, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), keyTimeout) // the login may have used up the time of the request
	defer cancel()
	return w.ReadKey(ctx, host, w.Server)
}

// Dial connects to a port of the server. address is the one that its clients use. If a key must be read, that happens here,
// where a login does not count, and only for a server that listens.
func (w *Way) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := w.connect(ctx, address)
	if err != nil || w.ReadKey == nil {
		return conn, err
	}
	began := time.Now()
	if _, err := w.Key(ctx); err == nil && time.Since(began) > w.Timeout { // the handshake reports an error
		_ = conn.Close() // the server may have given it up
		return w.connect(ctx, address)
	}
	return conn, nil
}
