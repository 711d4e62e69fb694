package authority

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
)

func create(t *testing.T) *Authority {
	t.Helper()
	a, err := Create(filepath.Join(t.TempDir(), "hosts-tls"), "orders")
	must(t, err)
	return a
}

// An authority is created once, also if several runs start at the same time.
func TestCreateOnce(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "hosts-tls")
	found := make([]*Authority, 8)
	var wg sync.WaitGroup
	for i := range found {
		wg.Go(func() { found[i], _ = Create(dir, "orders") })
	}
	wg.Wait()
	for _, a := range found {
		if a == nil || !a.Cert.Equal(found[0].Cert) {
			t.Fatalf("several authorities: %v", found)
		}
	}
	testutil.WantEntries(t, filepath.Dir(dir), 1)
	for name, want := range map[string]os.FileMode{KeyFile: 0o600, OperatorFile: 0o600, CertFile: 0o644} {
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.Mode() != want {
			t.Errorf("%s: %v, %v", name, info, err)
		}
	}
	operator, err := found[0].Operator()
	if err != nil || operator.VerifyHostname("localhost") == nil || len(operator.DNSNames)+len(operator.IPAddresses) > 0 {
		t.Errorf("the operator's certificate is valid for a host: %+v, %v", operator, err)
	}
}

func TestServerCertificate(t *testing.T) {
	a, dir := create(t), t.TempDir()
	addresses, err := hostAddresses()
	must(t, err)
	names, others := []string{"zk1.example", "10.0.0.1", "fd00::1"}, []string{}
	if len(addresses) > 0 {
		others = append(others, "zk2.example", addresses[0].String())
	}
	_, err = NewRequest(dir) // this run is interrupted
	must(t, err)
	request, err := NewRequest(dir)
	must(t, err)
	text, err := a.Sign(request, "zk1", names, others)
	must(t, err)
	for range 2 {
		must(t, Accept(dir, text))
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, StoreFile), filepath.Join(dir, StoreFile))
	must(t, err)
	cert := pair.Leaf
	if !a.ValidFor(cert, names) || a.ValidFor(cert, []string{"zk2.example"}) || create(t).ValidFor(cert, names) {
		t.Errorf("it is valid for %s %s", cert.DNSNames, cert.IPAddresses)
	}
	if len(addresses) > 0 && slices.ContainsFunc(cert.IPAddresses, addresses[0].Equal) {
		t.Errorf("it is valid for %s, which belongs to another server", addresses[0])
	}
	roots := x509.NewCertPool()
	roots.AddCert(a.Cert)
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		if _, err := cert.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{usage}}); err != nil {
			t.Error(err)
		}
	}
	testutil.WantEntries(t, dir, 2)
	if public, err := os.ReadFile(filepath.Join(dir, ServerCertFile)); err != nil || strings.Contains(string(public), " KEY-----") {
		t.Errorf("%s: %s, %v", ServerCertFile, public, err)
	}
	if now := cert.NotBefore; Due(cert, now.Add(240*24*time.Hour)) || !Due(cert, now.Add(245*24*time.Hour)) {
		t.Errorf("it is due at the wrong time: %s to %s", cert.NotBefore, cert.NotAfter)
	}
}

func TestRefuses(t *testing.T) {
	a, dir := create(t), t.TempDir()
	request, err := NewRequest(dir)
	must(t, err)
	text, err := a.Sign(request, "zk1", []string{"a"}, nil)
	must(t, err)
	_, err = NewRequest(dir)
	must(t, err)
	if err := Accept(dir, text); err == nil || !strings.Contains(err.Error(), "does not belong to the key") {
		t.Errorf("the certificate of another key: %v", err)
	}
	if err := Accept(dir, []byte("x")); err == nil || !strings.Contains(err.Error(), "it has no certificate") {
		t.Errorf("no certificate: %v", err)
	}
	block, _ := pem.Decode(request)
	block.Bytes[len(block.Bytes)-1] ^= 1
	for _, bad := range [][]byte{nil, []byte("bash: zkctl: not found"), pem.EncodeToMemory(block)} {
		if _, err := a.Sign(bad, "zk1", []string{"a"}, nil); err == nil || !strings.Contains(err.Error(), "certificate request") {
			t.Errorf("%.20q: %v", bad, err)
		}
	}
	must(t, os.Rename(filepath.Join(create(t).Dir, KeyFile), filepath.Join(a.Dir, KeyFile)))
	if _, err := a.Sign(request, "zk1", []string{"a"}, nil); err == nil || !strings.Contains(err.Error(), "is not the key of ca.pem") {
		t.Errorf("another key: %v", err)
	}
}
