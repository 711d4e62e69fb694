package transport

import (
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// certify issues a certificate for the user who runs the tests.
func certify(t *testing.T, authority ssh.Signer, key ssh.PublicKey, change func(*ssh.Certificate)) *ssh.Certificate {
	t.Helper()
	cert := &ssh.Certificate{Key: key, CertType: ssh.UserCert, KeyId: "ops", ValidPrincipals: []string{me(t)},
		ValidAfter: uint64(time.Now().Add(-time.Hour).Unix()), ValidBefore: uint64(time.Now().Add(time.Hour).Unix())}
	if change != nil {
		change(cert)
	}
	must(t, cert.SignCert(rand.Reader, authority))
	return cert
}

func writeCert(t *testing.T, file string, cert *ssh.Certificate) {
	t.Helper()
	must(t, os.WriteFile(file, ssh.MarshalAuthorizedKey(cert), 0o600))
}

// The host does not know the user's key. It only trusts the authority that signed the certificate.
func TestUserCertificate(t *testing.T) {
	testutil.NoRace(t)
	c := newClient(t)
	authority := mustSigner(t)
	ca := filepath.Join(t.TempDir(), "ca.pub")
	must(t, os.WriteFile(ca, ssh.MarshalAuthorizedKey(authority.PublicKey()), 0o600))
	s := startSSHD(t, nil, "TrustedUserCAKeys "+ca)
	c.know(t, s.known(ssh.KeyAlgoED25519))
	home, options := filepath.Join(c.home, ".ssh"), c.opts
	config := filepath.Join(home, "config")
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	plain, held := newEd25519(t), newECDSA(t)
	socket := startAgent(t, held)
	signer := writeKey(t, filepath.Join(home, "plain"), plain, "")

	for _, tt := range []struct {
		name    string
		prepare func(t *testing.T) // called with an empty ~/.ssh
		asked   int
	}{
		{"beside a default key", func(t *testing.T) {
			k := writeKey(t, filepath.Join(home, "id_ed25519"), plain, "")
			writeCert(t, filepath.Join(home, "id_ed25519-cert.pub"), certify(t, authority, k.PublicKey(), nil))
		}, 0},
		{"beside an RSA key", func(t *testing.T) {
			k := writeKey(t, filepath.Join(home, "id_rsa"), rsaKey, "")
			writeCert(t, filepath.Join(home, "id_rsa-cert.pub"), certify(t, authority, k.PublicKey(), nil))
		}, 0},
		{"beside a key under a passphrase", func(t *testing.T) {
			k := writeKey(t, filepath.Join(home, "id_ed25519"), plain, "secret")
			writeCert(t, filepath.Join(home, "id_ed25519-cert.pub"), certify(t, authority, k.PublicKey(), nil))
		}, 1},
		{"beside an old key under a passphrase", func(t *testing.T) {
			writeCert(t, filepath.Join(home, "id_ecdsa-cert.pub"), certify(t, authority, oldPEM(t, filepath.Join(home, "id_ecdsa"), "secret"), nil))
		}, 1},
		{"beside the public half of a key of the agent", func(t *testing.T) {
			k, err := ssh.NewSignerFromKey(held)
			must(t, err)
			c.opts.AgentSocket = socket
			must(t, os.WriteFile(filepath.Join(home, "id_ecdsa.pub"), ssh.MarshalAuthorizedKey(k.PublicKey()), 0o600))
			writeCert(t, filepath.Join(home, "id_ecdsa-cert.pub"), certify(t, authority, k.PublicKey(), nil))
		}, 0},
		{"CertificateFile for a key file", func(t *testing.T) {
			writeKey(t, filepath.Join(home, "k"), plain, "")
			writeCert(t, filepath.Join(home, "vault-ops"), certify(t, authority, signer.PublicKey(), nil))
			must(t, os.WriteFile(config, []byte("IdentityFile ~/.ssh/k\nCertificateFile ~/.ssh/missing\nCertificateFile ~/.ssh/vault-%n\nHost ops\nHostName 127.0.0.1\n"), 0o600))
		}, 0},
		{"CertificateFile for a key of the agent", func(t *testing.T) {
			k, err := ssh.NewSignerFromKey(held)
			must(t, err)
			c.opts.AgentSocket = socket
			writeCert(t, filepath.Join(home, "vault-ops"), certify(t, authority, k.PublicKey(), nil))
			must(t, os.WriteFile(config, []byte("CertificateFile ~/.ssh/vault-ops\nIdentitiesOnly yes\nHost ops\nHostName 127.0.0.1\n"), 0o600))
		}, 0},
		{"IdentityFile names it", func(t *testing.T) {
			writeKey(t, filepath.Join(home, "k"), plain, "")
			writeCert(t, filepath.Join(home, "c.pub"), certify(t, authority, signer.PublicKey(), nil))
			must(t, os.WriteFile(config, []byte("IdentityFile ~/.ssh/k\nIdentityFile ~/.ssh/c.pub\n"), 0o600))
		}, 0},
		{"in the agent", func(t *testing.T) {
			c.opts.AgentSocket = startAgent(t, newEd25519(t))
			conn, err := net.Dial("unix", c.opts.AgentSocket)
			must(t, err)
			defer conn.Close()
			must(t, agent.NewClient(conn).Add(agent.AddedKey{PrivateKey: &plain, Certificate: certify(t, authority, signer.PublicKey(), nil)}))
		}, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			must(t, os.RemoveAll(home))
			must(t, os.Mkdir(home, 0o700))
			c.know(t, s.known(ssh.KeyAlgoED25519))
			ask := &fakePrompter{answers: map[QuestionKind][]string{Passphrase: {"secret"}}}
			c.opts = options
			c.opts.Prompter, c.opts.ConfigFiles = ask, []string{config}
			tt.prepare(t)
			target := Target{Address: "127.0.0.1", Port: s.portNumber()}
			if strings.HasPrefix(tt.name, "CertificateFile") {
				target.Address = "ops"
			}
			c.mustDial(t, target)
			if ask.count() != tt.asked {
				t.Errorf("asked %d times, want %d", ask.count(), tt.asked)
			}
		})
	}

	for want, change := range map[string]func(*ssh.Certificate){
		"the certificate expired at ":           func(c *ssh.Certificate) { c.ValidBefore = uint64(time.Now().Add(-time.Minute).Unix()) },
		"the certificate is not valid before ":  func(c *ssh.Certificate) { c.ValidAfter = uint64(time.Now().Add(time.Minute).Unix()) },
		"the certificate is for alice, bob":     func(c *ssh.Certificate) { c.ValidPrincipals = []string{"alice", "bob"} },
		"id_ed25519-cert.pub: it is not a user": func(c *ssh.Certificate) { c.CertType = ssh.HostCert },
	} {
		must(t, os.RemoveAll(config))
		c.opts = options
		k := writeKey(t, filepath.Join(home, "id_ed25519"), plain, "")
		writeCert(t, filepath.Join(home, "id_ed25519-cert.pub"), certify(t, authority, k.PublicKey(), change))
		c.know(t, s.known(ssh.KeyAlgoED25519))
		if _, err := c.dial(t, Target{Address: "127.0.0.1", Port: s.portNumber()}); !errors.Is(err, ErrAuth) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

// Host certificates are accepted like in OpenSSH: the names may be patterns, and a known key is sufficient as well.
func TestHostCertificateOrKey(t *testing.T) {
	c := newClient(t)
	authority, key := mustSigner(t), newEd25519(t)
	dir := t.TempDir()
	signer := writeKey(t, filepath.Join(dir, "certified"), key, "")
	host := func(c *ssh.Certificate) { c.CertType, c.ValidPrincipals = ssh.HostCert, []string{"other", "127.0.0.?"} }
	writeCert(t, filepath.Join(dir, "certified-cert.pub"), certify(t, authority, signer.PublicKey(), host))
	s := startSSHD(t, []ssh.PublicKey{c.key.PublicKey()}, "HostKey "+filepath.Join(dir, "certified"), "HostCertificate "+filepath.Join(dir, "certified-cert.pub"))
	target := Target{Address: s.host, Port: s.portNumber()}
	trusted, other := string(ssh.MarshalAuthorizedKey(authority.PublicKey())), string(ssh.MarshalAuthorizedKey(mustSigner(t).PublicKey()))
	known := "[127.0.0.1]:" + s.port + " " + string(ssh.MarshalAuthorizedKey(signer.PublicKey()))
	for _, tt := range []struct {
		name, known string
		want        error
	}{
		{"by a pattern", "@cert-authority * " + trusted, nil},
		{"with another authority", "@cert-authority * " + other, ErrHostKeyUnknown},
		{"with another authority, and the key", "@cert-authority * " + other + known, nil},
		{"with a revoked authority", "@cert-authority * " + trusted + "@revoked * " + trusted, ErrHostKeyRevoked},
		{"with a revoked authority, and the key", known + "@revoked * " + trusted + "@cert-authority * " + trusted, ErrHostKeyRevoked},
	} {
		c.know(t, tt.known)
		if _, err := c.dial(t, target); !errors.Is(err, tt.want) {
			t.Errorf("%s: %v, want %v", tt.name, err, tt.want)
		} else if err != nil && problem.Remedy(err) == "" {
			t.Errorf("%s: no remedy for %v", tt.name, err)
		}
	}
}
