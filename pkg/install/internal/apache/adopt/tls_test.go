package adopt

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/test/pki"
)

func TestFilesForTLS(t *testing.T) {
	ca, other := pki.NewAuthority(t, "ca"), pki.NewAuthority(t, "other")
	for name, c := range map[string]struct {
		setting, hosts string
		trusts         *pki.Authority
		keys, warning  string
	}{
		"a plain port too":      {"clientPort=2181", "a", ca, "", ""},
		"no client certificate": {"ssl.clientAuth=want", "a", ca, "ca", ""},
		"another name":          {"ssl.clientAuth=none", "*.example", ca, "ca serverName", ""},
		"only a common name":    {"ssl.clientAuth=none", "", ca, "ca serverName", ""},
		"another address":       {"ssl.clientAuth=none", "192.0.2.9", ca, "ca serverName", ""},
		"no host name":          {"ssl.clientAuth=none", "", ca, "ca insecureSkipVerify", "will not verify"},
		"a client certificate":  {"", "a", ca, "ca", ""},
		"of another authority":  {"", "a", other, "ca", "set tls.cert"},
	} {
		m := &member{name: "a", line: config.Server{Addresses: []config.Address{{Host: "a"}}}}
		m.in.Properties, _ = config.ParseProperties([]byte("secureClientPort=2281\nssl.keyStore.location=k.pem\nssl.trustStore.location=t.pem\n" + c.setting))
		own := ca.Issue(t, pki.Request{Name: cmp.Or(map[string]string{"no host name": "The Server"}[name], "a"), Hosts: strings.Fields(c.hosts)})
		m.in.Stores = map[string]string{"ssl.keyStore.location": string(own.StorePEM(t)), "ssl.trustStore.location": string(c.trusts.CertPEM())}
		e := &Ensemble{members: []*member{m}, first: m}
		e.readStores()
		var keys []string
		for _, k := range m.tls {
			keys = append(keys, k.key)
		}
		if strings.Join(keys, " ") != c.keys || len(e.tlsWarnings) != min(len(c.warning), 1) || !strings.Contains(fmt.Sprint(e.tlsWarnings), c.warning) {
			t.Errorf("%s: got %v and %v", name, keys, e.tlsWarnings)
		}
		for file, text := range e.Files {
			if strings.Contains(string(text), "PRIVATE KEY") {
				t.Errorf("%s: %s has a private key", name, file)
			}
		}
	}
}
