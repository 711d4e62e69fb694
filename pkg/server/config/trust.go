package config

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/zkctl/zkctl/internal/limit"
)

// An Unfollowed setting decides whom Apache ZooKeeper trusts, and this server cannot do the same. It does not start then.
type Unfollowed struct {
	Name    string // the key, or the property of Java
	Problem string
	Do      string

	tls *TLS // that it is about, or nil
}

// A FileReader returns the text of a file that a setting names.
type FileReader func(name string) ([]byte, error)

// matches reports whether a file has a pattern. Without a reader, it may have it.
func (read FileReader) matches(name, pattern string) bool {
	if read == nil {
		return true
	}
	text, err := read(strings.TrimPrefix(strings.TrimPrefix(name, "="), "file:")) // Java also takes a URL, and a second equals sign
	return err == nil && regexp.MustCompile(pattern).Match(text)
}

// Unfollowed returns such settings among the keys and the properties of Java, as far as they would have an effect.
// Package tlsconf judges crl, ocsp and the stores, and package auth the providers.
func (c *Config) Unfollowed(java map[string]string, read FileReader) (out []Unfollowed) {
	if c.TLS.Enabled || c.Membership().listsSecurePorts() {
		out = c.unfollowedTLS("ssl.", &c.TLS, java, read)
	}
	if c.QuorumTLS.Enabled || c.QuorumTLS.PortUnification {
		out = append(out, c.unfollowedTLS(quorumTLSPrefix, &c.QuorumTLS, java, read)...)
	}
	class := c.Raw["serverCnxnFactory"]
	if class != "" && !strings.HasSuffix(class, "NIOServerCnxnFactory") && !strings.HasSuffix(class, "NettyServerCnxnFactory") {
		out = append(out, Unfollowed{Name: "serverCnxnFactory", Problem: "names a Java class that decides which clients may connect, and zkctl cannot load it",
			Do: "restrict the clients with TLS, logins or a firewall, and remove this setting"})
	}
	for _, name := range []string{"java.security.krb5.realm", "java.security.krb5.kdc"} {
		if java[name] != "" && c.SASL.JAASFile != "" && read.matches(c.SASL.JAASFile, "Krb5LoginModule") {
			out = append(out, Unfollowed{Name: name, Problem: "zkctl reads realms and KDCs only from krb5.conf", Do: "write it there, and remove this setting"})
		}
	}
	return out
}

const quorumTLSPrefix = "ssl.quorum."

// trustInSecurityFile matches the lines of Java's security properties that concern TLS.
const trustInSecurityFile = `(?m)^\s*(ocsp\.enable\s*[=:]\s*(?i:true)|jdk\.(tls|certpath)\.|security\.provider\.|ssl\.)`

func (c *Config) unfollowedTLS(prefix string, t *TLS, java map[string]string, read FileReader) (out []Unfollowed) {
	add := func(when bool, name, problem, do string) {
		if when {
			out = append(out, Unfollowed{name, problem, do + ", and remove this setting", t})
		}
	}
	quorum := prefix == quorumTLSPrefix
	_, byProvider := c.Raw["ssl.authProvider"] // Apache's client port then takes the stores
	add(t.ContextSupplierClass != "" && (quorum || !byProvider), prefix+"context.supplier.class",
		"names a Java class that supplies the certificate and decides whom to trust, and zkctl cannot load it",
		fmt.Sprintf("put its key and its authorities into the files of %skeyStore.location and %[1]strustStore.location", prefix))

	verifies := quorum || !strings.EqualFold(t.ClientAuth, "none")
	javaStore := t.TrustStore.Location == "" && (quorum || t.ServerTrustStore.Location == "")
	_, decided := c.Raw[prefix+"crl"]
	add(verifies && javaStore && java["javax.net.ssl.trustStore"] != "", "javax.net.ssl.trustStore",
		"zkctl does not use Java's trust store, and would trust the system's authorities", "name that file in "+prefix+"trustStore.location")
	add(verifies && (javaStore || !decided) && strings.EqualFold(java["com.sun.net.ssl.checkRevocation"], "true"), "com.sun.net.ssl.checkRevocation",
		"zkctl would accept revoked certificates", "keep certificates short-lived or drop their authority from "+prefix+"trustStore")
	add(java["java.security.properties"] != "" && read.matches(java["java.security.properties"], trustInSecurityFile), "java.security.properties",
		"its file can restrict Java's TLS, and zkctl does not apply it", fmt.Sprintf("use %senabledProtocols and %[1]sciphersuites", prefix))

	sides := []string{"jdk.tls.server."}
	if quorum {
		sides = append(sides, "jdk.tls.client.")
	}
	const restricts = "it restricts Java's TLS, and zkctl would accept more"
	for _, side := range sides {
		protocols := java[side+"protocols"]
		add(protocols != "" && !strings.Contains(protocols, "TLSv1.2") && len(t.EnabledProtocols) == 0, side+"protocols", restricts, "list them in "+prefix+"enabledProtocols")
		add(java[side+"cipherSuites"] != "" && len(t.CipherSuites) == 0, side+"cipherSuites", restricts, "list them in "+prefix+"ciphersuites")
		add(java[side+"SignatureSchemes"] != "", side+"SignatureSchemes", restricts, "issue only certificates with such keys")
	}
	add(java["jdk.tls.namedGroups"] != "", "jdk.tls.namedGroups", restricts, "restrict the groups at the other side")
	return out
}

// checkTrust refuses the settings that cannot be followed. Those of TLS stop only the server, so that tools still read the file.
func (r *reader) checkTrust() {
	read := func(name string) ([]byte, error) { return limit.ReadFile(name, limit.Settings) }
	for _, u := range r.cfg.Unfollowed(r.java, read) {
		if u.tls != nil {
			u.tls.Refusals = append(u.tls.Refusals, u.Name+": "+u.Problem+": "+u.Do)
		} else {
			r.fault(r.cfg.lines[u.Name], u.Name, u.Problem, u.Do)
		}
	}
}
