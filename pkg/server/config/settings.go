package config

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/apache"
)

// setting is a key that has an effect.
type setting struct {
	name string
	// set stores the value, or returns a complaint with the valid values.
	set func(c *Config, value string) *complaint
	// orDefault is true if Apache ZooKeeper reads the key as a system property and uses the default
	// for an invalid value. An invalid value is then a warning, not a fault.
	orDefault bool
	// text is true if any value is valid, including mistakes.
	text bool
	// get returns the value as in zoo.cfg.
	get func(c *Config) string
}

type complaint struct{ problem, do string }

// settings is the table of all keys with an effect.
func settings() []setting {
	all := slices.Concat(storageSettings(), clientSettings(), ensembleSettings(), rightsSettings(),
		securitySettings(), limitSettings(), monitoringSettings(), adminSettings(), metricsTLSSettings())
	for i := range all {
		if slices.Contains(javaIntegers(), all[i].name) {
			all[i] = javaInteger(all[i])
		}
	}
	return all
}

func storageSettings() []setting {
	return []setting{
		text("dataDir", func(c *Config) *string { return &c.DataDir }),
		text("dataLogDir", func(c *Config) *string { return &c.DataLogDir }),
		atLeast(number("snapCount", 2, math.MaxInt32, func(c *Config) *int { return &c.SnapCount }), func(c *Config) { c.SnapCount = 2 }),
		orDefault(number("snapSizeLimitInKb", math.MinInt64, math.MaxInt64, func(c *Config) *int64 { return &c.SnapSizeLimitInKb })),
		orDefault(number("txnLogSizeLimitInKb", math.MinInt64, math.MaxInt64, func(c *Config) *int64 { return &c.TxnLogSizeLimitInKb })),
		orDefault(number("preAllocSize", 0, math.MaxInt32, func(c *Config) *int64 { return &c.PreAllocSize })),
		atLeast(number("commitLogCount", 500, math.MaxInt32, func(c *Config) *int { return &c.CommitLogCount }), func(c *Config) { c.CommitLogCount = 500 }),
		trueUnless("forceSync", "no", func(c *Config) *bool { return &c.ForceSync }),
		orDefault(millis("fsync.warningthresholdms", 0, func(c *Config) *time.Duration { return &c.FsyncWarningThreshold })),
		javaBool("snapshot.trust.empty", func(c *Config) *bool { return &c.SnapshotTrustEmpty }),
		javaBool("digest.enabled", func(c *Config) *bool { return &c.DigestEnabled }),
		javaBool("datadir.autocreate", func(c *Config) *bool { return &c.DatadirAutocreate }),
		javaBool("db.autocreate", func(c *Config) *bool { return &c.DBAutocreate }),
		number("autopurge.snapRetainCount", math.MinInt32, math.MaxInt32, func(c *Config) *int { return &c.PurgeRetainCount }),
		{name: "autopurge.purgeInterval", set: setPurgeInterval, get: func(c *Config) string { return apache.FormatPurgeInterval(c.PurgeInterval) }},
		{name: "compatibleWith", set: setCompatibleWith, get: func(c *Config) string { return c.CompatibleWith }},
		orDefault(choice("snapshot.compression.method", []string{"gz", "snappy"}, func(c *Config) *string { return &c.SnapshotCompression })),
	}
}

