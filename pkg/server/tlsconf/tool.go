package tlsconf

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"

	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/pkg/server/certname"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/textfile"
)

// Files are the TLS files of a command. The zero Files trusts the system's authorities and has no
// certificate.
type Files struct {
	CA   string // trusted authorities, PEM; "" means the system's
	Cert string // own certificate, PEM; the file may also have the key
	Key  string // its private key, PEM; "" means that it is in Cert
	// KeyPasswordFile is a file with the password of the key, if it has one.
	KeyPasswordFile string
	ServerName      string // the expected name in servers' certificates; "" means the host of the connection
	Insecure        bool   // accept any certificate
}

// Config reads the files. If ServerName is empty, the caller must set it in the result to the host
// of the connection.
func (f Files) Config() (*tls.Config, error) {
	out := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: f.ServerName, InsecureSkipVerify: f.Insecure}
	if f.CA != "" {
		certs, err := f.Authorities()
		if err != nil {
			return nil, err
		}
		out.RootCAs = poolOf(certs)
	}
	switch {
	case f.Cert != "":
		cert, err := f.Certificate()
		if err != nil {
			return nil, err
		}
		// Sent to every server that requests a certificate, so that a server that does
		// not accept it reports an error.
		out.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil }
	case f.Key != "":
		return nil, errors.New("a TLS key needs its certificate: name that as well")
	}
	return out, nil
}

// Authorities reads the file CA.
func (f Files) Authorities() ([]*x509.Certificate, error) {
	text, err := readText(f.CA)
	if err != nil {
		return nil, fmt.Errorf("TLS authorities: %w", err)
	}
	c, err := parsePEM(text, "")
	if err == nil && len(c.trust) == 0 {
		err = errors.New("it holds no certificate")
	}
	if err != nil {
		return nil, fmt.Errorf("TLS authorities: %s: %w", f.CA, err)
	}
	return c.trust, nil
}

// readText reads a file that any editor may have written.
func readText(file string) ([]byte, error) {
	text, err := input.Keys.Read(file, limit.Keys)
	return textfile.Decode(text), err
}

// Certificate reads the certificate with its chain, and the key that belongs to it.
func (f Files) Certificate() (tls.Certificate, error) {
	text, err := readText(f.Cert)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("TLS certificate: %w", err)
	}
	if f.Key != "" && f.Key != f.Cert {
		key, err := readText(f.Key)
		if err != nil {
			return tls.Certificate{}, fmt.Errorf("TLS key: %w", err)
		}
		text = append(append(text, '\n'), key...)
	}
	password := ""
	if f.KeyPasswordFile != "" {
		secret, err := readText(f.KeyPasswordFile)
		if err != nil {
			return tls.Certificate{}, fmt.Errorf("password of the TLS key: %w", err)
		}
		password = strings.TrimRight(string(secret), "\r\n")
	}
	c, err := parsePEM(text, password)
	if err == nil {
		var pair tls.Certificate
		if pair, err = c.pair(); err == nil {
			return pair, nil
		}
	}
	if errors.Is(err, errPassword) {
		return tls.Certificate{}, fmt.Errorf("TLS key: %w: write it into a file and name that", err)
	}
	return tls.Certificate{}, fmt.Errorf("TLS certificate and key: %s: %w", strings.TrimSpace(f.Cert+" "+f.Key), err)
}

// Self returns a configuration for connecting to the server of a zoo.cfg on its own host, if its
// key store is readable. It uses the server's certificate for outgoing connections. It accepts a
// server with the certificate of the key store, or with one of a trusted authority, whatever its name.
func Self(prefix string, c config.TLS) (*tls.Config, error) {
	keys := store{prefix + "keyStore.", c.KeyStore}
	own, err := keys.keyPair()
	if err != nil {
		return nil, err
	}
	shown := own
	if out := outgoingKeys(prefix, c); out != keys {
		if shown, err = out.keyPair(); err != nil {
			return nil, err
		}
	}
	roots, err := store{prefix + "trustStore.", c.TrustStore}.trusted()
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS12, InsecureSkipVerify: true,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &shown, nil },
		VerifyConnection: func(state tls.ConnectionState) error {
			if chain := state.PeerCertificates; len(chain) > 0 && chain[0].Equal(own.Leaf) {
				return nil
			}
			return certname.Rule{Roots: roots}.Verify(state.PeerCertificates)
		},
	}, nil
}
