package tlsconf

import (
	"context"
	"crypto/tls"
	"net"

	"github.com/zkctl/zkctl/pkg/server/certname"
)

// quorumPrefix is the prefix of the keys for connections between servers.
const quorumPrefix = "ssl.quorum."

// ConnectPeer is [Keys.Connect] for connections between servers. The certificate must be valid for
// host, for the address of the connection, or for one of its names in the DNS, because the member
// list and the certificate may use different ones (ZKTrustManager.performHostVerification).
func (k *Keys) ConnectPeer(ctx context.Context, raw net.Conn, host string) (*tls.Conn, error) {
	s := k.now.Load()
	cfg := certname.Rule{Roots: s.roots}.Apply(s.client)
	if net.ParseIP(host) == nil {
		cfg.ServerName = host
	}
	conn := tls.Client(raw, cfg)
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, k.explain(err, k.trustStore())
	}
	if !k.opts.TLS.HostnameVerification {
		return conn, nil
	}
	cert := conn.ConnectionState().PeerCertificates[0]
	if certname.Check(cert, host) == nil {
		return conn, nil
	}
	return conn, k.checkAddress(ctx, cert, raw.RemoteAddr(), "hostnameVerification")
}
