package compare

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/config"
)

// oldWith returns a standalone server with more lines of zoo.cfg, and with -D options.
func oldWith(text, flags string) Config {
	c := cfg("/old/zoo.cfg", dirs+text)
	c.Flags, _ = config.ParseJVMFlags(flags)
	c.WorkingDir = "/old"
	return c
}

// keeping returns the zoo.cfg of an inventory that adopt wrote.
func keeping(old Config, version string) string {
	text := dirs + "tickTime=2000\n4lw.commands.whitelist=srvr, stat, mntr\n"
	for _, p := range Keep(old, version) {
		text += p.Key + "=" + p.Value + "\n"
	}
	return text
}

func describe(all []Setting) string {
	var b strings.Builder
	for _, s := range all {
		fate := string(s.Fate)
		if s.ClientsNotice {
			fate += "!"
		}
		fmt.Fprintf(&b, "%s %s %s=%s (%s)\n", fate, s.Source, s.Key, s.Value, s.Note)
	}
	return b.String()
}

func TestFates(t *testing.T) {
	const tls = "secureClientPort=2281\n"
	for _, c := range []struct {
		name, version, text, flags string
		then                       string // lines that the user adds to the inventory
		has, lacks, says           []string
	}{
		{name: "the file overrides a flag", version: "3.8.0", text: "snapCount=7\n", flags: "-Dzookeeper.snapCount=5",
			has: says("snapCount=7"), says: says("meaningless -D zookeeper.snapCount=5", "kept zoo.cfg snapCount=7")},
		{name: "the last flag counts", version: "3.8.0", flags: "-Djute.maxbuffer=2000 -Djute.maxbuffer=0x400000", has: says("jute.maxbuffer=4194304")},
		{name: "only a flag", version: "3.8.0", text: "jute.maxbuffer=5000\nreadonlymode.enabled=true\n", lacks: says("jute", "readonly"),
			says: says("only the option -Djute.maxbuffer")},
		{name: "wrong spellings", version: "3.8.0", text: "zookeeper.skipACL=yes\n", flags: "-DskipACL=yes -Dzookeeper.jute.maxbuffer=5000 -Dzookeeper.maxClientCnxns=1",
			lacks: says("skipACL", "jute", "maxClientCnxns"), says: says("no prefix", "is -Dzookeeper.skipACL", "is -Djute.maxbuffer", "only from zoo.cfg")},
		{name: "values as Apache reads them", version: "3.4.13", text: "quorumListenOnAllIPs=yes\nskipACL=true\n", has: says("quorumListenOnAllIPs=false", "skipACL=no")},
		{name: "keys of later releases", version: "3.4.13", text: "sessionRequireClientSASLAuth=true\nsslQuorum=true\nmaxCnxns=1\n",
			lacks: says("SASL", "ssl", "maxCnxns"), says: says("3.4.13 does not have this key")},
		{name: "an unknown version", text: "sessionRequireClientSASLAuth=true\n", has: says("sessionRequireClientSASLAuth=true")},
		{name: "keys of zkctl", version: "3.9.3", text: "memoryLimitInMb=64\n", lacks: says("memoryLimit")},
		{name: "an ignored key comes into force", version: "3.6.4", text: "enforceQuota=true\n", then: "enforceQuota=true\n", says: says("changed! default enforceQuota=false")},
		{name: "requireClientAuthScheme", version: "3.4.13", text: "requireClientAuthScheme=sasl\n", lacks: says("require", "Require"), says: says("accepts clients without a login")},
		{name: "defaults of 3.4", version: "3.4.13", has: says("tickTime=3000", "whitelist=conf, cons, crst", "admin.enableServer=false", "snapshot.trust.empty=true"),
			says: says("changed default getACL")},
		{name: "before the whitelist", version: "3.4.6", text: "4lw.commands.whitelist=ruok\n", has: says("whitelist=*")},
		{name: "defaults of 3.8", version: "3.8.0", has: says("admin.serverAddress=0.0.0.0", "admin.page.enabled=false", "admin.restore.enabled=false"),
			says: says("kept default 4lw.commands.whitelist=srvr", "kept default exposeLike=3.8.0")},
		{name: "more words", version: "3.8.0", then: "4lw.commands.whitelist=srvr, conf\n", says: says("changed! default 4lw", "would also get conf)")},
		{name: "all that zkctl has", version: "3.8.0", then: "exposeLike=\n", says: says("changed! default exposeLike=3.8.0")},
		{name: "all that a later release has", version: "3.8.0", then: "exposeLike=3.10.0\n", says: says("changed! default exposeLike=3.8.0")},
		{name: "IPv6", version: "3.4.6", flags: "-Djava.net.preferIPv4Stack=true", has: says("preferIPv4Stack=true"), then: "java.net.preferIPv4Stack=false\n", says: says("changed! -D java.net")},
		{name: "all addresses", version: "3.8.0", text: three, then: three + "quorumListenOnAllIPs=true\n", says: says("changed! default quorumListenOnAllIPs", "changed default quorum port")},
		{name: "a new AdminServer", version: "3.4.13", then: "admin.enableServer=true\nadmin.serverAddress=0.0.0.0\n", says: says("changed! default admin.enableServer")},
		{name: "a new AdminServer on loopback", version: "3.4.13", then: "admin.enableServer=true\n", says: says("changed default admin.enableServer")},
		{name: "snapshots", version: "3.9.3", text: "admin.snapshot.enabled=false\n", then: "admin.snapshot.enabled=true\n", says: says("changed! zoo.cfg admin.snapshot")},
		{name: "a new port for metrics", version: "3.8.0", then: "metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider\n", says: says("changed! default metricsProvider")},
		{name: "defaults of 3.10", version: "3.10.0", text: "sslQuorum=true\n", lacks: says("admin.serverAddress"),
			has: says("admin.enableServer=false", "maxNeverUsedIntervalMs=300000", "ssl.quorum.allowReverseDnsLookup=false")},
		{name: "the AdminServer of 3.10", version: "3.10.0", text: "admin.enableServer=true\n", has: says("admin.enableServer=true", "admin.serverAddress=0.0.0.0")},
		{name: "only true starts it", version: "3.10.0", text: "admin.enableServer=yes\n", has: says("admin.enableServer=false"), lacks: says("admin.serverAddress")},
		{name: "keys of 3.10", version: "3.10.0", text: tls + "ssl.server.trustStore.location=ca.pem\nmetricsProvider.httpPort=-1\nmetricsProvider.httpsPort=7443\n",
			has: says("ssl.server.trustStore.location=/old/ca.pem", "httpsPort=7443"), lacks: says("httpPort")},
		{name: "3.9 ignores them", version: "3.9.7", text: "ssl.quorum.server.trustStore.location=/ca.pem\nmetricsProvider.httpsPort=7443\nssl.quorum.clientAuth=want\n",
			has: says("clientAuth=want"), lacks: says("trustStore", "httpsPort", "maxNeverUsed", "admin.enableServer")},
		{name: "revocation by the JVM", version: "3.10.0", text: tls, flags: "-Dcom.sun.net.ssl.checkRevocation=true", says: says("unsupported! -D com.sun.net.ssl.checkRevocation=true (zkctl would accept revoked")},
		{name: "a supplier of TLS", version: "3.10.0", text: tls + "ssl.context.supplier.class=a.B\n", lacks: says("supplier"), says: says("unsupported! zoo.cfg ssl.context.supplier.class")},
		{name: "a supplier of TLS that is off", version: "3.10.0", text: tls + "ssl.quorum.context.supplier.class=a.B\n", says: says("meaningless zoo.cfg ssl.quorum.context")},
		{name: "a factory of its own", version: "3.10.0", flags: "-Dzookeeper.serverCnxnFactory=a.B", says: says("unsupported! -D serverCnxnFactory")},
		{name: "limits of the JVM's TLS", version: "3.10.0", text: "portUnification=true\n", flags: "-Djdk.tls.client.protocols=TLSv1.3 -Djava.security.properties=/a",
			says: says("unsupported! -D jdk.tls.client.protocols", "unsupported! -D java.security.properties")},
		{name: "a proxy", version: "3.9.5", text: "IPAuthenticationProvider.usexforwardedfor=true\n", says: says("changed default X-Forwarded-For")},
		{name: "a local AdminServer", version: "3.8.0", text: "admin.serverAddress=127.0.0.1\n", lacks: says("admin.page")},
		{name: "a required login opens no words", version: "3.8.0", flags: "-Dzookeeper.sessionRequireClientSASLAuth=true", has: says("whitelist=srvr\n")},
		{name: "3.5.3 has TTL znodes", version: "3.5.3-beta", has: says("extendedTypesEnabled=true", "emulate353TTLNodes=true")},
		{name: "a login is dropped", version: "3.8.0", flags: "-Dzookeeper.sessionRequireClientSASLAuth=true", then: "sessionRequireClientSASLAuth=false\n",
			says: says("changed! -D sessionRequireClientSASLAuth=true")},
		{name: "the same login in other words", version: "3.8.0", text: "sessionRequireClientSASLAuth=true\n",
			then: "sessionRequireClientSASLAuth=false\nenforce.auth.enabled=true\nenforce.auth.schemes=sasl\n", says: says("kept zoo.cfg sessionRequire")},
		{name: "more room", version: "3.8.0", then: "maxClientCnxns=0\nsnapCount=10\n", says: says("changed default maxClientCnxns=60")},
		{name: "less room", version: "3.8.0", text: "maxClientCnxns=0\n", then: "maxClientCnxns=60\n", says: says("changed! zoo.cfg maxClientCnxns=0")},
		{name: "fewer words", version: "3.4.13", then: "4lw.commands.whitelist=mntr\n", says: says("changed! default 4lw")},
		{name: "a provider of its own", version: "3.8.0", text: "authProvider.1=com.example.Mine\n", lacks: says("Mine"), says: says("unsupported! zoo.cfg authProvider.1")},
		{name: "revocation", version: "3.8.0", text: tls + "ssl.crl=true\n", lacks: says("crl"), says: says("unsupported! zoo.cfg ssl.crl")},
		{name: "old protocols", version: "3.8.0", text: tls + "ssl.enabledProtocols=TLSv1.1,TLSv1.2\n", has: says("Protocols=TLSv1.2\n"), says: says("changed! zoo.cfg ssl.enabledProtocols")},
		{name: "relative files", version: "3.8.0", text: tls + "ssl.keyStore.location=k.jks\n", flags: "-Djava.security.auth.login.config==file:conf/jaas.conf",
			has: says("location=/old/k.jks", "config=/old/conf/jaas.conf")},
		{name: "secrets", version: "3.8.0", text: "ssl.keyStore.password=hunter2\nmine=hunter2\n", then: "ssl.keyStore.password=hunter22\n",
			flags: "-Dzookeeper.DigestAuthenticationProvider.superDigest=super:hunter2 -Dapp.login=hunter2 -Djavax.net.ssl.keyStorePassword=hunter2",
			has:   says("superDigest=super:hunter2"), says: says("changed! zoo.cfg ssl.keyStore.password", "kept -D Digest", "meaningless -D app.login", "meaningless zoo.cfg mine")},
	} {
		t.Run(c.name, func(t *testing.T) {
			old := oldWith(c.text, c.flags)
			kept := keeping(old, c.version)
			got := describe(Settings(old, nil, c.version, []byte(kept+c.then)))
			missing := func(text string) func(string) bool {
				return func(part string) bool { return !strings.Contains(text, part) }
			}
			if slices.ContainsFunc(c.has, missing(kept)) || slices.ContainsFunc(c.lacks, func(part string) bool { return strings.Contains(kept, part) }) {
				t.Errorf("want %q without %q:\n%s", c.has, c.lacks, kept)
			}
			noticed := strings.Count(strings.Join(c.says, " "), "! ")
			if slices.ContainsFunc(c.says, missing(got)) || strings.Count(got, "! ") != noticed || strings.Contains(got, "hunter2") {
				t.Errorf("want %q, and nothing else that clients notice:\n%s", c.says, got)
			}
		})
	}
}

