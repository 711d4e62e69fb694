package findings

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"testing"

	"github.com/zkctl/zkctl/test/pki"
	"github.com/zkctl/zkctl/test/testbed"
)

// reissue enables TLS, changes the certificate of a follower, and has the same authority sign it.
func reissue(change func(*x509.Certificate)) action {
	return func(t *testing.T, s *scene) {
		s.OK(t, "tls", "enable", "-i", inv, "--yes")
		s.leader, s.h = s.Roles(t, inv)
		const dir = "/etc/zkctl/managed-tls/"
		own, ca := keyPair(t, s.h, dir+"server.pem"), keyPair(t, s.Operator, "/root/hosts-tls/ca.pem /root/hosts-tls/ca.key")
		change(own.Leaf)
		der, err := x509.CreateCertificate(rand.Reader, own.Leaf, ca.Leaf, own.Leaf.PublicKey, ca.PrivateKey)
		must(t, err)
		text := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
		secret := string((&pki.Identity{Key: own.PrivateKey.(crypto.Signer)}).KeyPEM(t))
		execIn(t, s.h, `cd "$1" && printf %s "$2" >server.crt && printf %s "$3" >server.pem`, dir, text, secret+text)
	}
}

func disableTLS(t *testing.T, s *scene) { s.OK(t, "tls", "disable", "-i", inv, "--yes") }

// keyPair reads a certificate and its key from some files of a host.
func keyPair(t *testing.T, h *testbed.Host, files string) tls.Certificate {
	t.Helper()
	text := []byte(execIn(t, h, "cat "+files))
	pair, err := tls.X509KeyPair(text, text)
	must(t, err)
	return pair
}