func clientSettings() []setting {
	return []setting{
		number("clientPort", 0, maxPort, func(c *Config) *int { return &c.ClientPort }),
		text("clientPortAddress", func(c *Config) *string { return &c.ClientPortAddress }),
		number("secureClientPort", 0, maxPort, func(c *Config) *int { return &c.SecureClientPort }),
		text("secureClientPortAddress", func(c *Config) *string { return &c.SecureClientPortAddress }),
		strictBool("localSessionsEnabled", func(c *Config) *bool { return &c.LocalSessionsEnabled }),
		strictBool("localSessionsUpgradingEnabled", func(c *Config) *bool { return &c.LocalSessionsUpgradingEnabled }),
		javaBool("readonlymode.enabled", func(c *Config) *bool { return &c.ReadOnlyModeEnabled }),
		millis("clientHoldTime", 0, func(c *Config) *time.Duration { return &c.ClientHoldTime }),
		strictBool("fastFailover", func(c *Config) *bool { return &c.FastFailover }),
		number("clientPortListenBacklog", math.MinInt32, math.MaxInt32, func(c *Config) *int { return &c.ClientPortListenBacklog }),
		number("maxClientCnxns", math.MinInt32, math.MaxInt32, func(c *Config) *int { return &c.MaxClientCnxns }),
		orDefault(number("maxCnxns", math.MinInt32, math.MaxInt32, func(c *Config) *int { return &c.MaxCnxns })),
		orDefault(number("globalOutstandingLimit", 1, math.MaxInt32, func(c *Config) *int { return &c.GlobalOutstandingLimit })),
		millis("tickTime", 1, func(c *Config) *time.Duration { return &c.TickTime }),
		millis("minSessionTimeout", -1, func(c *Config) *time.Duration { return &c.MinSessionTimeout }),
		millis("maxSessionTimeout", -1, func(c *Config) *time.Duration { return &c.MaxSessionTimeout }),
		javaBool("clientTcpKeepAlive", func(c *Config) *bool { return &c.ClientTCPKeepAlive }),
		orDefault(number("jute.maxbuffer", 1024, math.MaxInt32, func(c *Config) *int { return &c.JuteMaxBuffer })),
		atLeast(number("jute.maxbuffer.extrasize", 1024, math.MaxInt32, func(c *Config) *int { return &c.JuteExtraSize }), func(c *Config) { c.JuteExtraSize = 1024 }),
	}
}

func ensembleSettings() []setting {
	return []setting{
		{name: "peerType", set: setPeerType, get: func(c *Config) string { return c.PeerType.String() }},
		{name: "electionAlg", set: checkElectionAlg, get: func(*Config) string { return "3" }},
		text("dynamicConfigFile", func(c *Config) *string { return &c.DynamicConfigFile }),
		number("initLimit", 0, math.MaxInt32, func(c *Config) *int { return &c.InitLimit }),
		number("syncLimit", 0, math.MaxInt32, func(c *Config) *int { return &c.SyncLimit }),
		strictBool("standaloneEnabled", func(c *Config) *bool { return &c.StandaloneEnabled }),
		trueUnless("leaderServes", "no", func(c *Config) *bool { return &c.LeaderServes }),
		strictBool("quorumListenOnAllIPs", func(c *Config) *bool { return &c.QuorumListenOnAllIPs }),
		strictBool("multiAddress.enabled", func(c *Config) *bool { return &c.MultiAddressEnabled }),
		orDefault(millis("cnxTimeout", 1, func(c *Config) *time.Duration { return &c.CnxTimeout })),
		orDefault(number("electionPortBindRetry", 0, math.MaxInt32, func(c *Config) *int { return &c.ElectionPortBindRetry })),
		orDefault(millis("fastleader.minNotificationInterval", 1, func(c *Config) *time.Duration { return &c.MinNotificationInterval })),
		orDefault(millis("fastleader.maxNotificationInterval", 1, func(c *Config) *time.Duration { return &c.MaxNotificationInterval })),
		strictBool("reconfigEnabled", func(c *Config) *bool { return &c.ReconfigEnabled }),
		strictBool("syncEnabled", func(c *Config) *bool { return &c.SyncEnabled }),
		number("observerMasterPort", 0, maxPort, func(c *Config) *int { return &c.ObserverMasterPort }),
		javaBool("forceSnapshotSync", func(c *Config) *bool { return &c.ForceSnapshotSync }),
		orDefault(ratio("snapshotSizeFactor", math.Inf(-1), 1, func(c *Config) *float64 { return &c.SnapshotSizeFactor })),
		orDefault(number("leader.maxConcurrentSnapshots", 1, math.MaxInt32, func(c *Config) *int { return &c.MaxConcurrentSnapSyncs })),
		orDefault(number("leader.maxConcurrentSnapSyncs", 1, math.MaxInt32, func(c *Config) *int { return &c.MaxConcurrentSnapSyncs })),
		orDefault(number("leader.maxConcurrentDiffSyncs", 1, math.MaxInt32, func(c *Config) *int { return &c.MaxConcurrentDiffSyncs })),
	}
}

