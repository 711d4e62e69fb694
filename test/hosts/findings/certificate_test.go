package findings

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"strings"
	"testing"
	"time"
)

// shortenCertificate replaces the server's certificate with one that expires soon, for the same key and by the same
// authority.
func (s *scene) shortenCertificate(t *testing.T, left time.Duration) {
	t.Helper()
	s.reissueCertificate(t, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(left) })
}

// reissueCertificate changes the server's certificate, and has the same authority sign it.
func (s *scene) reissueCertificate(t *testing.T, change func(*x509.Certificate)) {
	t.Helper()
	const dir = "/etc/zkctl/managed-tls/"
	store := execIn(t, s.h, "cat "+dir+"server.pem")
	key, err := x509.ParsePKCS8PrivateKey(block(t, execIn(t, s.Operator, "cat /root/hosts-tls/ca.key"), "PRIVATE KEY"))
	must(t, err)
	ca, err := x509.ParseCertificate(block(t, execIn(t, s.Operator, "cat /root/hosts-tls/ca.pem"), "CERTIFICATE"))
	must(t, err)
	cert, err := x509.ParseCertificate(block(t, store, "CERTIFICATE"))
	must(t, err)
	change(cert)
	der, err := x509.CreateCertificate(rand.Reader, cert, ca, cert.PublicKey, key)
	must(t, err)
	text := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	secret := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: block(t, store, "PRIVATE KEY")}))
	execIn(t, s.h, `cd "$1" && printf %s "$2" >server.crt && printf %s "$3" >server.pem`, dir, text, secret+text)
}

// block returns the first block of a type in a PEM file.
func block(t *testing.T, text, kind string) []byte {
	t.Helper()
	for rest := []byte(text); len(bytes.TrimSpace(rest)) > 0; {
		var b *pem.Block
		if b, rest = pem.Decode(rest); b == nil {
			break
		}
		if b.Type == kind {
			return b.Bytes
		}
	}
	t.Fatalf("no %s in %s", kind, strings.Fields(text + " nothing")[0])
	return nil
}
