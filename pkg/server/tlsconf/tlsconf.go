// Package tlsconf implements TLS with the keys of Apache ZooKeeper: those with the prefix "ssl."
// for clients, and with "ssl.quorum." between servers. It reads PEM, PKCS12 and JKS stores, checks
// the certificates of the other end, and loads new certificates while the server runs.
//
// A [Keys] belongs to one kind of connection. Use [Keys.Accept] for accepted connections and
// [Keys.Connect] for outgoing ones. Both wait for the handshake, so do not call them where they
// would block other connections.
//
// Source: X509Util.java, ClientX509Util.java, ZKTrustManager.java, zookeeperAdmin.md.
package tlsconf

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/server/certname"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/internal/names"
)

// Options configure Keys.
type Options struct {
	// Prefix is the prefix of the keys in zoo.cfg, for messages: "ssl." or "ssl.quorum.".
	Prefix string
	// TLS has the values of the keys.
	TLS config.TLS
	// Logger receives messages for the operator.
	Logger *slog.Logger
	// LookupAddr returns the names of an address. If it is nil, they are those in the DNS that resolve to the address again.
	LookupAddr func(ctx context.Context, addr string) ([]string, error)
}

// Keys are the certificates for one kind of connection, and the rules for the certificates of the
// other end. They can be used from many goroutines.
type Keys struct {
	opts Options
	now  atomic.Pointer[state]
}

// state is the result of reading the stores.
type state struct {
	seen           stamps
	cert           tls.Certificate
	roots          *x509.CertPool
	server, client *tls.Config
}

// New reads the stores. Its errors have the key, the file and the remedy.
func New(opts Options) (*Keys, error) {
	opts.Logger = cmp.Or(opts.Logger, slog.New(slog.DiscardHandler))
	if opts.LookupAddr == nil {
		opts.LookupAddr = names.Confirmed
	}
	if err := refuse(opts.Prefix, opts.TLS); err != nil {
		return nil, err
	}
	k := &Keys{opts: opts}
	s, err := k.load()
	if err != nil {
		return nil, err
	}
	k.now.Store(s)
	k.warn()
	k.tell("TLS is ready", s)
	return k, nil
}

// refuse returns an error for each unsupported setting. Settings that protect connections are never
// ignored silently.
func refuse(prefix string, c config.TLS) error {
	errs := lists.Map(c.Refusals, errors.New)
	if c.CRL {
		errs = append(errs, fmt.Errorf("%scrl=true: revocation lists are not fetched here: remove the key, and keep certificates short-lived or drop their authority from %[1]strustStore", prefix))
	}
	if c.OCSP {
		errs = append(errs, fmt.Errorf("%socsp=true: revocation is not asked for here: remove the key, and keep certificates short-lived or drop their authority from %[1]strustStore", prefix))
	}
	if c.KeyStore.Location == "" {
		errs = append(errs, fmt.Errorf("%skeyStore.location is not set: name the file with this server's key and certificate", prefix))
	}
	if _, err := clientAuth(c.ClientAuth); err != nil {
		errs = append(errs, fmt.Errorf("%sclientAuth=%s: %w", prefix, c.ClientAuth, err))
	}
	return errors.Join(errs...)
}

// clientAuth returns the certificate requirement for clients (X509Util.ClientAuth). A certificate
// is always checked if there is one.
func clientAuth(word string) (tls.ClientAuthType, error) {
	switch strings.ToLower(word) {
	case "", "need":
		return tls.RequireAndVerifyClientCert, nil
	case "want":
		return tls.VerifyClientCertIfGiven, nil
	case "none":
		return tls.NoClientCert, nil
	}
	return 0, errors.New("write none, want or need")
}

func (k *Keys) keyStore() store { return store{k.opts.Prefix + "keyStore.", k.opts.TLS.KeyStore} }

func (k *Keys) trustStore() store { return store{k.opts.Prefix + "trustStore.", k.opts.TLS.TrustStore} }

// outgoingKeys returns the store with the certificate for outgoing connections.
func outgoingKeys(prefix string, c config.TLS) store {
	if c.ClientKeyStore.Location != "" {
		return store{prefix + "client.keyStore.", c.ClientKeyStore}
	}
	return store{prefix + "keyStore.", c.KeyStore}
}

// incomingTrust returns the store with the authorities for accepted connections.
func (k *Keys) incomingTrust() store {
	if s := k.opts.TLS.ServerTrustStore; s.Location != "" {
		return store{k.opts.Prefix + "server.trustStore.", s}
	}
	return k.trustStore()
}

// loadDirections applies the stores that count for one direction only.
func (k *Keys) loadDirections(s *state) (err error) {
	if out := outgoingKeys(k.opts.Prefix, k.opts.TLS); out != k.keyStore() {
		cert, err := out.keyPair()
		if err != nil {
			return err
		}
		s.client.Certificates = []tls.Certificate{cert}
	}
	if in := k.incomingTrust(); in != k.trustStore() {
		s.server.ClientCAs, err = in.trusted()
	}
	return err
}