func rightsSettings() []setting {
	return []setting{
		falseUnless("skipACL", "yes", func(c *Config) *bool { return &c.SkipACL }),
		text("DigestAuthenticationProvider.superDigest", func(c *Config) *string { return &c.SuperDigest }),
		choice("DigestAuthenticationProvider.digestAlg", digestAlgs(), func(c *Config) *string { return &c.DigestAlg }),
		javaBool("DigestAuthenticationProvider.enabled", func(c *Config) *bool { return &c.DigestAuthEnabled }),
		javaBool("extendedTypesEnabled", func(c *Config) *bool { return &c.ExtendedTypesEnabled }),
		javaBool("emulate353TTLNodes", func(c *Config) *bool { return &c.Emulate353TTLNodes }),
		javaBool("closeSessionTxn.enabled", func(c *Config) *bool { return &c.CloseSessionTxnEnabled }),
		orDefault(millis("znode.container.checkIntervalMs", 1, func(c *Config) *time.Duration { return &c.ContainerCheckInterval })),
		orDefault(number("znode.container.maxPerMinute", 1, math.MaxInt32, func(c *Config) *int { return &c.ContainerMaxPerMinute })),
		orDefault(millis("znode.container.maxNeverUsedIntervalMs", 0, func(c *Config) *time.Duration { return &c.ContainerMaxNeverUsed })),
	}
}

// digestAlgs are the hashes of the digest scheme by their Java names.
func digestAlgs() []string {
	return []string{
		"SHA1", "SHA-1", "SHA", "SHA-224", "SHA-256", "SHA-384", "SHA-512", "SHA-512/224", "SHA-512/256",
		"SHA3-224", "SHA3-256", "SHA3-384", "SHA3-512",
	}
}

func monitoringSettings() []setting {
	return []setting{
		{name: "4lw.commands.whitelist", set: setWhitelist, orDefault: true, get: func(c *Config) string { return strings.Join(c.Whitelist, ", ") }},
		strictBool("4lw.checkACL", func(c *Config) *bool { return &c.WordsCheckACL }),
		// Earlier versions ignored these keys, so an invalid value does not prevent the start.
		orDefault(strictBool("jvm.pause.monitor", func(c *Config) *bool { return &c.PauseMonitor })),
		orDefault(millis("jvm.pause.info-threshold.ms", math.MinInt32, func(c *Config) *time.Duration { return &c.PauseInfo })),
		orDefault(millis("jvm.pause.warn-threshold.ms", math.MinInt32, func(c *Config) *time.Duration { return &c.PauseWarn })),
		orDefault(millis("jvm.pause.sleep.time.ms", 1, func(c *Config) *time.Duration { return &c.PauseSleep })),
	}
}

const (
	maxPort  = 65535
	tooSmall = " is too small"
)

// orDefault makes a setting use the default for an invalid value, with a warning.
func orDefault(s setting) setting {
	strict := s.set
	s.orDefault = true
	s.set = func(c *Config, v string) *complaint {
		bad := strict(c, v)
		if bad != nil {
			bad.problem += ", so the default is used"
		}
		return bad
	}
	return s
}

// atLeast is orDefault, but replaces a number that is too small by the minimum.
func atLeast(s setting, raise func(*Config)) setting {
	strict := s.set
	s.orDefault = true
	s.set = func(c *Config, v string) *complaint {
		bad := strict(c, v)
		switch {
		case bad == nil:
		case strings.HasSuffix(bad.problem, tooSmall):
			raise(c)
			bad.problem += ", so the smallest is used"
		default:
			bad.problem += ", so the default is used"
		}
		return bad
	}
	return s
}

func text(name string, field func(*Config) *string) setting {
	return setting{name: name, text: true, set: func(c *Config, v string) *complaint {
		*field(c) = v
		return nil
	}, get: func(c *Config) string { return *field(c) }}
}

func boolText(field func(*Config) *bool) func(*Config) string {
	return func(c *Config) string { return strconv.FormatBool(*field(c)) }
}

// strictBool accepts true or false in any case, like QuorumPeerConfig.parseBoolean.
func strictBool(name string, field func(*Config) *bool) setting {
	return setting{name: name, set: func(c *Config, v string) *complaint {
		switch strings.ToLower(v) {
		case "true", "false":
			*field(c) = strings.EqualFold(v, "true")
			return nil
		}
		return &complaint{fmt.Sprintf("%q is neither true nor false", v), "write true or false"}
	}, get: boolText(field)}
}

