package adopt

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/server/certname"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/tlsconf"
)

// store parses a store of the member's client port.
func (m *member) store(prefix string) (tls.Certificate, []*x509.Certificate, error) {
	in := m.in
	password := cmp.Or(strings.TrimRight(in.Stores[prefix+"passwordPath"], "\r\n"), in.Setting(prefix+"password"))
	return tlsconf.ParseStore(prefix, config.Store{Location: in.Setting(prefix + "location"), Type: in.Setting(prefix + "type"), Password: password}, []byte(in.Stores[prefix+"location"]))
}

// readStores makes the section tls and its files from the stores of servers that have no other client port.
func (e *Ensemble) readStores() {
	warn := func(format string, args ...any) { e.tlsWarnings = append(e.tlsWarnings, fmt.Sprintf(format, args...)) }
	if !slices.ContainsFunc(e.members, func(m *member) bool { return m.clientPort() == "" && m.securePort() != "" }) {
		return
	}
	own, _, err := e.first.store("ssl.keyStore.")
	if err != nil || own.Leaf == nil {
		warn("clients can only connect with TLS, and zkctl cannot read a key in %s on %s: fill in the section tls below", e.first.in.Setting("ssl.keyStore.location"), e.first.name)
		return
	}
	dir := ".zkctl/tls/" + url.PathEscape(e.members[0].address()+"-"+e.members[0].securePort())
	ca := dir + "/ca.pem"
	e.Files = make(map[string][]byte)
	for _, m := range e.members {
		pair, _, _ := m.store("ssl.keyStore.")      // without it, the authorities of the others must do
		_, trusted, _ := m.store("ssl.trustStore.") // a server that asks for no certificate needs none
		e.Files[ca] = append(e.Files[ca], authority.EncodeCerts(append(chainOf(pair), trusted...))...)
		m.tls.add("tls", "ca", "~/"+ca, "")
		switch name, verifies := m.verifiedName(pair, trusted); {
		case pair.Leaf == nil || m.assumed != nil:
		case !verifies:
			m.tls.add("tls", "insecureSkipVerify", "true", "")
			warn("%s: zkctl's commands will not verify this server, because its certificate has no valid host name", m.name)
		case name != "":
			m.tls.add("tls", "serverName", name, "")
		}
		if strings.EqualFold(cmp.Or(m.in.Setting("ssl.clientAuth"), "need"), "need") {
			if other := e.refusedBy(trusted); other != nil {
				warn("%s: clients need a certificate, and that of %s is not valid as one: set tls.cert and tls.key", m.name, other.name)
			}
		}
	}
}

// hostLike matches the names that a client may send in its handshake.
var hostLike = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?$`)

// verifiedName returns the name with which clients can verify the member's certificate, or "" if that is its address.
func (m *member) verifiedName(pair tls.Certificate, trusted []*x509.Certificate) (name string, verifies bool) {
	leaf, address := pair.Leaf, cmp.Or(m.client, m.address())
	switch {
	case leaf == nil:
		return "", false
	case leaf.VerifyHostname(address) == nil:
		return "", true
	case len(leaf.DNSNames) > 0:
		return strings.Replace(leaf.DNSNames[0], "*", m.name, 1), true
	case len(leaf.IPAddresses) > 0:
		name = leaf.IPAddresses[0].String()
	case hostLike.MatchString(leaf.Subject.CommonName):
		name = leaf.Subject.CommonName
	default:
		return "", false
	}
	rule := certname.Rule{Roots: x509.NewCertPool(), Host: name}
	rule.Roots.AppendCertsFromPEM(authority.EncodeCerts(append(chainOf(pair), trusted...)))
	return name, rule.Verify(chainOf(pair)) == nil
}

// refusedBy returns a member whose certificate these authorities do not admit for a client, or nil. Commands show that of any member.
func (e *Ensemble) refusedBy(trusted []*x509.Certificate) *member {
	return lists.First(e.members, func(m *member) bool {
		pair, _, _ := m.store("ssl.keyStore.") // commands go on to another host
		return pair.Leaf != nil && !admits(trusted, pair)
	})
}

// chainOf returns the certificates of a key.
func chainOf(pair tls.Certificate) []*x509.Certificate {
	chain, _ := x509.ParseCertificates(slices.Concat(pair.Certificate...)) // they were parsed before
	return chain
}

// admits reports whether a server with these authorities accepts a client's certificate.
func admits(trusted []*x509.Certificate, client tls.Certificate) bool {
	opts := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	opts.Roots.AppendCertsFromPEM(authority.EncodeCerts(trusted))
	opts.Intermediates.AppendCertsFromPEM(authority.EncodeCerts(chainOf(client)))
	_, err := client.Leaf.Verify(opts)
	return err == nil
}
