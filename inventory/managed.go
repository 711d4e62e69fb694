package inventory

import (
	"cmp"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/pkg/authority"
)

// IsManaged reports whether zkctl creates the certificates of the servers.
func (t TLS) IsManaged() bool { return t.Managed != nil && *t.Managed }

// IsOwn reports whether zkctl copies the operator's own certificates to the servers.
func (t TLS) IsOwn() bool { return t.Servers != ServerCertificates{} }

// ByZkctl reports whether zkctl installs the certificates of the servers and switches TLS on, whoever creates them.
func (t TLS) ByZkctl() bool { return t.IsManaged() || t.IsOwn() }

// AuthorityDir returns the directory on this machine with the certificate authority of a server with managed TLS.
func (t TLS) AuthorityDir() string { return filepath.Dir(t.CA) }

// ManagedTLSDir returns the directory on the host for the key and the certificates that zkctl installs.
func (s Server) ManagedTLSDir() string { return path.Join(s.Paths.ConfDir, "managed-tls") }

// managedKeys returns the settings of zoo.cfg with which a server uses the files in its directory, on both ports.
func managedKeys(dir string) Config {
	store, trust := path.Join(dir, authority.StoreFile), path.Join(dir, authority.CertFile)
	return Config{
		{"ssl.keyStore.location", store}, {"ssl.trustStore.location", trust}, {"client.certReload", "true"},
		{"ssl.quorum.keyStore.location", store}, {"ssl.quorum.trustStore.location", trust}, {"sslQuorumReloadCertFiles", "true"},
		{"sslQuorum", "true"},
	}
}

// ownStoreKeys are the prefixes of keys that managed TLS sets, or that would replace what it sets.
var ownStoreKeys = []string{
	"ssl.keyStore.", "ssl.trustStore.", "ssl.quorum.keyStore.", "ssl.quorum.trustStore.", "ssl.context.supplier.",
	"ssl.client.keyStore.", "ssl.server.trustStore.", "ssl.quorum.client.keyStore.", "ssl.quorum.server.trustStore.",
	"ssl.quorum.context.supplier.", "ssl.quorum.clientAuth", "client.certReload", "sslQuorum", "portUnification",
}

// managed sets what a server needs for managed TLS. It refuses settings that contradict it.
func (s *resolver) managed(i int, out *Server, tls TLS) {
	at := s.at(i, "tls.managed")
	if (tls != TLS{Managed: tls.Managed}) {
		other := s.at(i, "tls.ca", "tls.cert", "tls.key", "tls.keyPasswordFile", "tls.serverName", "tls.insecureSkipVerify", "tls.servers")
		s.r.fault(other, "remove it, or tls.managed", "with tls.managed, zkctl creates its own files and uses them")
	}
	s.installedTLS(i, out, "tls.managed")
	dir := s.authorityDir(at)
	out.TLS = TLS{Managed: tls.Managed, CA: filepath.Join(dir, authority.CertFile), Cert: filepath.Join(dir, authority.OperatorFile)}
}

// own sets what a server needs for the operator's own certificates.
func (s *resolver) own(i int, out *Server, tls TLS) {
	files := &tls.Servers
	if files.Cert == "" {
		s.r.fault(s.at(i, "tls.servers"), "set tls.servers.cert, such as pki/{name}.crt", "%s has no certificate", out.Name)
	}
	if s.inv.Settings.TLS.Servers.Authorities == "" {
		s.r.fault(s.at(i, "tls.servers"), "set tls.servers.authorities at the top level, such as pki/ca.pem", "the servers have no certificate authority to trust")
	} else if files.Authorities != s.inv.Settings.TLS.Servers.Authorities || strings.Contains(files.Authorities, "{name}") || strings.Contains(files.Authorities, "{address}") {
		s.r.fault(s.at(i, "tls.servers.authorities"), "name one file at the top level; it may have several certificates", "tls.servers.authorities must be the same for all hosts")
	}
	fill := strings.NewReplacer("{name}", out.Name, "{address}", out.Address, "{ensemble}", out.Ensemble)
	for _, f := range []struct {
		key  string
		path *string
	}{{"cert", &files.Cert}, {"key", &files.Key}, {"keyPasswordFile", &files.KeyPasswordFile}, {"authorities", &files.Authorities}} {
		at, filled := s.at(i, "tls.servers."+f.key), fill.Replace(*f.path)
		switch {
		case strings.Contains(filled, "-----BEGIN"):
			s.r.fault(s.at(i, "tls.servers"), "put the text into a file, and name that", "tls.servers.%s must be the name of a file", f.key)
		case strings.ContainsAny(filled, "{}"):
			s.r.fault(at, "use {name}, {address} or {ensemble}", "tls.servers.%s has an unknown placeholder", f.key)
		case filled != "":
			*f.path = s.local(at, filled)
		}
	}
	s.installedTLS(i, out, "tls.servers")
	out.TLS = s.tlsFiles(i, tls)
	out.TLS.CA = cmp.Or(out.TLS.CA, files.Authorities)
}

// installedTLS sets the ports and the keys of zoo.cfg for the certificates that zkctl installs. by is the key of the
// inventory that asks for them.
func (s *resolver) installedTLS(i int, out *Server, by string) {
	for _, c := range out.Config {
		key := strings.TrimPrefix(c.Key, javaPrefix)
		if slices.ContainsFunc(ownStoreKeys, func(p string) bool { return strings.HasPrefix(key, p) }) {
			s.r.fault(s.at(i, "config."+c.Key), "remove it, or "+by, "%s contradicts %s, which sets the certificates of the servers", c.Key, by)
		}
	}
	if _, set := out.Config.Get(secureKey); !set && out.Ports.SecureClient == 0 && !out.Ports.OnlySecure() {
		if out.Ports.SecureClient = out.Ports.Client + 100; out.Ports.SecureClient > 65535 {
			s.r.fault(s.at(i, "ports.client"), "set ports.secureClient", "%s needs a port for clients with TLS", by)
		}
	}
	s.securePort(i, out)
	if out.Ports.OnlySecure() {
		s.onlySecure(i, out)
	}
	if address, set := out.Config.Get("clientPortAddress"); set { // the port with TLS must not be open to more clients
		if _, set := out.Config.Get("secureClientPortAddress"); !set {
			out.Config = out.Config.With(Config{{"secureClientPortAddress", address}})
		}
	}
	if _, set := out.Config.Get("ssl.clientAuth"); !set {
		out.Config = out.Config.With(Config{{"ssl.clientAuth", "want"}})
	}
	out.Config = out.Config.With(managedKeys(out.ManagedTLSDir()))
}

// authorityDir returns the directory of the authority: hosts-tls beside hosts.yaml.
func (s *resolver) authorityDir(at *node) string {
	if at == nil || at.src == nil || at.src.name == "<stdin>" || input.IsPipe(at.src.name) {
		s.r.fault(at, "put tls.managed into a file, and name that with -i too", "tls.managed needs a file, because the certificate authority is kept beside it")
		return ""
	}
	name := filepath.Base(at.src.name)
	for _, ext := range []string{".yaml", ".yml"} {
		name = strings.TrimSuffix(name, ext)
	}
	return filepath.Join(at.src.dir, name+"-tls")
}
