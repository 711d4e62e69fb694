package authority

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// Files in the directory of a server on its host, beside the certificate of the authority.
const (
	StoreFile      = "server.pem" // key and certificate
	ServerCertFile = "server.crt" // the certificate alone, so that it can be read without the key
	pendingFile    = "next.key"   // a key that has no certificate yet
)

// NewRequest creates a key in a server's directory and returns a request for its certificate, in PEM. The request has the
// addresses of the host. A key that has no certificate yet, from an interrupted run, is replaced.
func NewRequest(dir string) ([]byte, error) {
	key, secret, err := newKey()
	if err != nil {
		return nil, err
	}
	addresses, err := hostAddresses()
	if err != nil {
		return nil, err
	}
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{IPAddresses: addresses}, key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}), disk.WriteAtomic(disk.OS{}, filepath.Join(dir, pendingFile), secret, 0o600)
}

// hostAddresses returns the addresses from which this host may connect to others.
func hostAddresses() ([]net.IP, error) {
	found, err := net.InterfaceAddrs()
	var out []net.IP
	for _, a := range found {
		if n, ok := a.(*net.IPNet); ok && n.IP.IsGlobalUnicast() {
			out = append(out, n.IP)
		}
	}
	return out, err
}

// Sign returns a certificate for the key of a request, in PEM. It is valid for the names, which are host names or IP
// addresses, and for the addresses in the request that are not in others.
func (a *Authority) Sign(request []byte, server string, names, others []string) ([]byte, error) {
	block, _ := pem.Decode(request)
	if block == nil || block.Type != "CERTIFICATE REQUEST" {
		return nil, errors.New("the host did not return a certificate request")
	}
	r, err := x509.ParseCertificateRequest(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("certificate request: %w", err)
	}
	if err := r.CheckSignature(); err != nil {
		return nil, fmt.Errorf("certificate request: %w", err)
	}
	template, err := newTemplate(server, certLife)
	if err != nil {
		return nil, err
	}
	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	addIP := func(ip net.IP) {
		if !slices.ContainsFunc(template.IPAddresses, ip.Equal) {
			template.IPAddresses = append(template.IPAddresses, ip)
		}
	}
	for _, name := range names {
		ip := net.ParseIP(name)
		switch {
		case ip != nil:
			addIP(ip)
		default:
			template.DNSNames = lists.Add(template.DNSNames, name)
		}
	}
	for _, ip := range r.IPAddresses {
		if !slices.ContainsFunc(others, func(o string) bool { return ip.Equal(net.ParseIP(o)) }) {
			addIP(ip)
		}
	}
	return a.issue(template, r.PublicKey)
}

// Accept puts a certificate into use in a server's directory, together with the key for which it was requested. If there
// is no such key, it does nothing if the certificate is in use already.
func Accept(dir string, text []byte) error {
	cert, err := ParseCert(text)
	if err != nil {
		return err
	}
	pending := filepath.Join(dir, pendingFile)
	secret, err := limit.ReadFile(pending, limit.Keys)
	if errors.Is(err, fs.ErrNotExist) {
		if now, readErr := limit.ReadFile(filepath.Join(dir, ServerCertFile), limit.Keys); readErr == nil && bytes.Equal(now, text) {
			return nil
		}
	}
	if err != nil {
		return err
	}
	key, err := parseKey(secret)
	if err != nil {
		return fmt.Errorf("%s: %w", pending, err)
	}
	if !key.PublicKey.Equal(cert.PublicKey) {
		return fmt.Errorf("the certificate does not belong to the key in %s", pending)
	}
	if err := disk.WriteAtomic(disk.OS{}, filepath.Join(dir, StoreFile), append(secret, text...), 0o600); err != nil {
		return err
	}
	if err := disk.WriteAtomic(disk.OS{}, filepath.Join(dir, ServerCertFile), text, 0o644); err != nil {
		return err
	}
	return os.Remove(pending)
}

// Due reports whether a certificate has less than a third of its life left.
func Due(cert *x509.Certificate, now time.Time) bool {
	return cert.NotAfter.Sub(now) < cert.NotAfter.Sub(cert.NotBefore)/3
}

// ValidFor reports whether the authority signed a certificate for all these names.
func (a *Authority) ValidFor(cert *x509.Certificate, names []string) bool {
	return cert.CheckSignatureFrom(a.Cert) == nil &&
		!slices.ContainsFunc(names, func(name string) bool { return cert.VerifyHostname(name) != nil })
}