func TestOwnLine(t *testing.T) {
	old := cfg("/old/zoo.cfg", "dataDir=/zk\n"+strings.Replace(three, "10.0.0.1:2888:3888", "0.0.0.0:2888:3888;10.0.0.1:2182", 1))
	old.ID = 1
	for now, noticed := range map[string]int{"clientPort=2182\nclientPortAddress=10.0.0.1\n": 0, "clientPort=2181\n": 2} {
		if got := describe(Settings(old, nil, "", []byte(now+three))); strings.Count(got, "changed! member list") != noticed || strings.Count(got, "! ") != noticed {
			t.Errorf("with %q, want %d differences:\n%s", now, noticed, got)
		}
	}
}

func TestJVMOptions(t *testing.T) {
	jvm := []string{"-Xmx1g", "-javaagent:/apm.jar=hunter2", "-XX:OnError=curl -u a:hunter2", "-XX:MaxGCPauseMillis=20"}
	local := oldWith("", "-Dcom.sun.management.jmxremote -Dcom.sun.management.jmxremote.local.only=false")
	got := describe(Settings(local, jvm, "", []byte(keeping(local, ""))))
	for _, want := range says("meaningless JVM -Xmx1g", "unsupported JVM -javaagent:/apm.jar=*", "-XX:OnError=*", "Millis=20", "meaningless -D com.sun.management.jmxremote=") {
		if !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("want %q, and no secret:\n%s", want, got)
		}
	}
	if UsesJMX(local, jvm) || !UsesJMX(oldWith("", "-Dcom.sun.management.jmxremote.port=9010"), nil) || !UsesJMX(local, says("-javaagent:/jmx_prometheus_javaagent.jar=7071:a.yaml")) {
		t.Error("only a port or an exporter uses JMX")
	}
}

