package tlsplan

import (
	"crypto/x509"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

// Names returns the names and addresses in the inventory for which a server's certificate must be valid.
func Names(v inventory.Server) []string {
	var out []string
	for _, name := range []string{v.Address, v.ClientAddress} {
		out = lists.Add(out, strings.ToLower(strings.TrimSuffix(name, ".")))
	}
	if slices.Contains(out, "localhost") { // connections to it come from these addresses
		out = append(out, "127.0.0.1", "::1")
	}
	return out
}

// Uncovered reports whether a certificate lacks one of the [Names] of a server.
func Uncovered(v inventory.Server, cert *x509.Certificate) bool {
	return slices.ContainsFunc(Names(v), func(name string) bool { return cert.VerifyHostname(name) != nil })
}

// SignedBy reports whether one of the authorities has signed a certificate, directly or through the rest of its chain. It
// ignores the dates.
func SignedBy(chain, trusted []*x509.Certificate) bool {
	if len(chain) == 0 {
		return false
	}
	signs := func(by *x509.Certificate) bool { return chain[0].CheckSignatureFrom(by) == nil }
	if slices.ContainsFunc(trusted, signs) || Has(trusted, chain[0]) {
		return true
	}
	rest := chain[1:]
	at := slices.IndexFunc(rest, signs)
	return at >= 0 && SignedBy(slices.Concat(rest[at:], rest[:at]), trusted)
}

// Renewal returns why a server needs a new certificate, or "", and whether it cannot work without. cert is the one in its key
// store, which a trusts. public is the copy beside it, or nil.
func Renewal(a *authority.Authority, v inventory.Server, cert, public *x509.Certificate, now time.Time) (why string, urgent bool) {
	switch {
	case Uncovered(v, cert):
		return "its address changed", true
	case now.After(cert.NotAfter):
		return "the former one expired on " + Day(cert.NotAfter), true
	case a.Stage() == authority.Switch && cert.CheckSignatureFrom(a.Cert) != nil:
		return "the authority is replaced", false
	case authority.Due(cert, now):
		return "the former one expires on " + Day(cert.NotAfter), false
	case !cert.Equal(public):
		return authority.ServerCertFile + " does not have its certificate", false
	}
	return "", false
}

// HasInvalidCertificate reports whether a server says that it uses a certificate that others refuse.
func HasInvalidCertificate(status fourletter.Status) bool {
	return slices.ContainsFunc(status.Conditions, func(c condition.Condition) bool {
		return c.Code == condition.CertificateInvalid || c.Code == condition.CertificateExpires && c.Gravity == condition.Error
	})
}

// Day formats the date of an expiry for messages.
func Day(t time.Time) string { return t.UTC().Format(time.DateOnly) }
