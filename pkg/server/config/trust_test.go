package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/apache"
	"github.com/zkctl/zkctl/internal/testutil"
)

const (
	clientTLS = "secureClientPort=2281\n"
	quorumTLS = "sslQuorum=true\n"
)

// refusals returns why a server would not start with more lines of zoo.cfg, and with options of Java.
func refusals(t *testing.T, text, flags string) string {
	t.Helper()
	props, err := ParseJVMFlags(flags)
	testutil.Must(t, err)
	c, _, err := Parse("zoo.cfg", strings.NewReader("dataDir=/d\nclientPort=2181\n"+text), Source{Name: "JVMFLAGS", Java: true, Properties: props})
	all := slices.Concat(c.TLS.Refusals, c.QuorumTLS.Refusals)
	if err != nil {
		all = append(all, err.Error())
	}
	return strings.Join(all, "\n")
}

// TestIgnoredKeysDoNotDecideTrust makes whoever adds a key without an effect decide whether it may be ignored.
func TestIgnoredKeysDoNotDecideTrust(t *testing.T) {
	const refused, forClients = "", "Apache's server does not read it"
	classes := map[string]string{ // why a key may be ignored
		"ssl.context.supplier.class":        refused,
		"ssl.quorum.context.supplier.class": refused,
		"serverCnxnFactory":                 refused,

		"ssl.sslProvider": "each library gets the same stores, protocols and suites",
		"fips-mode":       "true is the default, and hosts are checked as the keys for host names say",
		"netty.server.earlyDropSecureConnectionHandshakes": "it only drops connections to a server that does not serve",
		"metricsProvider.ssl.want.client.auth":             "a client without a certificate is served either way",
		"kerberos.shutdownTimeoutMs":                       "it is a wait at the end",
		"oraclePath":                                       "without it, a quorum needs more votes",
		"watchManagerName":                                 "it chooses a data structure",
		"server.principal":                                 forClients,
		"server.realm":                                     "it says where a server asks for a ticket, not whose tickets it accepts",
		"client.secure":                                    forClients,
		"sasl.client":                                      forClients,
		"sasl.clientconfig":                                forClients,
		"sasl.client.username":                             forClients,
		"sasl.client.canonicalize.hostname":                forClients,
		"sasl.client.allowReverseDnsLookup":                forClients,
		"hostProvider.dnsSrvRefreshIntervalSeconds":        forClients,
	}
	trustLike := regexp.MustCompile(`(?i)ssl|tls|trust|cert|crl|ocsp|revo[ck]|fips|cipher|protocol|x509|store|auth|acl|sasl|kerberos|krb|jaas|` +
		`principal|realm|login|passw|secur|super|verif|hostname|allow|whitelist|provider|supplier|factory|manager|class`)
	for row := range apache.Keys() {
		why, classified := classes[row.Name]
		delete(classes, row.Name)
		switch {
		case row.NoEffect == "" || !trustLike.MatchString(strings.TrimPrefix(row.Name, "metricsProvider.")):
			if classified {
				t.Errorf("%s needs no class", row.Name)
			}
		case !classified:
			t.Errorf("%s may decide about trust: follow it, refuse it in trust.go, or say here why it may be ignored", row.Name)
		case strings.Contains(refusals(t, fmt.Sprintf("%s%s%s=com.example.Mine\n", clientTLS, quorumTLS, row.Name), ""), "cannot load") != (why == refused):
			t.Errorf("%s: want a refusal: %t", row.Name, why == refused)
		}
	}
	for name := range classes {
		t.Errorf("%s is not a key", name)
	}
}

func TestTrustIsRefusedWhereItHasAnEffect(t *testing.T) {
	const (
		store, supplier = "ssl.trustStore.location=/ca.pem\n", "ssl.context.supplier.class=a.B\n"
		revoke, realm   = "-Dcom.sun.net.ssl.checkRevocation=true", "-Djava.security.krb5.realm=A"
	)
	security := func(text string) string {
		return "-Djava.security.properties=" + testutil.TempFile(t, "java.security", text)
	}
	jaas := func(text string) string {
		return "java.security.auth.login.config=" + testutil.TempFile(t, "jaas.conf", text) + "\n"
	}
	for _, c := range []struct{ text, flags, want string }{
		{clientTLS + supplier, "", "ssl.context.supplier.class: names a Java class"},
		{"client.portUnification=true\n", "-Dzookeeper.ssl.context.supplier.class=a.B", "ssl.keyStore.location"},
		{"server.1=a:1:2;;2281\n" + supplier, "", "ssl.context.supplier.class"},
		{quorumTLS + supplier, "", ""},
		{clientTLS + supplier + "ssl.authProvider=x509\n", "", ""},
		{clientTLS + "ssl.quorum.context.supplier.class=a.B\n", "", ""},
		{"portUnification=true\nssl.quorum.context.supplier.class=a.B\n", "", "ssl.quorum.keyStore.location"},
		{"serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory\n", "", ""},
		{"", "-Dzookeeper.serverCnxnFactory=a.B", "serverCnxnFactory"},
		{clientTLS + store, revoke, "revoked"},
		{quorumTLS, revoke, "revoked"},
		{"", revoke, ""},
		{clientTLS + store + "ssl.crl=false\n", revoke, ""},
		{clientTLS + "ssl.clientAuth=none\n", revoke, ""},
		{clientTLS, revoke + " -Dcom.sun.net.ssl.checkRevocation=false", ""},
		{clientTLS, "-Djavax.net.ssl.trustStore=/a.jks", "ssl.trustStore.location"},
		{clientTLS + store, "-Djavax.net.ssl.trustStore=/a.jks", ""},
		{clientTLS + store + quorumTLS, "-Djavax.net.ssl.trustStore=/a.jks", "ssl.quorum.trustStore.location"},
		{clientTLS, "-Djdk.tls.server.protocols=TLSv1.3", "ssl.enabledProtocols"},
		{clientTLS, "-Djdk.tls.server.protocols=TLSv1.2,TLSv1.3 -Djdk.tls.client.protocols=TLSv1.3", ""},
		{clientTLS + "ssl.enabledProtocols=TLSv1.3\n", "-Djdk.tls.server.protocols=TLSv1.3", ""},
		{quorumTLS, "-Djdk.tls.client.cipherSuites=TLS_AES_256_GCM_SHA384", "ssl.quorum.ciphersuites"},
		{clientTLS, "-Djdk.tls.namedGroups=secp384r1", "namedGroups"},
		{clientTLS + "fips-mode=true\nssl.sslProvider=OPENSSL\n", "-Djdk.tls.rejectClientInitiatedRenegotiation=true", ""},
		{clientTLS, security("ocsp.enable = true\n"), "java.security.properties"},
		{clientTLS, security("# ocsp.enable=true\nnetworkaddress.cache.ttl=5\n"), ""},
		{jaas("Server { com.sun.security.auth.module.Krb5LoginModule required; };"), realm, "krb5.conf"},
		{jaas("Server { DigestLoginModule required; };"), realm, ""},
	} {
		if got := refusals(t, c.text, c.flags); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%q with %q: got %q, want %q", c.text, c.flags, got, c.want)
		}
	}
}
