// Package kerberos is the SASL mechanism GSSAPI with Kerberos 5 (RFC 4752, 4121 and 4120), without a security layer.
//
// An [Initiator] gets tickets from a KDC and logs in with them. An [Acceptor] checks such logins with a keytab, and needs no
// KDC. [Rules] turn a principal into the id that ACLs name.
//
// This is the only package that imports gokrb5, and it uses only its messages and its cryptography. That library panics on
// some malformed input, and some of its errors contain keys. So its panics become errors here, and its errors are never passed on.
package kerberos

import (
	"errors"
	"fmt"
	"strings"

	"github.com/jcmturner/gokrb5/v8/iana/nametype"
	"github.com/jcmturner/gokrb5/v8/types"
)

// contain must be deferred. It turns a panic into an error that says what was malformed, without the value of the panic.
func contain(err *error, what string) {
	if recover() != nil {
		*err = errors.New(what + " is malformed")
	}
}

// A principal is the name of a user or a service.
type principal struct {
	name  string // its components, joined by slashes
	realm string
}

func (p principal) String() string { return p.name + "@" + p.realm }

func (p principal) wire() types.PrincipalName {
	return types.NewPrincipalName(nametype.KRB_NT_PRINCIPAL, p.name)
}

func named(name types.PrincipalName, realm string) principal {
	return principal{name.PrincipalNameString(), realm}
}

// parsePrincipal parses name[/host][@REALM]. The realm is the default for a name without one.
func parsePrincipal(text, realm string) (principal, error) {
	name, own, found := strings.Cut(strings.TrimSpace(text), "@")
	if found {
		realm = own
	}
	switch {
	case name == "" || strings.Contains(realm, "@") || strings.HasPrefix(name, "/") || strings.HasSuffix(name, "/"):
		return principal{}, fmt.Errorf("%q is not a Kerberos principal: write name@REALM or service/host@REALM", text)
	case realm == "":
		return principal{}, fmt.Errorf("the principal %q has no realm, and krb5.conf has no default_realm: write %s@REALM", text, name)
	}
	return principal{name, realm}, nil
}

// ticketService returns the service of realm from that issues tickets for realm to.
func ticketService(to, from string) principal { return principal{"krbtgt/" + to, from} }

// ServiceAt returns the principal of a service on a host. The pattern is a principal, in which _HOST stands for the host,
// or only the name of the service.
func ServiceAt(pattern, host string) string {
	name, realm, hasRealm := strings.Cut(pattern, "@")
	if service, instance, found := strings.Cut(name, "/"); !found || instance == "_HOST" {
		name = service + "/" + strings.ToLower(host)
	}
	if hasRealm {
		return name + "@" + realm
	}
	return name
}

// Host returns the host in service/host@REALM, or "" for a principal of another form.
func Host(name string) string {
	name, _, _ = strings.Cut(name, "@")
	if parts := strings.Split(name, "/"); len(parts) == 2 {
		return parts[1]
	}
	return ""
}
