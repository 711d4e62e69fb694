package config

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/zkctl/zkctl/internal/testutil"
)

// saved returns text in UTF-16 with a byte order mark.
func saved(text string, bigEndian bool) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		hi, lo := byte(unit>>8), byte(unit)
		if !bigEndian {
			hi, lo = lo, hi
		}
		out = append(out, hi, lo)
	}
	return string(out)
}

// TestSavedByEditors parses one configuration as saved by different editors, also on Windows.
func TestSavedByEditors(t *testing.T) {
	clean := three + "snapCount=5000\n"
	want, _, err := parse(t, clean)
	testutil.Must(t, err)
	windows := strings.ReplaceAll(clean, "\n", "\r\n")
	for name, text := range map[string]string{
		"byte order mark": "\ufeff" + windows, "byte order mark before a comment": "\ufeff# ours\n" + clean, "UTF-16LE": saved(windows, false), "UTF-16BE": saved(windows, true),
		"CR at line ends": strings.ReplaceAll(clean, "\n", "\r"), "blanks": strings.ReplaceAll(strings.ReplaceAll(clean, "=", " \t= "), "\n", " \t\n\t "),
		"DOS end-of-file character": windows + "\x1a", "legacy code page in a comment": "# caf\xe9 \x93zk\x94\n" + clean,
	} {
		t.Run(name, func(t *testing.T) {
			got, warnings, err := parse(t, text)
			if err != nil || len(warnings) > 0 || !same(got, want) {
				t.Errorf("%v %v\n%+v", warnings, err, got)
			}
		})
	}
}

// TestTypingMistakes checks that a message shows the value as typed, the cause, and how to correct
// it.
func TestTypingMistakes(t *testing.T) {
	const head = "dataDir=/d\n"
	tests := []struct{ name, text, want string }{
		{"comment after a number", head + "clientPort=2181 # 客户端端口\n", `
E zoo.cfg:2: clientPort: "2181 # 客户端端口" is not a whole number: this file has no comments after a value, so the comment is a part of it; write clientPort=2181, and the comment in a line of its own`},
		{"comment after a path", "dataDir=/d  # data\nclientPort=2181\n", `
W zoo.cfg:1: dataDir: "/d  # data" is used as written: this file has no comments after a value, so the comment is a part of it; write dataDir=/d, and the comment in a line of its own`},
		{"full-width colon", strings.Replace(three, "a:2888:3888", "192.0.2.1：2888：3888", 1), `
E zoo.cfg:5: server.1: "192.0.2.1：2888：3888" does not have the form host:quorumPort:electionPort[:role]: it has ： (U+FF1A), which is not the ASCII :; write server.1=192.0.2.1:2888:3888`},
		{"variable, and keys with the prefix", "tickTime=2000\ndataDir=/var/lib/zookeeper\nclientPort=$ZOOKEEPER_PORT\nzookeeper.set.acl=true\nzookeeper.ssl.keystore.location=/x.jks\n", `
E zoo.cfg:3: clientPort: "$ZOOKEEPER_PORT" is not a whole number: variables are not expanded in this file; write the value itself
W zoo.cfg:4: zookeeper.set.acl: is not a key of zoo.cfg and is ignored; remove the line, or look for the name in the Administrator's Guide
W zoo.cfg:5: zookeeper.ssl.keystore.location: is not a key of zoo.cfg and is ignored; did you mean ssl.keyStore.location?`},
		{"quotes", head + "clientPort=\"2181\"\nreconfigEnabled=“true”\n", `
E zoo.cfg:2: clientPort: "\"2181\"" is not a whole number: this file has no quotes, so they are a part of the value; write clientPort=2181
E zoo.cfg:3: reconfigEnabled: "“true”" is neither true nor false: it has “ (U+201C), which is not the ASCII "; write reconfigEnabled=true`},
		{"no-break spaces", base + "\u00a0tickTime=2000\nsnapCount=5000\u00a0\n", `
W zoo.cfg:3: ` + "\u00a0" + `tickTime: is not a key of zoo.cfg and is ignored: it has a space that is not the ASCII one (U+00A0); write tickTime=2000
W zoo.cfg:4: snapCount: "5000\u00a0" is not a whole number, so the default is used: it has a space that is not the ASCII one (U+00A0); write snapCount=5000`},
		{"full-width equals sign", base + "tickTime＝2000\n", `
W zoo.cfg:3: tickTime＝2000: is not a key of zoo.cfg and is ignored: it has ＝ (U+FF1D), which is not the ASCII =; write tickTime=2000`},
		{"variable in a key", base + "server.1=a:1:2\nserver.${ID}=b:1:2\n", `
E zoo.cfg:4: server.${ID}: the part after the dot is not a server or group number: variables are not expanded in this file; write the number itself`},
		{"ensemble without a port for clients", strings.Replace(three, "clientPort=2181\n", "", 1), `
W zoo.cfg: clientPort: is not set, so no client can connect; add clientPort=2181`},
		{"quotes and letter case in the member list", base + "SERVER.7=a:1:2\ngroup.1=\"1:2\"\nweight.1=2 # more\n", `
E zoo.cfg:4: group.1: "\"1" is not a server number: this file has no quotes, so they are a part of the value; write group.1=1:2
E zoo.cfg:5: weight.1: weight "2 # more" is not a whole number from 0: this file has no comments after a value, so the comment is a part of it; write weight.1=2, and the comment in a line of its own
W zoo.cfg:3: SERVER.7: is not a key of zoo.cfg and is ignored; did you mean server.7?`},
		{"a secret is not shown", base + "ssl.keyStore.password＝hush\nssl.trustStore.password\u00a0=hush\n", `
W zoo.cfg:3: ssl.keyStore.password: is not a key of zoo.cfg and is ignored: it has ＝ (U+FF1D), which is not the ASCII =; write ssl.keyStore.password=...
W zoo.cfg:4: ssl.trustStore.password: is not a key of zoo.cfg and is ignored: it has a space that is not the ASCII one (U+00A0); write ssl.trustStore.password=...`},
		{"quotes around a word that is not a number", head + "clientPort=\"x\"\n", `
E zoo.cfg:2: clientPort: "\"x\"" is not a whole number: this file has no quotes, so they are a part of the value; write digits only, without a unit`},
		{"letters that are not ASCII in a path", "dataDir=/données\nclientPort=2181\n", `
W zoo.cfg:1: dataDir: "/données" is read as "/donnÃ©es": this file is ISO-8859-1, as for Apache ZooKeeper; write dataDir=/donn\u00e9es for what you see, or leave it where files have the other name already`},
		{"quotes and a number sign in a password", base + "ssl.keyStore.password=\"a #b\"\n", ""},
		{"unknown digest algorithm", base + "DigestAuthenticationProvider.digestAlg=MD5\n", `
E zoo.cfg:3: DigestAuthenticationProvider.digestAlg: "MD5" is none of SHA1, SHA-1, SHA, SHA-224, SHA-256, SHA-384, SHA-512, SHA-512/224, SHA-512/256, SHA3-224, SHA3-256, SHA3-384, SHA3-512; write one of them`},
		{"unknown metrics provider", base + "metricsProvider.className=org.apache.zookeeper.metrics.PrometheusProvider\n", `
E zoo.cfg:3: metricsProvider.className: there is no class "org.apache.zookeeper.metrics.PrometheusProvider" here, and Java classes cannot be loaded; write metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider to serve metrics for Prometheus, or remove the line`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			_, warnings, err := parse(t, tt.text)
			if got := findings(warnings, err); got != strings.TrimPrefix(tt.want, "\n") {
				t.Errorf("got:\n%s\nwant:%s", got, tt.want)
			}
		})
	}
}

