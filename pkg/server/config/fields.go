package config

import (
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/apache"
	"github.com/zkctl/zkctl/internal/wire/preference"
)

// fields binds the keys of [apache.Keys] to the fields of c.
//
//nolint:funlen // it is a table
func (c *Config) fields() map[string]field {
	conn, req, sasl, admin := &c.ConnThrottle, &c.RequestThrottle, &c.SASL, &c.Admin
	m := map[string]field{
		"dataDir":                     text(&c.DataDir),
		"dataLogDir":                  text(&c.DataLogDir),
		"snapCount":                   number(&c.SnapCount),
		"snapSizeLimitInKb":           number(&c.SnapSizeLimitInKb),
		"txnLogSizeLimitInKb":         number(&c.TxnLogSizeLimitInKb),
		"preAllocSize":                number(&c.PreAllocSize),
		"commitLogCount":              number(&c.CommitLogCount),
		"forceSync":                   yesNo(&c.ForceSync),
		"fsync.warningthresholdms":    millis(&c.FsyncWarningThreshold),
		"snapshot.trust.empty":        boolean(&c.SnapshotTrustEmpty),
		"digest.enabled":              boolean(&c.DigestEnabled),
		"datadir.autocreate":          boolean(&c.DatadirAutocreate),
		"db.autocreate":               boolean(&c.DBAutocreate),
		"autopurge.snapRetainCount":   number(&c.PurgeRetainCount),
		"autopurge.purgeInterval":     c.custom(setPurgeInterval, func() string { return apache.FormatPurgeInterval(c.PurgeInterval) }),
		"compatibleWith":              c.release(&c.CompatibleWith),
		"snapshot.compression.method": choice(&c.SnapshotCompression),

		"clientPort":                    number(&c.ClientPort),
		"clientPortAddress":             text(&c.ClientPortAddress),
		"secureClientPort":              number(&c.SecureClientPort),
		"secureClientPortAddress":       text(&c.SecureClientPortAddress),
		"localSessionsEnabled":          boolean(&c.LocalSessionsEnabled),
		"localSessionsUpgradingEnabled": boolean(&c.LocalSessionsUpgradingEnabled),
		"readonlymode.enabled":          boolean(&c.ReadOnlyModeEnabled),
		"clientHoldTime":                millis(&c.ClientHoldTime),
		"fastFailover":                  boolean(&c.FastFailover),
		"quorum.checkAddress":           boolean(&c.QuorumCheckAddress),
		preference.Setting:              number(&c.LeaderPriority),
		"clientPortListenBacklog":       number(&c.ClientPortListenBacklog),
		"maxClientCnxns":                number(&c.MaxClientCnxns),
		"maxCnxns":                      number(&c.MaxCnxns),
		"globalOutstandingLimit":        number(&c.GlobalOutstandingLimit),
		"tickTime":                      millis(&c.TickTime),
		"minSessionTimeout":             millis(&c.MinSessionTimeout),
		"maxSessionTimeout":             millis(&c.MaxSessionTimeout),
		"clientTcpKeepAlive":            boolean(&c.ClientTCPKeepAlive),
		"jute.maxbuffer":                number(&c.JuteMaxBuffer),
		"jute.maxbuffer.extrasize":      number(&c.JuteExtraSize),

		"peerType":                           c.custom(setPeerType, func() string { return c.PeerType.String() }),
		"electionAlg":                        c.custom(checkElectionAlg, func() string { return "3" }),
		"dynamicConfigFile":                  text(&c.DynamicConfigFile),
		"initLimit":                          number(&c.InitLimit),
		"syncLimit":                          number(&c.SyncLimit),
		"standaloneEnabled":                  boolean(&c.StandaloneEnabled),
		"leaderServes":                       yesNo(&c.LeaderServes),
		apache.IPv4Key:                       boolean(&c.OnlyIPv4),
		"quorumListenOnAllIPs":               boolean(&c.QuorumListenOnAllIPs),
		"multiAddress.enabled":               boolean(&c.MultiAddressEnabled),
		"cnxTimeout":                         millis(&c.CnxTimeout),
		"electionPortBindRetry":              number(&c.ElectionPortBindRetry),
		"fastleader.minNotificationInterval": millis(&c.MinNotificationInterval),
		"fastleader.maxNotificationInterval": millis(&c.MaxNotificationInterval),
		"reconfigEnabled":                    boolean(&c.ReconfigEnabled),
		"syncEnabled":                        boolean(&c.SyncEnabled),
		"observerMasterPort":                 number(&c.ObserverMasterPort),
		"forceSnapshotSync":                  boolean(&c.ForceSnapshotSync),
		"snapshotSizeFactor":                 ratio(&c.SnapshotSizeFactor),
		"leader.maxConcurrentSnapshots":      number(&c.MaxConcurrentSnapSyncs),
		"leader.maxConcurrentSnapSyncs":      number(&c.MaxConcurrentSnapSyncs),
		"leader.maxConcurrentDiffSyncs":      number(&c.MaxConcurrentDiffSyncs),

		"skipACL": yesNo(&c.SkipACL),
		"DigestAuthenticationProvider.superDigest": text(&c.SuperDigest),
		"DigestAuthenticationProvider.digestAlg":   choice(&c.DigestAlg),
		"DigestAuthenticationProvider.enabled":     boolean(&c.DigestAuthEnabled),
		"extendedTypesEnabled":                     boolean(&c.ExtendedTypesEnabled),
		"emulate353TTLNodes":                       boolean(&c.Emulate353TTLNodes),
		"closeSessionTxn.enabled":                  boolean(&c.CloseSessionTxnEnabled),
		"znode.container.checkIntervalMs":          millis(&c.ContainerCheckInterval),
		"znode.container.maxPerMinute":             number(&c.ContainerMaxPerMinute),
		"znode.container.maxNeverUsedIntervalMs":   millis(&c.ContainerMaxNeverUsed),

		"client.portUnification":                    boolean(&c.TLS.PortUnification),
		"client.certReload":                         boolean(&c.TLS.CertReload),
		"netty.server.outstandingHandshake.limit":   number(&c.TLS.OutstandingHandshakes),
		"ssl.authProvider":                          text(&c.TLS.AuthProvider),
		"ssl.sslProvider":                           text(&c.TLS.Provider),
		"sslQuorum":                                 boolean(&c.QuorumTLS.Enabled),
		"portUnification":                           boolean(&c.QuorumTLS.PortUnification),
		"sslQuorumReloadCertFiles":                  boolean(&c.QuorumTLS.CertReload),
		"fips-mode":                                 boolean(&c.FIPSMode),
		"X509AuthenticationProvider.superUser":      text(&c.X509SuperUser),
		"IPAuthenticationProvider.usexforwardedfor": boolean(&admin.UseXForwardedFor),
		"enforce.auth.enabled":                      boolean(&c.EnforceAuthEnabled),
		"enforce.auth.schemes":                      list(&c.EnforceAuthSchemes),
		"enableEagerACLCheck":                       boolean(&c.EagerACLCheck),
		"ensembleAuthName":                          text(&c.EnsembleAuthName),

		"java.security.auth.login.config":          text(&sasl.JAASFile),
		"sasl.serverconfig":                        text(&sasl.ServerContext),
		"allowSaslFailedClients":                   boolean(&sasl.AllowFailedClients),
		"sasl.acceptDigestLogin":                   boolean(&sasl.AcceptDigestLogin),
		"letAnySaslUserDoX":                        text(&sasl.AnyUser),
		"SASLAuthenticationProvider.superPassword": text(&sasl.SuperPassword),
		"sessionRequireClientSASLAuth":             boolean(&sasl.RequireClientAuth),
		"java.security.krb5.conf":                  text(&sasl.KerberosFile),
		"security.auth_to_local":                   text(&sasl.AuthToLocal),
		"requireKerberosConfig":                    boolean(&sasl.RequireKerberosConfig),
		"kerberos.removeHostFromPrincipal":         boolean(&sasl.RemoveHost),
		"kerberos.removeRealmFromPrincipal":        boolean(&sasl.RemoveRealm),
		"kerberos.canonicalizeHostNames":           boolean(&sasl.CanonicalizeHostNames),
		"quorum.auth.enableSasl":                   boolean(&c.QuorumAuth.EnableSasl),
		"quorum.auth.learnerRequireSasl":           boolean(&c.QuorumAuth.LearnerRequireSasl),
		"quorum.auth.serverRequireSasl":            boolean(&c.QuorumAuth.ServerRequireSasl),
		"quorum.auth.learner.saslLoginContext":     text(&c.QuorumAuth.LearnerContext),
		"quorum.auth.server.saslLoginContext":      text(&c.QuorumAuth.ServerContext),
		"quorum.auth.jaasFile":                     text(&c.QuorumAuth.JAASFile),
		"quorum.auth.kerberos.servicePrincipal":    text(&c.QuorumAuth.ServicePrincipal),

		"connection_throttle_tokens":                number(&conn.Tokens),
		"connection_throttle_fill_time":             millis(&conn.FillTime),
		"connection_throttle_fill_count":            number(&conn.FillCount),
		"connection_throttle_freeze_time":           millis(&conn.FreezeTime),
		"connection_throttle_drop_increase":         ratio(&conn.DropIncrease),
		"connection_throttle_drop_decrease":         ratio(&conn.DropDecrease),
		"connection_throttle_decrease_ratio":        ratio(&conn.DecreaseRatio),
		"connection_throttle_weight_enabled":        boolean(&conn.WeightEnabled),
		"connection_throttle_global_session_weight": number(&conn.GlobalWeight),
		"connection_throttle_local_session_weight":  number(&conn.LocalWeight),
		"connection_throttle_renew_session_weight":  number(&conn.RenewWeight),
		"request_throttle_max_requests":             number(&req.MaxRequests),
		"request_throttle_stall_time":               millis(&req.StallTime),
		"request_throttle_drop_stale":               boolean(&req.DropStale),
		"request_stale_connection_check":            boolean(&req.StaleConnectionCheck),
		"request_stale_latency_check":               boolean(&req.StaleLatencyCheck),
		"throttled_op_wait_time":                    millis(&req.OpWaitTime),
		"largeRequestThreshold":                     number(&req.LargeThreshold),
		"largeRequestMaxBytes":                      number(&req.LargeMaxBytes),
		"multiRead.maxOps":                          number(&c.MultiReadMaxOps),
		"multiRead.maxResponseBytes":                number(&c.MultiReadMaxResponseBytes),
		"enforceQuota":                              boolean(&c.EnforceQuota),
		"memoryLimitInMb":                           memoryLimit(&c.MemoryLimitInMb),
		"nio.sessionlessCnxnTimeout":                millis(&c.SessionlessTimeout),

		"4lw.commands.whitelist":      c.custom(setWhitelist, func() string { return strings.Join(c.Whitelist, ", ") }),
		apache.ExposeKey:              c.release(&c.ExposeLike),
		"4lw.checkACL":                boolean(&c.WordsCheckACL),
		"jvm.pause.monitor":           boolean(&c.PauseMonitor),
		"jvm.pause.info-threshold.ms": millis(&c.PauseInfo),
		"jvm.pause.warn-threshold.ms": millis(&c.PauseWarn),
		"jvm.pause.sleep.time.ms":     millis(&c.PauseSleep),

		"admin.enableServer":            boolean(&admin.Enabled),
		"admin.serverAddress":           text(&admin.Address),
		"admin.serverPort":              number(&admin.Port),
		"admin.commandURL":              text(&admin.CommandURL),
		"admin.idleTimeout":             millis(&admin.IdleTimeout),
		"admin.httpVersion":             number(&admin.HTTPVersion),
		"admin.portUnification":         boolean(&admin.PortUnification),
		"admin.forceHttps":              boolean(&admin.ForceHTTPS),
		"admin.needClientAuth":          boolean(&admin.NeedClientAuth),
		"admin.rateLimiterIntervalInMS": millis(&admin.RateLimiterInterval),
		"admin.snapshot.enabled":        boolean(&admin.SnapshotEnabled),
		"admin.restore.enabled":         boolean(&admin.RestoreEnabled),
		"admin.checkLogin":              boolean(&admin.CheckLogin),
		"admin.page.enabled":            boolean(&admin.PageEnabled),
		"metricsProvider.className":     c.custom(setMetricsProvider, func() string { return c.Metrics.ClassName }),
		"metricsProvider.httpHost":      text(&c.Metrics.Host),
		"metricsProvider.httpPort":      number(&c.Metrics.Port),
		"metricsProvider.exportJvmInfo": boolean(&c.Metrics.ExportRuntime),
		"audit.enable":                  boolean(&c.AuditEnabled),
		"auditlog.file":                 text(&c.AuditFile),
		"audit.impl.class":              text(&c.AuditClass),

		"metricsProvider.httpsPort":            number(&c.MetricsSecurePort),
		"metricsProvider.ssl.enabledProtocols": list(&c.MetricsTLS.EnabledProtocols),
		"metricsProvider.ssl.ciphersuites":     list(&c.MetricsTLS.CipherSuites),
		"metricsProvider.ssl.need.client.auth": c.custom(setMetricsClientAuth, func() string { return strconv.FormatBool(c.MetricsTLS.ClientAuth == "need") }),
	}
	c.TLS.addFields(m, "ssl.")
	c.QuorumTLS.addFields(m, "ssl.quorum.")
	c.MetricsTLS.KeyStore.addFields(m, "metricsProvider.ssl.keyStore.")
	c.MetricsTLS.TrustStore.addFields(m, "metricsProvider.ssl.trustStore.")
	return m
}

