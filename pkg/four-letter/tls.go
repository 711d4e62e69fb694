package fourletter

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"

	"github.com/zkctl/zkctl/pkg/server/certname"
)

// TLSAdvice returns the remedy for a failed handshake, and "" for other errors.
func TLSAdvice(host, port string, err error) string {
	var header tls.RecordHeaderError
	var unknown x509.UnknownAuthorityError
	var invalid x509.CertificateInvalidError
	var alert tls.AlertError
	var remote *net.OpError // crypto/tls returns an alert of the server as one
	switch {
	case errors.As(err, &header):
		return fmt.Sprintf("port %s speaks no TLS: name the secure client port, or leave TLS out", port)
	case errors.As(err, &unknown):
		return "name the authority that signed the server's certificate with --tls-ca FILE"
	case errors.Is(err, certname.ErrOtherHost):
		return fmt.Sprintf("ask %s by a name in its certificate, or give that name with --tls-server-name NAME", host)
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return fmt.Sprintf("renew the certificate of the server on %s, and compare the clocks", host)
	case errors.As(err, &alert), errors.As(err, &remote) && remote.Op == "remote error":
		return fmt.Sprintf("the server on %s wants a certificate that its ssl.trustStore trusts: name one with --tls-cert FILE and --tls-key FILE", host)
	}
	return ""
}
