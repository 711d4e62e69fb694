package tlsconf

import (
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// Certificates reads both stores, and returns the server's own certificates and the trusted ones in DER. The server's own
// comes first. There are no trusted ones if the server trusts the authorities of its system.
func Certificates(prefix string, c config.TLS) (chain, trusted [][]byte, err error) {
	own, err := store{prefix + "keyStore.", c.KeyStore}.keyPair()
	if err != nil || c.TrustStore.Location == "" {
		return own.Certificate, nil, err
	}
	found, err := store{prefix + "trustStore.", c.TrustStore}.read()
	return own.Certificate, lists.Map(found.trust, rawOf), err
}
