// Package authority issues the certificates of an ensemble. The key of the certificate authority stays in one directory
// on the operator's machine. Each server creates its own key on its host ([NewRequest]), gets a certificate for it
// ([Authority.Sign]) and uses both ([Accept]). No private key is ever sent.
package authority

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"os"
	"path/filepath"
	"time"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// Files in the directory of an authority. The directory of a server on its host has a CertFile too.
const (
	CertFile     = "ca.pem"       // the certificate of the authority, during a replacement also the other one; not secret
	KeyFile      = "ca.key"       // its private key
	OperatorFile = "operator.pem" // key and certificate with which zkctl connects to the servers
)

const (
	authorityLife = 10 * 365 * 24 * time.Hour
	certLife      = 365 * 24 * time.Hour
	skew          = time.Hour // by which the clock of another host may be late
)

// Authority signs certificates. Its methods can be used from several goroutines.
type Authority struct {
	Dir  string
	Cert *x509.Certificate // the one that signs

	// Next is trusted too, and will sign after [Switch]. It is nil unless the last step was [Add].
	Next *x509.Certificate

	// They are in PEM, so that an Authority can be compared.
	others string // all that are trusted beside Cert during a replacement
	known  string // see knownFile
}

// Trusting returns an authority without its files. The first of the certificates is its own.
func Trusting(dir string, certs []*x509.Certificate) *Authority {
	return &Authority{Dir: dir, Cert: certs[0], others: string(EncodeCerts(certs[1:]))}
}

// Open reads the certificate of the authority in a directory. The error is [fs.ErrNotExist] if there is none. The key is
// read only when it is needed, so it can be kept elsewhere in the meantime.
func Open(dir string) (*Authority, error) {
	text, err := limit.ReadFile(filepath.Join(dir, CertFile), limit.Keys)
	if err != nil {
		return nil, err
	}
	cert, err := ParseCert(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, CertFile), err)
	}
	a := &Authority{Dir: dir, Cert: cert}
	if err := a.readOthers(ParseCerts(text)); err != nil {
		return nil, err
	}
	return a, nil
}

// Create creates an authority in a directory that does not exist yet, with a certificate for the operator. The directory
// appears only when it is complete. If it exists already, Create returns the authority in it.
func Create(dir, ensemble string) (*Authority, error) {
	if a, err := Open(dir); !errors.Is(err, fs.ErrNotExist) {
		return a, err
	}
	next, err := os.MkdirTemp(filepath.Dir(dir), "."+filepath.Base(dir)+".") // mode 0700
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(next)
	if err := fill(next, ensemble); err != nil {
		return nil, err
	}
	if err := os.Rename(next, dir); err != nil { // this fails if another run was faster
		a, openErr := Open(dir)
		if openErr != nil {
			return nil, err
		}
		return a, nil
	}
	if err := (disk.OS{}).SyncDir(filepath.Dir(dir)); err != nil { // the hosts will trust this key
		return nil, err
	}
	return Open(dir)
}

// fill writes the files of a new authority.
func fill(dir, ensemble string) error {
	if err := hideFromGit(dir); err != nil {
		return err
	}
	key, secret, err := newKey()
	if err != nil {
		return err
	}
	template, err := newTemplate(namePrefix+ensemble, authorityLife)
	if err != nil {
		return err
	}
	template.IsCA, template.BasicConstraintsValid, template.KeyUsage = true, true, x509.KeyUsageCertSign|x509.KeyUsageCRLSign
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return err
	}
	if err := errors.Join(disk.WriteAtomic(disk.OS{}, filepath.Join(dir, KeyFile), secret, 0o600), disk.WriteAtomic(disk.OS{}, filepath.Join(dir, CertFile), certPEM(der), 0o644)); err != nil {
		return err
	}
	a, err := Open(dir)
	if err != nil {
		return err
	}
	return a.RenewOperator()
}

