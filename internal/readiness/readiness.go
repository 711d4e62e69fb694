// Package readiness describes whether a server would start with the files on its host, and whether other servers would
// accept its certificate. `zkctl server check` prints a [Report], and the installer compares those of all servers.
package readiness

import (
	"crypto/x509"
	"errors"
	"fmt"
	"time"
)

// A Report is the result of reading the files that a server reads when it starts. It has no secrets.
type Report struct {
	Fault string    `json:"fault,omitempty"` // why the server would not start, or could not join the others
	TLS   bool      `json:"tls,omitempty"`   // the fault is in a key or a certificate
	Now   time.Time `json:"now"`             // by the clock of the host

	Servers *Store `json:"servers,omitempty"` // for connections to other servers; absent if it does not connect with TLS
	Clients *Store `json:"clients,omitempty"` // absent if clients cannot use TLS
}

// A Store has the certificates of a key store and its trust store, in DER.
type Store struct {
	File    string   `json:"file"`
	Chain   [][]byte `json:"chain"`             // the server's own certificate comes first
	Trusted [][]byte `json:"trusted,omitempty"` // absent if the server trusts the authorities of its system
}

// Leaf returns the server's own certificate, or nil if there is none.
func (s Store) Leaf() *x509.Certificate {
	if chain := parse(s.Chain); len(chain) > 0 {
		return chain[0]
	}
	return nil
}

// Outdated is [Outdated] for the store.
func (s Store) Outdated(now time.Time) string {
	return Outdated(s.File, s.Chain, pool(s.Trusted), now)
}

// AuthorityOutdated reports whether the store is outdated although the server's own certificate is not.
func (s Store) AuthorityOutdated(now time.Time) bool {
	return s.Outdated(now) != "" && Outdated(s.File, s.Chain, nil, now) == ""
}

// Accepts returns an error if a server with this store would refuse the certificate of another one.
func (s Store) Accepts(other Store, now time.Time) error {
	if len(s.Trusted) == 0 {
		return nil // only its host knows the authorities of its system
	}
	return verify(other.Chain, pool(s.Trusted), now)
}

// Outdated returns a sentence if the certificate in a file, or that of its authority, has expired or is not valid yet.
// Otherwise it returns "".
func Outdated(file string, chain [][]byte, roots *x509.CertPool, now time.Time) string {
	leaf := Store{Chain: chain}.Leaf()
	var invalid x509.CertificateInvalidError
	switch {
	case leaf == nil:
		return file + " has no certificate"
	case now.After(leaf.NotAfter):
		return fmt.Sprintf("the certificate in %s expired on %s", file, leaf.NotAfter.UTC().Format(time.DateOnly))
	case now.Before(leaf.NotBefore):
		return fmt.Sprintf("the certificate in %s is not valid before %s UTC", file, leaf.NotBefore.UTC().Format(time.DateTime))
	case roots != nil && errors.As(verify(chain, roots, now), &invalid) && invalid.Reason == x509.Expired:
		return fmt.Sprintf("the authority of the certificate in %s has expired or is not valid yet", file)
	}
	return ""
}

func verify(chain [][]byte, roots *x509.CertPool, now time.Time) error {
	leaf := Store{Chain: chain}.Leaf()
	if leaf == nil {
		return errors.New("there is no certificate")
	}
	_, err := leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: pool(chain[1:]), CurrentTime: now})
	return err
}

// pool returns nil if there are no certificates.
func pool(certs [][]byte) *x509.CertPool {
	if len(certs) == 0 {
		return nil
	}
	out := x509.NewCertPool()
	for _, cert := range parse(certs) {
		out.AddCert(cert)
	}
	return out
}

// parse leaves out what is not a certificate.
func parse(certs [][]byte) []*x509.Certificate {
	var out []*x509.Certificate
	for _, der := range certs {
		if cert, err := x509.ParseCertificate(der); err == nil {
			out = append(out, cert)
		}
	}
	return out
}