// TestEmptyClientPortAddress: Java reads an empty address as the loopback address.
func TestEmptyClientPortAddress(t *testing.T) {
	c, warnings, err := parse(t, base+"clientPortAddress=\n")
	if err != nil || c.ClientPortAddress != "127.0.0.1" || !strings.Contains(findings(warnings, err), "W zoo.cfg:3: clientPortAddress: is empty") {
		t.Errorf("%q %v %v", c.ClientPortAddress, warnings, err)
	}
}

// TestSameLoopbackAddressOnSeveralHosts checks that servers on different hosts can have the same
// loopback address for clients, and servers on one host cannot.
func TestSameLoopbackAddressOnSeveralHosts(t *testing.T) {
	lines := func(hosts ...string) string {
		text := "dataDir=/d\ninitLimit=5\nsyncLimit=2\n"
		for i, host := range hosts {
			text += "server." + string(rune('1'+i)) + "=" + host + ":288" + string(rune('1'+i)) + ":3888;127.0.0.1:2181\n"
		}
		return text
	}
	if _, warnings, err := parse(t, lines("zk1", "zk2", "zk3")); err != nil || len(warnings) > 0 {
		t.Error(warnings, err)
	}
	for _, hosts := range [][]string{{"zk1", "zk1", "zk2"}, {"127.0.0.1", "127.0.0.2", "127.0.0.3"}} {
		if _, _, err := parse(t, lines(hosts...)); err == nil || !strings.Contains(err.Error(), "servers 1 and 2 both use 127.0.0.1:2181") {
			t.Errorf("%v: %v", hosts, err)
		}
	}
}