// newTemplate returns what all certificates have in common.
func newTemplate(name string, life time.Duration) (*x509.Certificate, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 120))
	if err != nil {
		return nil, err
	}
	now := time.Now()
	return &x509.Certificate{SerialNumber: serial, Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(-skew), NotAfter: now.Add(life)}, nil
}

// issue signs a certificate. It cannot be valid for longer than that of the authority.
func (a *Authority) issue(template *x509.Certificate, public any) ([]byte, error) {
	file := a.KeyPath()
	text, err := limit.ReadFile(file, limit.Keys)
	if err != nil {
		return nil, err
	}
	key, err := parseKey(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if !key.PublicKey.Equal(a.Cert.PublicKey) {
		return nil, fmt.Errorf("%s is not the key of %s", file, CertFile)
	}
	if left := time.Until(a.Cert.NotAfter); left <= 0 {
		return nil, fmt.Errorf("the certificate authority in %s expired on %s", a.Dir, a.Cert.NotAfter.Format(time.DateOnly))
	}
	if template.NotAfter.After(a.Cert.NotAfter) {
		template.NotAfter = a.Cert.NotAfter
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.Cert, public, key)
	return certPEM(der), err
}

// RenewOperator replaces the key and the certificate of the operator. The certificate has no name of a host, so it is not
// valid for a server.
func (a *Authority) RenewOperator() error {
	if err := hideFromGit(a.Dir); err != nil {
		return err
	}
	key, secret, err := newKey()
	if err != nil {
		return err
	}
	template, err := newTemplate("zkctl operator", certLife)
	if err != nil {
		return err
	}
	template.KeyUsage, template.ExtKeyUsage = x509.KeyUsageDigitalSignature, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	cert, err := a.issue(template, key.Public())
	if err != nil {
		return err
	}
	return disk.WriteAtomic(disk.OS{}, filepath.Join(a.Dir, OperatorFile), append(secret, cert...), 0o600)
}

// Operator returns the certificate of the operator.
func (a *Authority) Operator() (*x509.Certificate, error) {
	text, err := limit.ReadFile(filepath.Join(a.Dir, OperatorFile), limit.Keys)
	if err != nil {
		return nil, err
	}
	return ParseCert(text)
}

// CertPEM returns the certificate of the authority, and those of the others that are trusted while it is replaced.
func (a *Authority) CertPEM() []byte { return EncodeCerts(a.Trusted()) }

// Trusted returns the certificate of the authority, and then the others.
func (a *Authority) Trusted() []*x509.Certificate {
	return append([]*x509.Certificate{a.Cert}, ParseCerts([]byte(a.others))...)
}

// EncodeCerts returns certificates in PEM.
func EncodeCerts(certs []*x509.Certificate) []byte {
	return lists.Flat(certs, func(cert *x509.Certificate) []byte { return certPEM(cert.Raw) })
}

// ParseCerts returns the certificates of a PEM file. It leaves out what is damaged.
func ParseCerts(text []byte) []*x509.Certificate {
	var out []*x509.Certificate
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" {
			out = append(out, cert)
		}
	}
	return out
}

func certPEM(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// newKey creates a private key, and returns it also in PEM.
func newKey() (key *ecdsa.PrivateKey, secret []byte, err error) {
	if key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
		return nil, nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

func parseKey(text []byte) (*ecdsa.PrivateKey, error) {
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, errors.New("it has no private key")
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, err
	}
	if key, ok := key.(*ecdsa.PrivateKey); ok {
		return key, nil
	}
	return nil, fmt.Errorf("its key is a %T, not one that zkctl created", key)
}

// ParseCert returns the first certificate of a PEM file.
func ParseCert(text []byte) (*x509.Certificate, error) {
	for {
		block, rest := pem.Decode(text)
		if block == nil {
			return nil, errors.New("it has no certificate")
		}
		if block.Type == "CERTIFICATE" {
			return x509.ParseCertificate(block.Bytes)
		}
		text = rest
	}
}
