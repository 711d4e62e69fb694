package tlsconf

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// errPassword means that a password is wrong.
var errPassword = errors.New("the password is wrong")

// A FileError is an error in a file of keys or certificates.
type FileError struct {
	Key  string // of zoo.cfg, such as ssl.keyStore.location
	File string
	Err  error
	Do   string // the remedy, without a full stop
}

func (e *FileError) Error() string {
	text := fmt.Sprintf("%s=%s: %v", e.Key, e.File, e.Err)
	if e.Do != "" {
		text += ": " + e.Do
	}
	return text
}

// Unwrap returns Err.
func (e *FileError) Unwrap() error { return e.Err }

// store is one of the two stores. prefix is the prefix of its keys, such as "ssl.keyStore.".
type store struct {
	prefix string
	config.Store
}

// format is the file format of a store.
type format string

const (
	formatPEM    format = "PEM"
	formatPKCS12 format = "PKCS12"
	formatJKS    format = "JKS"
	formatBCFKS  format = "BCFKS"
)

// format returns the format from the type key or, without that, from the file's extension
// (KeyStoreFileType.java; .pfx is an addition).
func (s store) format() (format, error) {
	if s.Type != "" {
		return format(strings.ToUpper(s.Type)), nil
	}
	switch strings.ToLower(filepath.Ext(s.Location)) {
	case ".pem":
		return formatPEM, nil
	case ".p12", ".pfx":
		return formatPKCS12, nil
	case ".jks":
		return formatJKS, nil
	case ".bcfks":
		return formatBCFKS, nil
	}
	return "", s.fault(errors.New("its kind cannot be told from its name"), "set "+s.prefix+"type to PEM, PKCS12 or JKS")
}

func (s store) fault(err error, do string) error {
	return &FileError{Key: s.prefix + "location", File: s.Location, Err: err, Do: do}
}

// files returns the files of the store.
func (s store) files() []string {
	return slices.DeleteFunc([]string{s.Location, s.PasswordPath}, func(f string) bool { return f == "" })
}

// password returns the content of passwordPath without line ends, or the password key.
func (s store) password() (string, error) {
	if s.PasswordPath == "" {
		return s.Password, nil
	}
	text, err := limit.ReadFile(s.PasswordPath, limit.Keys)
	if err != nil {
		return "", &FileError{Key: s.prefix + "passwordPath", File: s.PasswordPath, Err: plain(err), Do: "name a file that the server's user may read"}
	}
	return strings.TrimRight(string(text), "\r\n"), nil
}

// contents are the keys and certificates of a store.
type contents struct {
	key   crypto.Signer
	chain []*x509.Certificate // of the key; its own certificate comes first
	trust []*x509.Certificate // trusted authorities
}

func (s store) read() (contents, error) {
	f, err := s.format()
	if err != nil {
		return contents{}, err
	}
	password, err := s.password()
	if err != nil {
		return contents{}, err
	}
	data, err := limit.ReadFile(s.Location, limit.Keys)
	if errors.Is(err, limit.ErrExceeded) {
		return contents{}, s.fault(limit.Exceeded(limit.Keys), "name a file of keys or certificates")
	}
	if err != nil {
		return contents{}, s.fault(plain(err), "name a file that the server's user may read")
	}
	c, err := parse(f, data, password)
	switch {
	case errors.Is(err, errPassword):
		return contents{}, s.fault(err, fmt.Sprintf("set %spassword, or %[1]spasswordPath to a file that holds it", s.prefix))
	case err != nil:
		return contents{}, s.fault(fmt.Errorf("not a readable %s file: %w", f, err), "see docs/security.md, Create certificates")
	}
	return c, nil
}

// ParseStore parses the content of a store, such as one from another host. prefix is that of its keys in zoo.cfg. The pair is zero
// if the store has no private key. PasswordPath is not read.
func ParseStore(prefix string, s config.Store, data []byte) (pair tls.Certificate, trusted []*x509.Certificate, err error) {
	f, err := store{prefix, s}.format()
	if err != nil {
		return pair, nil, err
	}
	c, err := parse(f, data, s.Password)
	if err == nil && c.key != nil {
		pair, err = c.pair()
	}
	return pair, c.trust, err
}

// parse parses a store. Like Java it distinguishes JKS and PKCS12 by their first bytes, because
// keytool writes PKCS12 to files of any name.
func parse(f format, data []byte, password string) (contents, error) {
	switch {
	case f == formatPEM:
		return parsePEM(data, password)
	case f == formatBCFKS:
		return contents{}, errors.New("stores of Bouncy Castle (BCFKS) are not read here: convert it with keytool -importkeystore to PKCS12, or to PEM")
	case bytes.HasPrefix(data, jksMagic()):
		return parseJKS(data, password)
	}
	return parsePKCS12(data, password)
}

// keyPair returns this server's certificate and key.
func (s store) keyPair() (tls.Certificate, error) {
	c, err := s.read()
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, err := c.pair()
	if err != nil {
		return tls.Certificate{}, s.fault(err, "put the server's key, its certificate and those of its authorities into it")
	}
	return pair, nil
}

// pair returns the key with its certificates. Its own certificate comes first.
func (c contents) pair() (tls.Certificate, error) {
	if c.key == nil {
		return tls.Certificate{}, errors.New("it holds no private key")
	}
	own := slices.IndexFunc(c.chain, func(cert *x509.Certificate) bool { return belongs(c.key, cert) })
	if own < 0 {
		return tls.Certificate{}, errors.New("no certificate in it belongs to its private key")
	}
	chain := slices.Concat(c.chain[own:own+1], c.chain[:own], c.chain[own+1:])
	return tls.Certificate{PrivateKey: c.key, Leaf: chain[0], Certificate: lists.Map(chain, rawOf)}, nil
}

func belongs(key crypto.Signer, cert *x509.Certificate) bool {
	public, ok := key.Public().(interface{ Equal(crypto.PublicKey) bool })
	return ok && public.Equal(cert.PublicKey)
}

// trusted returns the trusted authorities. It returns nil, which means those of the system, if
// there is no store.
func (s store) trusted() (*x509.CertPool, error) {
	if s.Location == "" {
		return nil, nil
	}
	c, err := s.read()
	if err != nil {
		return nil, err
	}
	if len(c.trust) == 0 {
		return nil, s.fault(errors.New("it holds no trusted certificate"), "put the certificate of the authority into it")
	}
	return poolOf(c.trust), nil
}

// signer converts a parsed private key for use with TLS.
func signer(key any) (crypto.Signer, error) {
	if s, ok := key.(crypto.Signer); ok {
		return s, nil
	}
	return nil, fmt.Errorf("a private key of type %T cannot sign", key)
}

// plain removes the path from an error, because the message has it already.
func plain(err error) error {
	var p *os.PathError
	if errors.As(err, &p) {
		return p.Err
	}
	return err
}

func poolOf(certs []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, cert := range certs {
		pool.AddCert(cert)
	}
	return pool
}

func rawOf(cert *x509.Certificate) []byte { return cert.Raw }
