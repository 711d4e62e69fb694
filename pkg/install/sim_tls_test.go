package install

import (
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"time"

	"github.com/zkctl/zkctl/pkg/authority"
)

const simTLSDir = "/etc/zkctl/managed-tls/"

// newKey is zkctl server new-key. Package authority needs real files.
func (h *simHost) newKey() (string, error) {
	h.mu.Lock()
	h.keyDir = h.t.TempDir()
	h.mu.Unlock()
	request, err := authority.NewRequest(h.keyDir)
	return string(request), err
}

// newCertificate is zkctl server new-certificate.
func (h *simHost) newCertificate(in io.Reader) error {
	cert, err := io.ReadAll(in)
	if err != nil {
		return err
	}
	createFiles(h.t, h.keyDir, map[string]string{authority.CertFile: h.text(simTLSDir + authority.CertFile)})
	if err := authority.Accept(h.keyDir, cert); err != nil {
		return err
	}
	for name, mode := range map[string]os.FileMode{authority.StoreFile: 0o600, authority.ServerCertFile: 0o644} {
		text, err := os.ReadFile(filepath.Join(h.keyDir, name))
		if err != nil {
			return err
		}
		h.put(simTLSDir+name, string(text), mode)
	}
	return nil
}

// store is the output of gather.StoreScript.
func (h *simHost) store(file string) string {
	if h.text(file) == "" {
		return fmt.Sprintf("%d\nfault --tls-cert: %s is missing\n", time.Now().Unix(), path.Base(file))
	}
	return fmt.Sprintf("%d\n%s", time.Now().Unix(), h.text(simTLSDir+authority.ServerCertFile))
}

// readiness is the output of zkctl server check.
func (h *simHost) readiness() string {
	if h.text(simTLSDir+authority.CertFile) != "" && h.text(simTLSDir+authority.StoreFile) == "" {
		return `{"fault": "its key store is missing", "tls": true}`
	}
	return "{}"
}
