package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

func TestReverseLookupDefaults(t *testing.T) {
	const verify = "ssl.clientHostnameVerification=true\n"
	for _, c := range []struct {
		text                   string
		clients, servers, warn bool
	}{
		{"", false, true, false},
		{"ssl.allowReverseDnsLookup=true\nssl.quorum.allowReverseDnsLookup=false\n", true, false, false},
		{verify, true, true, true},
		{verify + "ssl.allowReverseDnsLookup=false\n", false, true, false},
		{verify + "ssl.allowReverseDnsLookup=true\n", true, true, false},
	} {
		cfg, warnings, err := Parse("zoo.cfg", strings.NewReader("dataDir=/d\nsecureClientPort=2281\nssl.keyStore.location=/s.pem\n"+c.text))
		testutil.Must(t, err)
		warned := strings.Contains(fmt.Sprint(warnings), "allowReverseDnsLookup")
		if cfg.TLS.AllowReverseDNSLookup != c.clients || cfg.QuorumTLS.AllowReverseDNSLookup != c.servers || warned != c.warn {
			t.Errorf("%q: for clients %t, for servers %t, warnings %v", c.text, cfg.TLS.AllowReverseDNSLookup, cfg.QuorumTLS.AllowReverseDNSLookup, warnings)
		}
	}
}