func (t *TLS) addFields(m map[string]field, prefix string) {
	t.KeyStore.addFields(m, prefix+"keyStore.")
	t.TrustStore.addFields(m, prefix+"trustStore.")
	t.ClientKeyStore.addFields(m, prefix+"client.keyStore.")
	t.ServerTrustStore.addFields(m, prefix+"server.trustStore.")
	m[prefix+"protocol"] = text(&t.Protocol)
	m[prefix+"enabledProtocols"] = list(&t.EnabledProtocols)
	m[prefix+"ciphersuites"] = list(&t.CipherSuites)
	m[prefix+"context.supplier.class"] = text(&t.ContextSupplierClass)
	m[prefix+"hostnameVerification"] = boolean(&t.HostnameVerification)
	m[prefix+"clientHostnameVerification"] = boolean(&t.ClientHostnameVerification)
	m[prefix+"allowReverseDnsLookup"] = boolean(&t.AllowReverseDNSLookup)
	m[prefix+"crl"] = boolean(&t.CRL)
	m[prefix+"ocsp"] = boolean(&t.OCSP)
	m[prefix+"clientAuth"] = choice(&t.ClientAuth)
	m[prefix+"handshakeDetectionTimeoutMillis"] = millis(&t.HandshakeDetectionTimeout)
}

func (s *Store) addFields(m map[string]field, prefix string) {
	m[prefix+"location"] = text(&s.Location)
	m[prefix+"password"] = text(&s.Password)
	m[prefix+"passwordPath"] = text(&s.PasswordPath)
	m[prefix+"type"] = choice(&s.Type)
}
