package tlsconf

import "github.com/zkctl/zkctl/pkg/server/config"

// Certificates reads both stores, and returns the server's own certificates and the trusted ones in DER. The server's own
// comes first. There are no trusted ones if the server trusts the authorities of its system.
func Certificates(prefix string, c config.TLS) (chain, trusted [][]byte, err error) {
	own, err := store{prefix + "keyStore.", c.KeyStore}.keyPair()
	if err != nil || c.TrustStore.Location == "" {
		return own.Certificate, nil, err
	}
	found, err := store{prefix + "trustStore.", c.TrustStore}.read()
	for _, cert := range found.trust {
		trusted = append(trusted, cert.Raw)
	}
	return own.Certificate, trusted, err
}
