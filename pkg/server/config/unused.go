package config

// checkUnused warns of keys that have no effect without another key, if metrics, an audit log or
// protection would be missing. Apache ZooKeeper does not report them.
func (r *reader) checkUnused() {
	c := r.cfg
	adminTLS := c.Admin.Enabled && (c.Admin.PortUnification || c.Admin.ForceHTTPS)
	for _, u := range []struct {
		key     string
		used    bool
		problem string // the consequence, a clause
		needed  string // the key that is missing, and its value
	}{
		{"metricsProvider.httpPort", c.Metrics.Prometheus() || r.faulty("metricsProvider.className"), "no metrics are served for Prometheus", "metricsProvider.className=" + prometheusProvider},
		{"metricsProvider.httpsPort", c.Metrics.Prometheus() || r.faulty("metricsProvider.className"), "no metrics are served for Prometheus", "metricsProvider.className=" + prometheusProvider},
		{"metricsProvider.ssl.keyStore.location", c.MetricsSecurePort != 0 || r.faulty("metricsProvider.httpsPort"), "metrics are not served with TLS", "metricsProvider.httpsPort=7443"},
		{"auditlog.file", c.AuditEnabled, "there is no audit log", "audit.enable=true"},
		{"enforce.auth.schemes", c.EnforceAuthEnabled, "clients need not authenticate", "enforce.auth.enabled=true"},
		{"ssl.keyStore.location", c.TLS.Enabled || c.Membership().listsSecurePorts() || r.faulty("secureClientPort"), "clients cannot connect with TLS", "secureClientPort=2281"},
		{"ssl.quorum.keyStore.location", c.QuorumTLS.Enabled || c.QuorumTLS.PortUnification || adminTLS || !c.Distributed(), "servers talk to each other without TLS", "sslQuorum=true"},
	} {
		if c.Raw[u.key] != "" && !u.used && !r.faulty(u.key) {
			r.warn(c.lines[u.key], u.key, "has no effect: "+u.problem, "add "+u.needed+", or remove the line")
		}
	}
}
