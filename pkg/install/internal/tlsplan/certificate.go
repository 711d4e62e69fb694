package tlsplan

import (
	"crypto/x509"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

// Names returns the names and addresses in the inventory for which a server's certificate must be valid.
func Names(v inventory.Server) []string {
	var out []string
	for _, name := range []string{v.Address, v.ClientAddress} {
		name = strings.ToLower(strings.TrimSuffix(name, "."))
		if !slices.Contains(out, name) {
			out = append(out, name)
		}
	}
	if slices.Contains(out, "localhost") { // connections to it come from these addresses
		out = append(out, "127.0.0.1", "::1")
	}
	return out
}

// Renewal returns why a server needs a new certificate, or "", and whether it cannot work without. cert is the one in its key
// store, which a has signed. public is the copy beside it, or nil.
func Renewal(a *authority.Authority, v inventory.Server, cert, public *x509.Certificate, now time.Time) (why string, urgent bool) {
	switch {
	case !a.ValidFor(cert, Names(v)):
		return "its address changed", true
	case now.After(cert.NotAfter):
		return "the former one expired on " + Day(cert.NotAfter), true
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
