// Package pki makes authorities and certificates for tests.
package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
)

// Authority signs certificates.
type Authority struct {
	Cert *x509.Certificate
	key  crypto.Signer
}

// NewAuthority makes an authority of that name.
func NewAuthority(t testing.TB, name string) *Authority {
	t.Helper()
	a := &Authority{}
	template := base(t, name)
	template.IsCA, template.BasicConstraintsValid, template.KeyUsage = true, true, x509.KeyUsageCertSign|x509.KeyUsageCRLSign
	a.key = newKey(t, false)
	a.Cert = sign(t, template, template, a.key, a.key)
	return a
}

// Request says what certificate is wanted.
type Request struct {
	Name    string   // common name
	Hosts   []string // names and addresses; none leaves only the common name
	Expired bool
	RSA     bool // an RSA key; else one of an elliptic curve
}

// Identity is a certificate with its key.
type Identity struct {
	Cert *x509.Certificate
	Key  crypto.Signer
	by   *Authority
}

// Issue makes a certificate for servers and clients.
func (a *Authority) Issue(t testing.TB, r Request) *Identity {
	t.Helper()
	template := base(t, r.Name)
	template.KeyUsage = x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	for _, h := range r.Hosts {
		if ip := net.ParseIP(h); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, h)
		}
	}
	if r.Expired {
		template.NotAfter = time.Now().Add(-time.Hour)
	}
	key := newKey(t, r.RSA)
	return &Identity{Cert: sign(t, template, a.Cert, key, a.key), Key: key, by: a}
}

func base(t testing.TB, name string) *x509.Certificate {
	t.Helper()
	serial, err := rand.Int(rand.Reader, big.NewInt(1<<62))
	testutil.Must(t, err)
	return &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: name, Organization: []string{"zkctl tests"}},
		NotBefore: time.Now().Add(-48 * time.Hour), NotAfter: time.Now().Add(90 * 24 * time.Hour),
	}
}

func newKey(t testing.TB, useRSA bool) crypto.Signer {
	t.Helper()
	var key crypto.Signer
	var err error
	if useRSA {
		key, err = rsa.GenerateKey(rand.Reader, 2048)
	} else {
		key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	testutil.Must(t, err)
	return key
}

func sign(t testing.TB, template, parent *x509.Certificate, key, by crypto.Signer) *x509.Certificate {
	t.Helper()
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), by)
	testutil.Must(t, err)
	cert, err := x509.ParseCertificate(der)
	testutil.Must(t, err)
	return cert
}

// CertPEM is the certificate of the authority.
func (a *Authority) CertPEM() []byte { return certPEM(a.Cert) }

// Pool trusts the authority alone.
func (a *Authority) Pool() *x509.CertPool {
	p := x509.NewCertPool()
	p.AddCert(a.Cert)
	return p
}

// CertPEM is the certificate and that of its authority.
func (i *Identity) CertPEM() []byte { return append(certPEM(i.Cert), certPEM(i.by.Cert)...) }

// KeyPEM is the private key, as PKCS#8.
func (i *Identity) KeyPEM(t testing.TB) []byte {
	t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(i.Key)
	testutil.Must(t, err)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
}

// StorePEM is key and certificates in one file.
func (i *Identity) StorePEM(t testing.TB) []byte { return append(i.KeyPEM(t), i.CertPEM()...) }

// TLS is the identity for package tls.
func (i *Identity) TLS() tls.Certificate {
	return tls.Certificate{Certificate: [][]byte{i.Cert.Raw, i.by.Cert.Raw}, PrivateKey: i.Key, Leaf: i.Cert}
}

func certPEM(c *x509.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
}

// Write writes a file into a folder and returns its path. It replaces a file
// that is there at once, as tools that renew certificates do.
func Write(t testing.TB, dir, name string, content []byte) string {
	t.Helper()
	path := filepath.Join(dir, name)
	aside := path + ".new"
	testutil.Must(t, os.WriteFile(aside, content, 0o600))
	testutil.Must(t, os.Rename(aside, path))
	return path
}
