package config

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// tlsSettings are the keys of one kind of connection: prefix is "ssl." or "ssl.quorum.".
func tlsSettings(prefix string, at func(*Config) *TLS) []setting {
	return slices.Concat(
		storeSettings(prefix+"keyStore.", func(c *Config) *Store { return &at(c).KeyStore }),
		storeSettings(prefix+"trustStore.", func(c *Config) *Store { return &at(c).TrustStore }),
		storeSettings(prefix+"client.keyStore.", func(c *Config) *Store { return &at(c).ClientKeyStore }),
		storeSettings(prefix+"server.trustStore.", func(c *Config) *Store { return &at(c).ServerTrustStore }),
		[]setting{
			text(prefix+"protocol", func(c *Config) *string { return &at(c).Protocol }),
			list(prefix+"enabledProtocols", func(c *Config) *[]string { return &at(c).EnabledProtocols }),
			list(prefix+"ciphersuites", func(c *Config) *[]string { return &at(c).CipherSuites }),
			text(prefix+"context.supplier.class", func(c *Config) *string { return &at(c).ContextSupplierClass }),
			javaBool(prefix+"hostnameVerification", func(c *Config) *bool { return &at(c).HostnameVerification }),
			javaBool(prefix+"clientHostnameVerification", func(c *Config) *bool { return &at(c).ClientHostnameVerification }),
			javaBool(prefix+"allowReverseDnsLookup", func(c *Config) *bool { return &at(c).AllowReverseDNSLookup }),
			javaBool(prefix+"crl", func(c *Config) *bool { return &at(c).CRL }),
			javaBool(prefix+"ocsp", func(c *Config) *bool { return &at(c).OCSP }),
			choice(prefix+"clientAuth", []string{"none", "want", "need"}, func(c *Config) *string { return &at(c).ClientAuth }),
			atLeast(millis(prefix+"handshakeDetectionTimeoutMillis", 1, func(c *Config) *time.Duration { return &at(c).HandshakeDetectionTimeout }), func(*Config) {}),
		})
}

func storeSettings(prefix string, at func(*Config) *Store) []setting {
	return []setting{
		text(prefix+"location", func(c *Config) *string { return &at(c).Location }),
		text(prefix+"password", func(c *Config) *string { return &at(c).Password }),
		text(prefix+"passwordPath", func(c *Config) *string { return &at(c).PasswordPath }),
		choice(prefix+"type", []string{"JKS", "PEM", "PKCS12", "BCFKS"}, func(c *Config) *string { return &at(c).Type }),
	}
}

func securitySettings() []setting {
	return slices.Concat(
		tlsSettings("ssl.", func(c *Config) *TLS { return &c.TLS }),
		tlsSettings("ssl.quorum.", func(c *Config) *TLS { return &c.QuorumTLS }),
		[]setting{
			javaBool("client.portUnification", func(c *Config) *bool { return &c.TLS.PortUnification }),
			javaBool("client.certReload", func(c *Config) *bool { return &c.TLS.CertReload }),
			orDefault(number("netty.server.outstandingHandshake.limit", math.MinInt32, math.MaxInt32, func(c *Config) *int { return &c.TLS.OutstandingHandshakes })),
			text("ssl.authProvider", func(c *Config) *string { return &c.TLS.AuthProvider }),
			text("ssl.sslProvider", func(c *Config) *string { return &c.TLS.Provider }),
			strictBool("sslQuorum", func(c *Config) *bool { return &c.QuorumTLS.Enabled }),
			strictBool("portUnification", func(c *Config) *bool { return &c.QuorumTLS.PortUnification }),
			strictBool("sslQuorumReloadCertFiles", func(c *Config) *bool { return &c.QuorumTLS.CertReload }),
			javaBool("fips-mode", func(c *Config) *bool { return &c.FIPSMode }),
			text("X509AuthenticationProvider.superUser", func(c *Config) *string { return &c.X509SuperUser }),
			javaBool("IPAuthenticationProvider.usexforwardedfor", func(c *Config) *bool { return &c.Admin.UseXForwardedFor }),
			javaBool("enforce.auth.enabled", func(c *Config) *bool { return &c.EnforceAuthEnabled }),
			list("enforce.auth.schemes", func(c *Config) *[]string { return &c.EnforceAuthSchemes }),
			javaBool("enableEagerACLCheck", func(c *Config) *bool { return &c.EagerACLCheck }),
			text("ensembleAuthName", func(c *Config) *string { return &c.EnsembleAuthName }),
		}, saslSettings())
}