// javaBool is true for "true" in any case and false for everything else, like Boolean.parseBoolean.
func javaBool(name string, field func(*Config) *bool) setting {
	return setting{name: name, orDefault: true, set: func(c *Config, v string) *complaint {
		*field(c) = strings.EqualFold(v, "true")
		if *field(c) || strings.EqualFold(v, "false") {
			return nil
		}
		return &complaint{fmt.Sprintf("%q counts as false", v), "write true or false"}
	}, get: boolText(field)}
}

// trueUnless is false for the word off, and true for everything else.
func trueUnless(name, off string, field func(*Config) *bool) setting {
	return setting{name: name, orDefault: true, set: func(c *Config, v string) *complaint {
		*field(c) = v != off
		return checkWord(v, off, *field(c))
	}, get: wordText(off, opposite(off), field)}
}

// falseUnless is true for the word on, and false for everything else.
func falseUnless(name, on string, field func(*Config) *bool) setting {
	return setting{name: name, orDefault: true, set: func(c *Config, v string) *complaint {
		*field(c) = v == on
		return checkWord(v, on, *field(c))
	}, get: wordText(opposite(on), on, field)}
}

// wordText gives the word for false or for true.
func wordText(no, yes string, field func(*Config) *bool) func(*Config) string {
	return func(c *Config) string {
		if *field(c) {
			return yes
		}
		return no
	}
}

// opposite returns the other word of yes and no, or of true and false.
func opposite(word string) string {
	switch word {
	case "yes":
		return "no"
	case "no":
		return "yes"
	case "true":
		return "false"
	}
	return "true"
}

// checkWord complains of a word with a surprising effect.
func checkWord(v, decisive string, result bool) *complaint {
	if slices.Contains([]string{"yes", "no", "true", "false"}, v) && (v == decisive || truthOf(v) == result) {
		return nil
	}
	return &complaint{fmt.Sprintf("%q counts as %t: only %q is recognized, in exactly this spelling", v, result, decisive),
		fmt.Sprintf("write %s to say %t", decisive, !result)}
}

func truthOf(v string) bool { return v == "yes" || v == "true" }

func number[T int | int64](name string, lo, hi int64, field func(*Config) *T) setting {
	return setting{name: name, set: func(c *Config, v string) *complaint {
		n, bad := parseNumber(v, lo, hi)
		if bad == nil {
			*field(c) = T(n)
		}
		return bad
	}, get: func(c *Config) string { return strconv.FormatInt(int64(*field(c)), 10) }}
}

func millis(name string, lo int64, field func(*Config) *time.Duration) setting {
	return duration(name, lo, time.Millisecond, field)
}

func setPurgeInterval(c *Config, v string) *complaint {
	d, ok := apache.ParsePurgeInterval(v)
	if !ok {
		return &complaint{fmt.Sprintf("%q is not an interval", v), "write a number of hours, or one with the unit ms, s, m, h or d"}
	}
	c.PurgeInterval = d
	return nil
}

func duration(name string, lo int64, unit time.Duration, field func(*Config) *time.Duration) setting {
	hi := min(math.MaxInt32, int64(math.MaxInt64/unit))
	return setting{name: name, set: func(c *Config, v string) *complaint {
		n, bad := parseNumber(v, max(lo, -hi), hi)
		if bad == nil {
			*field(c) = time.Duration(n) * unit
		}
		return bad
	}, get: func(c *Config) string { return strconv.FormatInt(int64(*field(c)/unit), 10) }}
}

func parseNumber(v string, lo, hi int64) (int64, *complaint) {
	n, err := strconv.ParseInt(v, 10, 64)
	switch {
	case err != nil:
		return 0, &complaint{fmt.Sprintf("%q is not a whole number", v), "write digits only, without a unit"}
	case n < lo:
		return 0, &complaint{fmt.Sprintf("%d%s", n, tooSmall), fmt.Sprintf("write at least %d", lo)}
	case n > hi:
		return 0, &complaint{fmt.Sprintf("%d is too large", n), fmt.Sprintf("write at most %d", hi)}
	}
	return n, nil
}

