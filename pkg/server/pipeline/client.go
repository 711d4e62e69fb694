package pipeline

import (
	"crypto/x509"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// A Client describes the peer of a connection.
type Client struct {
	// Remote is the client's address and port, "ip:port".
	Remote string
	// IP is the address alone, the identity for the scheme ip.
	IP string
	// Certificates is the verified certificate chain of a TLS client, leaf first; nil
	// without a certificate.
	Certificates []*x509.Certificate
	// Secure means that the client uses TLS.
	Secure bool
	// IDs are identities that the caller has verified, in addition to those of the address and the certificate.
	IDs []proto.ID
}