func saslSettings() []setting {
	return []setting{
		text("java.security.auth.login.config", func(c *Config) *string { return &c.SASL.JAASFile }),
		text("sasl.serverconfig", func(c *Config) *string { return &c.SASL.ServerContext }),
		javaBool("allowSaslFailedClients", func(c *Config) *bool { return &c.SASL.AllowFailedClients }),
		javaBool("sasl.acceptDigestLogin", func(c *Config) *bool { return &c.SASL.AcceptDigestLogin }),
		text("letAnySaslUserDoX", func(c *Config) *string { return &c.SASL.AnyUser }),
		text("SASLAuthenticationProvider.superPassword", func(c *Config) *string { return &c.SASL.SuperPassword }),
		javaBool("sessionRequireClientSASLAuth", func(c *Config) *bool { return &c.SASL.RequireClientAuth }),
		text("java.security.krb5.conf", func(c *Config) *string { return &c.SASL.KerberosFile }),
		text("security.auth_to_local", func(c *Config) *string { return &c.SASL.AuthToLocal }),
		javaBool("requireKerberosConfig", func(c *Config) *bool { return &c.SASL.RequireKerberosConfig }),
		javaBool("kerberos.removeHostFromPrincipal", func(c *Config) *bool { return &c.SASL.RemoveHost }),
		javaBool("kerberos.removeRealmFromPrincipal", func(c *Config) *bool { return &c.SASL.RemoveRealm }),
		javaBool("kerberos.canonicalizeHostNames", func(c *Config) *bool { return &c.SASL.CanonicalizeHostNames }),
		strictBool("quorum.auth.enableSasl", func(c *Config) *bool { return &c.QuorumAuth.EnableSasl }),
		strictBool("quorum.auth.learnerRequireSasl", func(c *Config) *bool { return &c.QuorumAuth.LearnerRequireSasl }),
		strictBool("quorum.auth.serverRequireSasl", func(c *Config) *bool { return &c.QuorumAuth.ServerRequireSasl }),
		text("quorum.auth.learner.saslLoginContext", func(c *Config) *string { return &c.QuorumAuth.LearnerContext }),
		text("quorum.auth.server.saslLoginContext", func(c *Config) *string { return &c.QuorumAuth.ServerContext }),
		text("quorum.auth.kerberos.servicePrincipal", func(c *Config) *string { return &c.QuorumAuth.ServicePrincipal }),
	}
}

func adminSettings() []setting {
	return []setting{
		trueUnless("admin.enableServer", "false", func(c *Config) *bool { return &c.Admin.Enabled }),
		text("admin.serverAddress", func(c *Config) *string { return &c.Admin.Address }),
		orDefault(number("admin.serverPort", 0, maxPort, func(c *Config) *int { return &c.Admin.Port })),
		text("admin.commandURL", func(c *Config) *string { return &c.Admin.CommandURL }),
		orDefault(millis("admin.idleTimeout", math.MinInt32, func(c *Config) *time.Duration { return &c.Admin.IdleTimeout })),
		orDefault(number("admin.httpVersion", 10, 11, func(c *Config) *int { return &c.Admin.HTTPVersion })),
		javaBool("admin.portUnification", func(c *Config) *bool { return &c.Admin.PortUnification }),
		javaBool("admin.forceHttps", func(c *Config) *bool { return &c.Admin.ForceHTTPS }),
		javaBool("admin.needClientAuth", func(c *Config) *bool { return &c.Admin.NeedClientAuth }),
		orDefault(millis("admin.rateLimiterIntervalInMS", 0, func(c *Config) *time.Duration { return &c.Admin.RateLimiterInterval })),
		javaBool("admin.snapshot.enabled", func(c *Config) *bool { return &c.Admin.SnapshotEnabled }),
		javaBool("admin.restore.enabled", func(c *Config) *bool { return &c.Admin.RestoreEnabled }),
		javaBool("admin.page.enabled", func(c *Config) *bool { return &c.Admin.PageEnabled }),
		{name: "metricsProvider.className", set: setMetricsProvider, get: func(c *Config) string { return c.Metrics.ClassName }},
		text("metricsProvider.httpHost", func(c *Config) *string { return &c.Metrics.Host }),
		number("metricsProvider.httpPort", -1, maxPort, func(c *Config) *int { return &c.Metrics.Port }),
		javaBool("metricsProvider.exportJvmInfo", func(c *Config) *bool { return &c.Metrics.ExportRuntime }),
		javaBool("audit.enable", func(c *Config) *bool { return &c.AuditEnabled }),
		text("auditlog.file", func(c *Config) *string { return &c.AuditFile }),
		text("audit.impl.class", func(c *Config) *string { return &c.AuditClass }),
	}
}

