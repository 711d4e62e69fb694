package config

import (
	"slices"
	"strings"
	"sync"
)

// ineffective is a group of Apache's keys that have no effect here, with the reason. A name that
// ends with a dot or an underscore means all names with that prefix.
type ineffective struct {
	reason string
	names  []string
}

// unsupported returns the keys that are read into [Config] but not supported yet. To support one,
// also remove its name here, which removes the warning. None of them protects anything, because
// such a key would have to be refused.
func unsupported() []ineffective {
	return []ineffective{
		{"synchronisations of learners are not limited in number", []string{
			"leader.maxConcurrentSnapSyncs", "leader.maxConcurrentSnapshots", "leader.maxConcurrentDiffSyncs",
		}},
		{"observers always log", []string{"syncEnabled"}},
		{"observers connect to the leader", []string{"observerMasterPort"}},
	}
}

// notApplicable returns the keys that have no meaning for this server, because its design differs
// from Apache's.
func notApplicable() []ineffective {
	return []ineffective{
		{"it tunes threads, buffers or caches of the Java server, which this one does not have", []string{
			"nio.", "netty.", "serverCnxnFactory", "commitProcessor.", "watchManagerName", "watcherCleanThreadsNum",
			"watcherCleanThreshold", "watcherCleanIntervalInSeconds", "maxInProcessingDeadWatchers", "bitHashCacheSize",
			"maxResponseCacheSize", "maxGetChildrenResponseCacheSize", "intBufferStartingSizeBytes",
			"quorum.cnxn.threads.size", "learner.asyncSending", "learner.closeSocketAsync", "leader.closeSocketAsync",
			"leader.ackLoggingFrequency", "follower.skipLearnerRequestToNextProcessor", "messageTracker.",
			"forward_learner_requests_to_commit_processor_disabled", "request_throttler.shutdownTimeout",
			"metricsProvider.numWorkerThreads", "metricsProvider.maxQueueSize", "metricsProvider.workerShutdownTimeoutMs", "leaderConnectDelayDuringRetryMs", "learner.",
			"follower.nodelay", "leader.nodelay", "quorumCnxnTimeoutMs",
			"ssl.sslProvider", "ssl.context.supplier.class", "ssl.quorum.context.supplier.class",
		}},
		{"logging is set with the flags --log-file, --log-format and --log-level", []string{
			"log.dir", "log.file", "log.threshold", "log.maxfilesize", "log.maxbackupindex", "root.logger", "console.threshold",
			"tracelog.dir", "tracelog.file", "jmx.log4j.disable", "auditlog.threshold",
		}},
		{"only clients read it", []string{
			"client.secure", "clientCnxnSocket", "sasl.client", "sasl.clientconfig", "sasl.client.username", "sasl.client.canonicalize.hostname",
			"server.principal", "server.realm", "disableAutoWatchReset", "request.timeout",
			"sasl.client.allowReverseDnsLookup", "shuffleDnsResponse", "hostProvider.dnsSrvRefreshIntervalSeconds",
		}},
		{"no thread renews Kerberos tickets, so a server need not wait for one", []string{"kerberos.shutdownTimeoutMs"}},
		{"hosts in certificates are checked in one way, which suits both modes; Go's FIPS 140-3 module is chosen with GODEBUG=fips140=on", []string{"fips-mode"}},
		{"the port for metrics asks for a certificate only if it needs one", []string{"metricsProvider.ssl.want.client.auth"}},
		{"the port for metrics speaks HTTP/1.1", []string{"metricsProvider.httpVersion"}},
		{"quantiles cover the last five to ten minutes", []string{"metricsProvider.prometheusMetricsSummaryRotateIntervalSeconds"}},
		{"syncs are grouped by what waits while the last one runs, without a timer", []string{
			"flushDelay", "maxWriteQueuePollTime", "maxBatchSize",
		}},
		{"Apache's server does not read it either: the Guide's name for connection_throttle_*", []string{
			"connectionMaxTokens", "connectionTokenFillTime", "connectionTokenFillCount",
			"connectionFreezeTime", "connectionDropIncrease", "connectionDropDecrease", "connectionDecreaseRatio",
		}},
		{"observers connect to the leader", []string{"observerMaster.", "observer.reconnectDelayMs"}},
		{"the leader waits for epochs as long as initLimit allows", []string{"leader.maxTimeToWaitForEpoch"}},
		{"an oracle for two servers is not offered", []string{"oraclePath"}},
		{"the reachability of several addresses is found by dialling them", []string{
			"multiAddress.reachabilityCheckEnabled", "multiAddress.reachabilityCheckTimeoutMs",
		}},
		{"learners join within initLimit", []string{"connectToLearnerMasterLimit"}},
		{"observers look for a leader at once", []string{"observer.election.DelayMs"}},
		{"connections between servers are always kept alive by TCP", []string{"tcpKeepAlive"}},
		{"snapshots hold their last zxid whenever they hold a digest", []string{"serializeLastProcessedZxid.enabled"}},
	}
}

// catalogue has the tables of keys as maps.
type catalogue struct {
	settings map[string]setting
	reasons  map[string]string // reasons why keys have no effect, by name
	families []ineffective     // groups with only the names that are prefixes
}

// allKeys returns the catalogue, which does not change.
var allKeys = sync.OnceValue(newCatalogue)

func newCatalogue() *catalogue {
	c := &catalogue{settings: map[string]setting{}, reasons: map[string]string{}}
	for _, s := range settings() {
		c.settings[s.name] = s
	}
	for _, group := range slices.Concat(unsupported(), notApplicable()) {
		for _, name := range group.names {
			if _, twice := c.reasons[name]; !twice {
				c.reasons[name] = group.reason
			}
		}
		c.families = append(c.families, ineffective{group.reason, slices.DeleteFunc(slices.Clone(group.names), func(n string) bool { return !isPrefix(n) })})
	}
	return c
}

// whyIgnored returns the reason why a key of Apache's has no effect here, and "" for other keys.
func (c *catalogue) whyIgnored(key string) string {
	if reason, ok := c.reasons[key]; ok {
		return reason
	}
	if _, ok := c.settings[key]; ok {
		return ""
	}
	for _, group := range c.families {
		if slices.ContainsFunc(group.names, func(name string) bool { return strings.HasPrefix(key, name) }) {
			return group.reason
		}
	}
	return ""
}

// known reports whether a key is one of Apache's, with or without an effect here.
func (c *catalogue) known(key string) bool {
	_, ok := c.settings[key]
	return ok || isCollected(key) || c.whyIgnored(key) != ""
}

// isPrefix reports whether a name means all names that start with it.
func isPrefix(name string) bool { return strings.HasSuffix(name, ".") || strings.HasSuffix(name, "_") }

// ineffectiveNames returns candidates for "did you mean".
func ineffectiveNames() []string {
	var names []string
	for _, group := range slices.Concat(unsupported(), notApplicable()) {
		names = append(names, group.names...)
	}
	return slices.DeleteFunc(names, isPrefix)
}
