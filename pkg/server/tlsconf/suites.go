package tlsconf

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// versions is the range of enabled TLS versions.
type versions struct{ low, high uint16 }

// parseVersions parses Java's names of versions. Without enabledProtocols, the protocol TLSv1.2
// means only that version, and TLSv1.3 means both (X509Util.java).
func parseVersions(prefix string, c config.TLS) (versions, error) {
	if len(c.EnabledProtocols) == 0 {
		switch {
		case c.Protocol == "" || strings.EqualFold(c.Protocol, "TLSv1.3") || strings.EqualFold(c.Protocol, "TLS"):
			return versions{tls.VersionTLS12, tls.VersionTLS13}, nil
		case strings.EqualFold(c.Protocol, "TLSv1.2"):
			return versions{tls.VersionTLS12, tls.VersionTLS12}, nil
		}
		return versions{}, oldProtocol(prefix+"protocol", c.Protocol)
	}
	var v versions
	for _, name := range c.EnabledProtocols {
		switch {
		case strings.EqualFold(name, "TLSv1.2"):
			v.low = tls.VersionTLS12
			v.high = max(v.high, tls.VersionTLS12)
		case strings.EqualFold(name, "TLSv1.3"):
			v.high = tls.VersionTLS13
			v.low = cmp.Or(v.low, tls.VersionTLS13)
		default:
			return versions{}, oldProtocol(prefix+"enabledProtocols", name)
		}
	}
	return v, nil
}

func oldProtocol(key, name string) error {
	return fmt.Errorf("%s: %s is not spoken here: write TLSv1.3, TLSv1.2 or both", key, name)
}

// suites is a selection of cipher suites.
type suites struct {
	ids     []uint16 // for TLS 1.2; nil leaves the choice to Go
	weak    []string // those of them that Go considers insecure
	unknown []string // names that Go does not support
}

// renegotiationInfo is in Java's lists of suites, but is not a suite. It signals secure
// renegotiation, and Go does not renegotiate.
const renegotiationInfo = "TLS_EMPTY_RENEGOTIATION_INFO_SCSV"

// parseSuites parses Java's names, which are the standard names except for an old SSL_ prefix. The
// suites of TLS 1.3 cannot be selected individually. Without any of them TLS 1.3 is disabled, and
// with only them TLS 1.2 is. Names that Go does not support are ignored if at least one other
// remains, because fewer suites are not less secure.
func parseSuites(key string, names []string, v versions) (suites, versions, error) {
	if len(names) == 0 {
		return suites{}, v, nil
	}
	var out suites
	modern := false
	for _, name := range names {
		s, weak := findSuite(name)
		switch {
		case strings.EqualFold(name, renegotiationInfo):
		case s == nil:
			out.unknown = append(out.unknown, name)
		case slices.Equal(s.SupportedVersions, []uint16{tls.VersionTLS13}):
			modern = true
		default:
			out.ids = append(out.ids, s.ID)
			if weak {
				out.weak = append(out.weak, s.Name)
			}
		}
	}
	if len(out.ids) == 0 && !modern {
		return suites{}, v, fmt.Errorf("%s: none of these suites is known here: %s: add one of %s", key,
			strings.Join(names, ", "), strings.Join(suiteNames(), ", "))
	}
	if !modern {
		v.high = min(v.high, tls.VersionTLS12)
	}
	if len(out.ids) == 0 {
		v.low = max(v.low, tls.VersionTLS13)
	}
	if v.low > v.high {
		return suites{}, v, fmt.Errorf("%s: none of these suites is of a version of TLS that is enabled: add one, or change enabledProtocols", key)
	}
	return out, v, nil
}

func findSuite(name string) (s *tls.CipherSuite, weak bool) {
	name = strings.ToUpper(name)
	if rest, old := strings.CutPrefix(name, "SSL_"); old {
		name = "TLS_" + rest
	}
	same := func(s *tls.CipherSuite) bool {
		return s.Name == name || s.Name == name+"_SHA256" && strings.Contains(name, "CHACHA20")
	}
	if i := slices.IndexFunc(tls.CipherSuites(), same); i >= 0 {
		return tls.CipherSuites()[i], false
	}
	if i := slices.IndexFunc(tls.InsecureCipherSuites(), same); i >= 0 {
		return tls.InsecureCipherSuites()[i], true
	}
	return nil, false
}

func suiteNames() []string {
	return lists.Map(tls.CipherSuites(), func(s *tls.CipherSuite) string { return s.Name })
}