// metricsTLSSettings are the keys for metrics with HTTPS. Source: PrometheusMetricsProvider.java.
func metricsTLSSettings() []setting {
	const prefix = "metricsProvider.ssl."
	return slices.Concat(
		storeSettings(prefix+"keyStore.", func(c *Config) *Store { return &c.MetricsTLS.KeyStore }),
		storeSettings(prefix+"trustStore.", func(c *Config) *Store { return &c.MetricsTLS.TrustStore }),
		[]setting{
			number("metricsProvider.httpsPort", -1, maxPort, func(c *Config) *int { return &c.MetricsSecurePort }),
			list(prefix+"enabledProtocols", func(c *Config) *[]string { return &c.MetricsTLS.EnabledProtocols }),
			list(prefix+"ciphersuites", func(c *Config) *[]string { return &c.MetricsTLS.CipherSuites }),
			{name: prefix + "need.client.auth", set: setMetricsClientAuth, get: func(c *Config) string { return strconv.FormatBool(c.MetricsTLS.ClientAuth == "need") }},
		})
}

// setMetricsClientAuth refuses a mistyped value, which Apache takes for false.
func setMetricsClientAuth(c *Config, v string) *complaint {
	need := true
	bad := strictBool("", func(*Config) *bool { return &need }).set(c, v)
	if c.MetricsTLS.ClientAuth = "need"; !need {
		c.MetricsTLS.ClientAuth = "none"
	}
	return bad
}

// setMetricsProvider refuses a class that is not there, as Apache does
// (MetricsProviderBootstrap.java): without that, metrics would be missing when they
// are needed.
func setMetricsProvider(c *Config, v string) *complaint {
	provider := Metrics{ClassName: v}
	if !provider.Prometheus() && v != metricsClasses+"impl.DefaultMetricsProvider" && v != metricsClasses+"impl.NullMetricsProvider" {
		return &complaint{
			fmt.Sprintf("there is no class %q here, and Java classes cannot be loaded", v),
			"write metricsProvider.className=" + prometheusProvider + " to serve metrics for Prometheus, or remove the line",
		}
	}
	c.Metrics.ClassName = v
	return nil
}

const (
	metricsClasses     = "org.apache.zookeeper.metrics."
	prometheusProvider = metricsClasses + "prometheus.PrometheusMetricsProvider"
)

// collections are keys of which each stands for one element of a list.
func collections() []string { return []string{"authProvider.", "superUser."} }

func isCollected(key string) bool {
	return key == "superUser" || slices.ContainsFunc(collections(), func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// collect fills the lists from the keys of the file.
func (c *Config) collect() {
	for key, value := range c.Raw {
		switch {
		case strings.HasPrefix(key, "authProvider."):
			c.AuthProviders = append(c.AuthProviders, Pair{key, value})
		case isCollected(key):
			c.SuperUsers = append(c.SuperUsers, value)
		}
	}
	slices.SortFunc(c.AuthProviders, func(a, b Pair) int { return strings.Compare(a.Key, b.Key) })
	slices.Sort(c.SuperUsers)
}

// list is words separated by commas.
func list(name string, field func(*Config) *[]string) setting {
	return setting{name: name, text: true, set: func(c *Config, v string) *complaint {
		*field(c) = nil
		for word := range strings.SplitSeq(v, ",") {
			if word = trim(word); word != "" {
				*field(c) = append(*field(c), word)
			}
		}
		return nil
	}, get: func(c *Config) string { return strings.Join(*field(c), ",") }}
}

// choice is one of the words, in any case; "" is the default. Apache does not start with another.
func choice(name string, words []string, field func(*Config) *string) setting {
	return setting{name: name, set: func(c *Config, v string) *complaint {
		i := slices.IndexFunc(words, func(w string) bool { return strings.EqualFold(w, v) })
		if i < 0 && v != "" {
			return &complaint{fmt.Sprintf("%q is none of %s", v, strings.Join(words, ", ")), "write one of them"}
		}
		if i >= 0 {
			*field(c) = words[i]
		}
		return nil
	}, get: func(c *Config) string { return *field(c) }}
}

func hasSuffixFold(s, suffix string) bool {
	return len(s) >= len(suffix) && strings.EqualFold(s[len(s)-len(suffix):], suffix)
}