func TestProtectionsAndPurge(t *testing.T) {
	has := func(text string) change { return old(dirs + three + text) }
	purge := func(keep int) change {
		return func(s *scene) { s.Servers[0].Purge.Enabled, s.Servers[0].Purge.Keep = new(true), keep }
	}
	const login, keeps30 = "sessionRequireClientSASLAuth=true\n", "autopurge.purgeInterval=1\nautopurge.snapRetainCount=30\n"
	check(t, []example{
		{name: "a required login", changes: with(has(login + "snapCount=10\n")), refuses: says("need no login", "{sessionRequireClientSASLAuth: true}"), warns: says("{snapCount: 10}")},
		{name: "dropped on purpose", changes: with(has(login), settings("sessionRequireClientSASLAuth=false\n")), warns: says("sessionRequireClientSASLAuth")},
		{name: "the auth section replaces it", changes: with(has(login), settings("enforce.auth.enabled=true\nenforce.auth.schemes=sasl\n"))},
		{name: "revocation", changes: with(has("sslQuorum=true\nssl.quorum.crl=true\n"), settings("sslQuorum=true\n")), refuses: says("revoked", "ssl.quorum.crl: false")},
		{name: "a supplier of TLS", changes: with(has("sslQuorum=true\nssl.quorum.context.supplier.class=a.B\n"), settings("sslQuorum=true\n")), refuses: says("whom to trust", "old server's files")},
		{name: "an ignored key is copied", changes: with(has("jute.maxbuffer=5000\n"), settings("jute.maxbuffer=5000\n")), warns: says("jute.maxbuffer: 1048575")},
		{name: "autopurge", changes: with(has(keeps30), purge(3)), warns: says("keeps 30 snapshots", "purge: {keep: 30}")},
		{name: "as many", changes: with(has(keeps30), purge(30))},
		{name: "a cleanup job", changes: with(purge(3), dir("/zk/data", func(d *Dir) { d.SnapshotCount = 10 })), warns: says("has 10 snapshots")},
		{name: "no purge", changes: with(has(keeps30))},
	})
}

// FuzzSettings checks that no option is left out, and that each loss has a reason.
func FuzzSettings(f *testing.F) {
	f.Add("snapCount=5\nserver.1=a:1:2\n", "-Dzookeeper.skipACL=yes", "3.4.13")
	f.Add("zookeeper.=\n=\n", "-Dzookeeper. -Dzookeeper.observer.syncEnabled=false", "3.9")
	f.Fuzz(func(t *testing.T, text, flags, version string) {
		old := oldWith(text, flags)
		names := make(map[string]bool)
		for _, p := range old.Flags {
			names[p.Key] = true
		}
		listed := 0
		for _, s := range Settings(old, nil, version, nil) {
			if s.Source == FromFlag {
				listed++
			}
			if s.Fate != Kept && s.Note == "" {
				t.Errorf("no reason: %+v", s)
			}
		}
		if listed < len(names) {
			t.Errorf("%d of %d options are listed", listed, len(names))
		}
	})
}
