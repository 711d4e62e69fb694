package compare

import (
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// JMXTable is the page that has the metric for each JMX attribute.
const JMXTable = "https://github.com/zkctl/zkctl/blob/main/docs/monitoring/jmx.md"

const (
	jmxFlag = "com.sun.management.jmxremote"
	noJMX   = "zkctl has no JMX; it has metrics for Prometheus, and the word mntr"
	onlyJVM = "only Java reads it"
)

// UsesJMX reports whether other programs could read the old server's JMX attributes: through a port, or an agent. Apache's
// scripts turn on local access by default, so that does not count.
func UsesJMX(old Config, jvm []string) bool {
	return slices.ContainsFunc(old.Flags, func(p config.Property) bool { return opensJMX(p.Key) }) || slices.ContainsFunc(jvm, isJMXAgent)
}

func opensJMX(flag string) bool {
	return flag == jmxFlag+".port" || flag == "com.sun.management.config.file"
}

func isAgent(option string) bool {
	return among(option, "-javaagent:* -agentlib:* -agentpath:* -Xrun*")
}

func isJMXAgent(option string) bool {
	name, _, _ := strings.Cut(strings.ToLower(option), "=")
	return isAgent(option) && (strings.Contains(name, "jmx") || strings.Contains(name, "jolokia") || strings.Contains(name, "prometheus"))
}

// javaFlag describes a -D option that is for Java or a library, and reports whether it is one.
func (o *oldServer) javaFlag(l line) (Setting, bool) {
	s := Setting{Key: l.name, Value: shown(l.name, l.value), Source: FromFlag, Fate: Meaningless, Note: onlyJVM}
	lost := o.unfollowed(o.Config, l.name)
	switch {
	case l.source != FromFlag || l.key != "":
		return Setting{}, false
	case opensJMX(l.name):
		s.Fate, s.Note = Unsupported, noJMX
	case among(l.name, jmxFlag+"* java.rmi.*"):
		s.Note = "it configures JMX"
	case lost.Name != "":
		s.Fate, s.ClientsNotice, s.Note = Unsupported, true, lost.Problem+"; "+lost.Do
	case among(l.name, "jdk.tls.* com.sun.net.ssl.*") && (o.TLS.Enabled || o.QuorumTLS.Enabled):
		s.Fate, s.Note = Unsupported, "it configures Java's TLS; zkctl has ssl.enabledProtocols and ssl.ciphersuites"
	case among(l.name, "log4j* logback.* kafka.logs.dir zookeeper.auditlog.*"):
		s.Note = "it configures the log of the Java server"
	case !among(l.name, "java.* javax.* jdk.* sun.* com.sun.* user.* file.encoding io.netty.* networkaddress.*"):
		return Setting{}, false
	}
	return s, true
}

// jvmOption describes an option of the JVM other than -D. The arguments of agents and commands may have secrets without
// a name, so it masks all values but numbers.
func jvmOption(option string) Setting {
	name, value, _ := strings.Cut(option, "=")
	if strings.Trim(value, "0123456789.kKmMgG") != "" || secret.Key(name) && value != "" {
		value = secret.Masked
	}
	s := Setting{Key: name, Value: value, Source: FromJVM, Fate: Meaningless, Note: onlyJVM}
	switch {
	case isJMXAgent(option):
		s.Fate, s.Note = Unsupported, noJMX
	case isAgent(option):
		s.Fate, s.Note = Unsupported, "zkctl cannot load agents of Java"
	case among(name, "-Xmx* -XX:MaxHeapSize -XX:MaxRAM*"):
		s.Note = "zkctl has no heap of a fixed size; memoryLimitInMb limits its memory"
	}
	return s
}