// javaIntegers are the keys that Apache reads with Integer.getInteger or
// Long.getLong: they take hexadecimal (0x, #) and octal numbers (0) as well.
func javaIntegers() []string {
	return []string{
		"jute.maxbuffer", "jute.maxbuffer.extrasize", "snapCount", "snapSizeLimitInKb", "txnLogSizeLimitInKb", "fsync.warningthresholdms", "globalOutstandingLimit", "maxCnxns",
		"znode.container.checkIntervalMs", "znode.container.maxPerMinute", "znode.container.maxNeverUsedIntervalMs",
		"electionPortBindRetry", "fastleader.minNotificationInterval", "fastleader.maxNotificationInterval",
		"leader.maxConcurrentSnapSyncs", "leader.maxConcurrentDiffSyncs", "netty.server.outstandingHandshake.limit", "nio.sessionlessCnxnTimeout",
		"connection_throttle_tokens", "connection_throttle_fill_time", "connection_throttle_fill_count", "connection_throttle_freeze_time",
		"connection_throttle_global_session_weight", "connection_throttle_local_session_weight", "connection_throttle_renew_session_weight",
		"request_throttle_max_requests", "request_throttle_stall_time", "throttled_op_wait_time", "largeRequestThreshold", "largeRequestMaxBytes",
		"admin.serverPort", "admin.idleTimeout", "admin.httpVersion", "multiRead.maxOps", "multiRead.maxResponseBytes",
	}
}

// javaInteger makes a setting accept the formats of java.lang.Long.decode.
func javaInteger(s setting) setting {
	decimal := s.set
	s.set = func(c *Config, v string) *complaint {
		if n, ok := decodeInteger(v); ok {
			v = strconv.FormatInt(n, 10)
		}
		return decimal(c, v)
	}
	return s
}

func decodeInteger(text string) (int64, bool) {
	digits, base := strings.TrimLeft(text, "+-"), 10
	sign := text[:len(text)-len(digits)]
	switch {
	case len(sign) > 1:
		return 0, false
	case strings.HasPrefix(digits, "0x"), strings.HasPrefix(digits, "0X"):
		digits, base = digits[2:], 16
	case strings.HasPrefix(digits, "#"):
		digits, base = digits[1:], 16
	case strings.HasPrefix(digits, "0") && len(digits) > 1:
		digits, base = digits[1:], 8
	}
	if strings.ContainsAny(digits, "+-") {
		return 0, false
	}
	n, err := strconv.ParseInt(sign+digits, base, 64)
	return n, err == nil
}

func setPeerType(c *Config, v string) *complaint {
	role, ok := parseRole(v)
	if !ok {
		return &complaint{fmt.Sprintf("%q is not a role", v), "write participant or observer"}
	}
	c.PeerType = role
	return nil
}

func setCompatibleWith(c *Config, v string) *complaint {
	if _, err := apache.ParseVersion(v); err != nil && v != "" {
		return &complaint{err.Error(), "write for instance 3.4.13, or remove the line"}
	}
	c.CompatibleWith = v
	return nil
}

func checkElectionAlg(_ *Config, v string) *complaint {
	if n, err := strconv.Atoi(v); err != nil || n != 3 {
		return &complaint{fmt.Sprintf("election algorithm %q is no longer supported", v), "remove the line, or write 3"}
	}
	return nil
}

// setWhitelist keeps unknown words out and says so; Apache ignores them.
func setWhitelist(c *Config, v string) *complaint {
	var unknown []string
	for word := range strings.SplitSeq(v, ",") {
		switch word = trim(word); {
		case word == "":
		case word == "*" || slices.Contains(words(), word):
			c.Whitelist = append(c.Whitelist, word)
		default:
			unknown = append(unknown, word)
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	return &complaint{fmt.Sprintf("no such word: %s", strings.Join(unknown, ", ")), "write some of " + strings.Join(words(), ", ") + ", or *"}
}

// words are the four-letter words of 3.9 (FourLetterCommands.java).
func words() []string {
	return []string{"conf", "cons", "crst", "dirs", "dump", "envi", "gtmk", "hash", "isro", "mntr", "ruok",
		"srst", "srvr", "stat", "stmk", "wchc", "wchp", "wchs"}
}