// TestClientPortOfSingleServer checks that a standalone server uses the client port in its server
// line. Apache ZooKeeper 3.9.3 does so if there is a file myid.
func TestClientPortOfSingleServer(t *testing.T) {
	const other = "W zoo.cfg:3: server.1: its port for clients is not that of clientPort=2182, which wins; Apache ZooKeeper does not start; remove one of the two"
	tests := []struct{ name, myid, clientPort, line, at, want string }{
		{"myid has its number", "1\n", "", "localhost:2888:3888;2181", "0.0.0.0:2181", ""},
		{"client part with a host", "1\n", "", "localhost:2888:3888:participant;localhost:2181", "localhost:2181", ""},
		{"no myid", "", "", "localhost:2888:3888;2181", "0.0.0.0:2181", ""},
		{"myid of Debian's package", "replace this text\n", "", "localhost:2888:3888;2181", "0.0.0.0:2181", ""},
		{"myid has another number", "2\n", "", "localhost:2888:3888;2181", ":0",
			"W zoo.cfg:3: server.1: D/myid says 2, so the port for clients of this line is not opened; write 1 to that file, or clientPort=2181 to zoo.cfg"},
		{"same port in clientPort", "1\n", "clientPort=2181", "localhost:2888:3888;127.0.0.1:2181", "127.0.0.1:2181", ""},
		{"another port in clientPort", "1\n", "clientPort=2182", "localhost:2888:3888;2181", ":2182", other},
	}
	for _, tt := range tests {
		for _, dynamic := range []bool{false, true} {
			t.Run(tt.name, func(t *testing.T) {
				dir := t.TempDir()
				if tt.myid != "" {
					write(t, filepath.Join(dir, "myid"), tt.myid)
				}
				text := "dataDir=" + dir + "\n" + tt.clientPort + "\n"
				line, want := "server.1="+tt.line+"\n", tt.want
				if dynamic {
					file := filepath.Join(dir, "zoo.cfg.dynamic")
					write(t, file, line)
					line, want = "dynamicConfigFile="+file+"\n", strings.Replace(want, "W zoo.cfg:3:", "W D/zoo.cfg.dynamic:1:", 1)
				}
				c, _, err := parse(t, text+line)
				testutil.Must(t, err)
				got := strings.ReplaceAll(findings(c.ReadMyID()), dir, "D")
				if at := c.ClientPortAddress + ":" + strconv.Itoa(c.ClientPort); got != want || at != tt.at {
					t.Errorf("the client address is %s, want %s; the messages are:\n%s", at, tt.at, got)
				}
			})
		}
	}
}

// TestJavaIntegers checks the formats of numbers that Apache ZooKeeper reads with
// Integer.getInteger.
func TestJavaIntegers(t *testing.T) {
	for text, want := range map[string]int{"0x200000": 2097152, "0X200000": 2097152, "#200000": 2097152, "010000000": 2097152, "+2097152": 2097152, "2097152": 2097152} {
		flags, _ := ParseJVMFlags("-Djute.maxbuffer=" + text)
		c, warnings, err := Parse("zoo.cfg", strings.NewReader(base), Source{Name: "SERVER_JVMFLAGS", Java: true, Properties: flags})
		if err != nil || len(warnings) > 0 || c.JuteMaxBuffer != want {
			t.Errorf("%s: got %d, %v %v", text, c.JuteMaxBuffer, warnings, err)
		}
	}
	_, warnings, _ := Parse("zoo.cfg", strings.NewReader(base), Source{Name: "-D", Properties: []Property{{Key: "snapCount", Value: "\"5\""}}})
	if got := findings(warnings, nil); got != `W -D: snapCount: "\"5\"" is not a whole number, so the default is used; write digits only, without a unit` {
		t.Errorf("with an invalid value on the command line: %s", got)
	}
	for _, text := range []string{"0x", "0x+5000", "+-5000", "08000", "2m", ""} {
		if n, ok := decodeInteger(text); ok {
			t.Errorf("%q: got %d, want an error", text, n)
		}
	}
	if _, _, err := parse(t, "dataDir=/d\nclientPort=0x885\n"); err == nil {
		t.Error("a hexadecimal clientPort is accepted; Apache ZooKeeper refuses it")
	}
}

// TestNameDynamicFileInUTF16 checks that the result for a zoo.cfg in UTF-16 has only one encoding.
func TestNameDynamicFileInUTF16(t *testing.T) {
	text := NameDynamicFile([]byte(saved(three, false)), "/x/zoo.cfg.dynamic.1", false)
	if got := string(text); got != base+"initLimit=10\nsyncLimit=5\ndynamicConfigFile=/x/zoo.cfg.dynamic.1\n" {
		t.Errorf("got %q", got)
	}
}

// TestMyIDFromWindows reads a file myid that a Windows shell has written.
func TestMyIDFromWindows(t *testing.T) {
	for _, text := range []string{saved("2\r\n", false), "\ufeff2\r\n"} {
		dir := t.TempDir()
		testutil.Must(t, os.WriteFile(filepath.Join(dir, "myid"), []byte(text), 0o600))
		c, _, err := parse(t, strings.Replace(three, "/d", dir, 1))
		testutil.Must(t, err)
		if _, err := c.ReadMyID(); err != nil || c.MyID != 2 {
			t.Errorf("%q: %d, %v", text, c.MyID, err)
		}
	}
}