// load reads the stores and creates the configurations.
func (k *Keys) load() (*state, error) {
	c := k.opts.TLS
	v, err := parseVersions(k.opts.Prefix, c)
	if err != nil {
		return nil, err
	}
	chosen, v, err := parseSuites(k.opts.Prefix+"ciphersuites", c.CipherSuites, v)
	if err != nil {
		return nil, err
	}
	s := &state{seen: k.stamp()}
	var kerr, terr error
	s.cert, kerr = k.keyStore().keyPair()
	s.roots, terr = k.trustStore().trusted()
	if err := errors.Join(kerr, terr); err != nil {
		return nil, err
	}
	auth, err := clientAuth(c.ClientAuth)
	if err != nil {
		return nil, err
	}
	base := &tls.Config{
		MinVersion: v.low, MaxVersion: v.high, CipherSuites: chosen.ids, Certificates: []tls.Certificate{s.cert},
	}
	s.server, s.client = base.Clone(), base
	s.server.ClientAuth, s.server.ClientCAs = auth, s.roots
	s.client.RootCAs = s.roots
	// Servers that connect to each other resume nothing, and some hang up at once: what
	// they leave unread would turn their goodbye into a reset.
	s.server.SessionTicketsDisabled = k.opts.Prefix == quorumPrefix
	return s, k.loadDirections(s)
}

// warn logs questionable settings.
func (k *Keys) warn() {
	c, log := k.opts.TLS, k.opts.Logger
	if chosen, _, err := parseSuites("", c.CipherSuites, versions{tls.VersionTLS12, tls.VersionTLS13}); err == nil {
		key := k.opts.Prefix + "ciphersuites"
		if len(chosen.weak) > 0 {
			log.Warn("weak cipher suites are enabled", "key", key, "suites", strings.Join(chosen.weak, ","))
		}
		if len(chosen.unknown) > 0 {
			log.Warn("unsupported cipher suites are ignored; the others in the list are enabled", "key", key, "unknown", strings.Join(chosen.unknown, ","))
		}
	}
	trust := k.incomingTrust()
	if k.opts.Prefix == quorumPrefix { // servers also connect to each other
		trust = k.trustStore()
	}
	if trust.Location == "" && !strings.EqualFold(c.ClientAuth, "none") {
		log.Warn("certificates are checked against the system's authorities: everyone with a certificate of theirs may connect",
			"key", k.opts.Prefix+"trustStore.location", "do", "name a file with your own authority")
	}
}

// ExpirySoon is the remaining validity of a certificate below which the server warns.
const ExpirySoon = 14 * 24 * time.Hour

func (k *Keys) tell(what string, s *state) {
	cert := s.cert.Leaf
	args := []any{"keys", k.opts.Prefix + "*", "certificate", certname.Subject(cert), "expires", humanize.Time(cert.NotAfter.UTC())}
	switch left := time.Until(cert.NotAfter); {
	case left < 0:
		k.opts.Logger.Warn(what+", with a certificate that has expired: others will reject it", args...)
	case left < ExpirySoon:
		k.opts.Logger.Warn(what+", with a certificate that expires soon", args...)
	default:
		k.opts.Logger.Info(what, args...)
	}
}

// Server returns the current configuration for accepting connections. It must not be modified.
// Session tickets are valid until the certificates are replaced.
func (k *Keys) Server() *tls.Config { return k.now.Load().server }

// Outgoing returns the current certificate for outgoing connections. It must not be modified.
func (k *Keys) Outgoing() tls.Certificate { return k.now.Load().client.Certificates[0] }

// Leaf returns this server's current certificate.
func (k *Keys) Leaf() *x509.Certificate { return k.now.Load().cert.Leaf }

// Roots returns the trusted authorities; nil means those of the system.
func (k *Keys) Roots() *x509.CertPool { return k.now.Load().roots }

// Accept does the handshake on an accepted connection and checks the client's certificate, within
// the time of ctx. The caller must close the connection, also after an error.
func (k *Keys) Accept(ctx context.Context, raw net.Conn) (*tls.Conn, error) {
	conn := tls.Server(raw, k.Server())
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, k.explain(err, k.incomingTrust())
	}
	c := k.opts.TLS
	if certs := conn.ConnectionState().PeerCertificates; len(certs) > 0 && c.HostnameVerification && c.ClientHostnameVerification {
		if err := k.checkAddress(ctx, certs[0], raw.RemoteAddr(), "clientHostnameVerification"); err != nil {
			return nil, err
		}
	}
	return conn, nil
}

// checkAddress returns an error unless the certificate is valid for the address, or for one of its
// names in the DNS if these may be looked up (ZKTrustManager.performHostVerification).
func (k *Keys) checkAddress(ctx context.Context, cert *x509.Certificate, remote net.Addr, key string) error {
	host, _, err := net.SplitHostPort(remote.String())
	if err != nil {
		return fmt.Errorf("%s%s: %w", k.opts.Prefix, key, err)
	}
	wrong := certname.Check(cert, host)
	if wrong == nil {
		return nil
	}
	if !k.opts.TLS.AllowReverseDNSLookup {
		return fmt.Errorf("certificate of %q is not of %s (%s%s); add that address to it, or set %[3]sallowReverseDnsLookup=true: %[5]w", certname.Subject(cert), host, k.opts.Prefix, key, wrong)
	}
	names, err := k.opts.LookupAddr(ctx, host)
	for _, name := range names {
		if certname.Check(cert, strings.TrimSuffix(name, ".")) == nil {
			return nil
		}
	}
	if err != nil {
		wrong = errors.Join(wrong, err)
	}
	return fmt.Errorf("certificate of %q is not of %s or of its names %q (%s%s): %w", certname.Subject(cert), host, names, k.opts.Prefix, key, wrong)
}

// Connect does the handshake with a server, within the time of ctx. host is the expected name or
// address of the server. The caller must close the connection, also after an error.
func (k *Keys) Connect(ctx context.Context, raw net.Conn, host string) (*tls.Conn, error) {
	s := k.now.Load()
	rule := certname.Rule{Roots: s.roots}
	if k.opts.TLS.HostnameVerification {
		rule.Host = host
	}
	conn := tls.Client(raw, rule.Apply(s.client))
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, k.explain(err, k.trustStore())
	}
	return conn, nil
}
