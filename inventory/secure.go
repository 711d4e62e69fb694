package inventory

import (
	"net"
	"strconv"
	"strings"
)

// secureKey is the zoo.cfg key of the TLS port.
const secureKey = "secureClientPort"

// OnlySecure reports whether the server has no client port without TLS.
func (p Ports) OnlySecure() bool { return p.SecureOnly != nil && *p.SecureOnly }

// Given reports whether any setting for the connection of zkctl is set.
func (t TLS) Given() bool {
	t.Managed, t.Servers = nil, ServerCertificates{}
	return t != TLS{}
}

// Insecure reports whether servers' certificates are not verified.
func (t TLS) Insecure() bool { return t.InsecureSkipVerify != nil && *t.InsecureSkipVerify }

// ClientPort returns the port for connections to the server, and whether it uses TLS. It returns the secure port if
// there is no other port or if the inventory has TLS settings. If zkctl installs the certificates, it returns the plain port as
// long as there is one, because that also works while the servers are switched.
func (s Server) ClientPort() (port int, secure bool) {
	given := s.TLS.Given() && !s.TLS.ByZkctl()
	if s.Ports.SecureClient != 0 && (s.Ports.OnlySecure() || given) {
		return s.Ports.SecureClient, true
	}
	return s.Ports.Client, given && s.unified()
}

// ClientEndpoint returns the host:port for connections from other machines, and whether it uses TLS.
func (s Server) ClientEndpoint() (address string, secure bool) {
	port, secure := s.ClientPort()
	return net.JoinHostPort(s.ClientAddress, strconv.Itoa(port)), secure
}

// unified reports whether the client port also accepts TLS.
func (s Server) unified() bool {
	v, _ := s.Config.Get("client.portUnification")
	return strings.EqualFold(v, "true")
}

// secure sets the TLS port and the paths of the TLS files. The port may be set under ports or under config. Afterwards
// both have it.
func (s *resolver) secure(i int, out *Server, tls TLS) {
	if tls.IsManaged() {
		s.managed(i, out, tls)
		return
	}
	if tls.IsOwn() {
		s.own(i, out, tls)
		return
	}
	s.securePort(i, out)
	out.TLS = s.tlsFiles(i, tls)
	if out.Ports.OnlySecure() {
		s.onlySecure(i, out)
	}
	if out.Ports.SecureClient == 0 && !out.unified() {
		if tls.Given() {
			s.r.warn(s.at(i, "tls"), "set ports.secureClient", "%s has no port for TLS, so this has no effect on it", out.Name)
		}
		return
	}
	if _, set := out.Config.Get("ssl.keyStore.location"); !set {
		s.r.warn(s.at(i, "ports.secureClient", "config."+secureKey, "config.client.portUnification"),
			"set ssl.keyStore.location under config to the file on the host with the server's key and certificate", "%s has no certificate for TLS here", out.Name)
	}
}

func (s *resolver) securePort(i int, out *Server) {
	text, set := out.Config.Get(secureKey)
	port, _ := strconv.Atoi(text)
	switch {
	case set && out.Ports.SecureClient == 0:
		out.Ports.SecureClient = port
	case set && out.Ports.SecureClient != port:
		s.r.fault(s.at(i, "config."+secureKey), "remove one of the two", "%s is %s here, and ports.secureClient is %d", secureKey, text, out.Ports.SecureClient)
	case !set && out.Ports.SecureClient != 0:
		out.Config = out.Config.With(Config{{secureKey, strconv.Itoa(out.Ports.SecureClient)}})
	}
}

// onlySecure refuses settings that need the client port without TLS.
func (s *resolver) onlySecure(i int, out *Server) {
	at := s.at(i, "ports.secureOnly")
	if out.Ports.SecureClient == 0 {
		s.r.fault(at, "set ports.secureClient, such as 2281", "secureOnly leaves %s without a port for clients", out.Name)
	}
	for _, plain := range []struct{ key, advice string }{
		{"clientPortAddress", "use secureClientPortAddress instead; without it, the TLS port listens on all addresses"},
		{"client.portUnification", "remove it or ports.secureOnly"},
	} {
		if _, set := out.Config.Get(plain.key); set {
			s.r.fault(s.at(i, "config."+plain.key), plain.advice, "%s applies to the client port without TLS, which ports.secureOnly disables", plain.key)
		}
	}
	if n := s.inv.places.at(hostPath(i) + ".ports.client"); n != nil {
		s.r.fault(n, "remove it or ports.secureOnly", "ports.client is the client port without TLS, which ports.secureOnly disables")
	}
}

// tlsFiles makes the paths of the files absolute.
func (s *resolver) tlsFiles(i int, t TLS) TLS {
	if t.Key != "" && t.Cert == "" {
		s.r.fault(s.at(i, "tls.key"), "set tls.cert to the certificate of this key", "tls.key is set, but tls.cert is not")
	}
	for _, f := range []struct {
		key  string
		path *string
	}{{"ca", &t.CA}, {"cert", &t.Cert}, {"key", &t.Key}, {"keyPasswordFile", &t.KeyPasswordFile}} {
		if *f.path != "" {
			*f.path = s.local(s.at(i, "tls."+f.key), *f.path)
		}
	}
	return t
}
