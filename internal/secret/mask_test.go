package secret

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// masked returns the text after a Masker, which receives it in small parts.
func masked(t *testing.T, form Form, secrets *Known, text string) (string, *Masker) {
	t.Helper()
	var out bytes.Buffer
	m := NewMasker(&out, form, secrets)
	for i := 0; i < len(text); i += 7 {
		_, err := m.Write([]byte(text[i:min(i+7, len(text))]))
		testutil.Must(t, err)
	}
	testutil.Must(t, m.Close())
	return out.String(), m
}

func TestMask(t *testing.T) {
	const x = Masked
	for _, c := range []struct {
		name string
		form Form
		text string
		want string
	}{
		{"zoo.cfg", Settings, "dataDir=/d\nssl.keyStore.password=a b\r\nssl.keyStore.passwordPath=/p\nssl.trustStore.password : x\n", "dataDir=/d\nssl.keyStore.password=" + x + "\r\nssl.keyStore.passwordPath=/p\nssl.trustStore.password : " + x + "\n"},
		{"a space separates", Settings, "ssl.keyStore.password a b\n# The password of the key\n", "ssl.keyStore.password " + x + "\n# The password of the key\n"},
		{"in two lines", Settings, "x.superPassword=abc\\\n  def\\\n  ghi\ntickTime=2\n", "x.superPassword=" + x + "\n" + x + "\n" + x + "\ntickTime=2\n"},
		{"without a value", Settings, "ssl.keyStore.password=\ntickTime=2", "ssl.keyStore.password=\ntickTime=2"},
		{"a comment", Settings, "#ssl.keyStore.password=abc\n", "#ssl.keyStore.password=" + x + "\n"},
		{"flags of a JVM", Settings, `SERVER_JVMFLAGS="-Xmx1g -Dzookeeper.ssl.keyStore.password=\"a b\" -Dx=1"`, `SERVER_JVMFLAGS="-Xmx1g -Dzookeeper.ssl.keyStore.password=` + x},
		{"superDigest", Settings, "-Dzookeeper.DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=\n", "-Dzookeeper.DigestAuthenticationProvider.superDigest=" + x + "\n"},
		{"an option", Settings, "tool --password abc --x\nAPI_KEY=5\n", "tool --password " + x + " --x\nAPI_KEY=" + x + "\n"},
		{"inventory", YAML, "config:\n  ssl.keyStore.password: abc\n  tickTime: 2\n  'ssl.trustStore.password': |\n    one\n\n    two\n  x: 1\n", "config:\n  ssl.keyStore.password: " + x + "\n  tickTime: 2\n  'ssl.trustStore.password': " + x + "\n    " + x + "\n\n    " + x + "\n  x: 1\n"},
		{"inventory, the value below", YAML, "- password:\n    abc\n  x: 1\n- password: a\n   b\n  x: 1\n", "- password:\n    " + x + "\n  x: 1\n- password: " + x + "\n   " + x + "\n  x: 1\n"},
		{"inventory, in one line", YAML, "config: {ssl.keyStore.password: abc, x: 1}\n", "config: {ssl.keyStore.password: " + x + "\n"},
		{"log", Prose, `level=INFO msg="a" password=abc x=1 token="a b" y=2`, `level=INFO msg="a" password=` + x + ` x=1 token=` + x + ` y=2`},
		{"JSON", Prose, `{"ssl.keyStore.password": "a, b", "x": 1, "t": "{\"secret\":\"q r\",\"x\":1}"}`, `{"ssl.keyStore.password": ` + x + `, "x": 1, "t": "{\"secret\":` + x + `,\"x\":1}"}`},
		{"ACL", Prose, `acl=digest,'kafka:D/InIHSb7yEEbrWz8b9l71RjZJU=:cdrwa`, `acl=digest,'kafka:` + x + `:cdrwa`},
		{"login", Prose, `with digest:super:hush and`, `with digest:super:` + x + ` and`},
		{"JAAS", Prose, `org.apache.zookeeper.server.auth.DigestLoginModule required user_super="adm in" user_bob="b";`, `org.apache.zookeeper.server.auth.DigestLoginModule required user_super=` + x + ` user_bob=` + x + `;`},
		{"a JAAS user with the name of a file", Prose, `user_profile="b";`, `user_profile=` + x + `;`},
		{"the file with a password", YAML, "'ssl.keyStore.passwordPath': /p\n{keyPasswordFile: p}\n", "'ssl.keyStore.passwordPath': /p\n{keyPasswordFile: p}\n"},
		{"URL", Prose, "proxy http://bob:pw@host:80/ and http://host:80/", "proxy http://" + x + "@host:80/ and http://host:80/"},
		{"header", Prose, "Authorization: Basic abc=\naddauth digest bob:pw", "Authorization: Basic " + x + "\naddauth digest " + x},
		{"private key", Prose, "a\n-----BEGIN RSA PRIVATE KEY-----\nMIIE\nabcd\n-----END RSA PRIVATE KEY-----\nb", "a\n-----BEGIN RSA PRIVATE KEY-----\n" + x + "\n" + x + "\n" + x + "\nb"},
		{"private key in the journal", Prose, "Dec 23 h1 x[7]: -----BEGIN PRIVATE KEY-----\nDec 23 h1 x[7]: MIIE\nDec 23 h1 x[7]: -----END PRIVATE KEY-----\nDec 23 h1 x[7]: b", "Dec 23 h1 x[7]: -----BEGIN PRIVATE KEY-----\n" + x + "\n" + x + "\nDec 23 h1 x[7]: b"},
		{"no private key", Prose, "found no -----BEGIN PRIVATE KEY-----\nlevel=INFO a b\nabcd", "found no -----BEGIN PRIVATE KEY-----\nlevel=INFO a b\nabcd"},
		{"private key in one line", Prose, `k="-----BEGIN PRIVATE KEY-----\nMII\n-----END PRIVATE KEY-----" x=1`, `k="-----BEGIN PRIVATE KEY-----` + x + `" x=1`},
		{"nothing", Prose, "2026-12-23 03:00:00,123 [myid:1] - INFO zxid 0x300000010 /brokers/ids/1 10.0.0.7:4711\n", "2026-12-23 03:00:00,123 [myid:1] - INFO zxid 0x300000010 /brokers/ids/1 10.0.0.7:4711\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, m := masked(t, c.form, new(Known), c.text)
			if got != c.want {
				t.Errorf("%q\nwant %q", got, c.want)
			}
			if (m.Count() > 0) != strings.Contains(c.want, x) {
				t.Errorf("counted %d", m.Count())
			}
		})
	}
}

// A secret that is known from one file is masked in all later ones.
func TestSecretsAreLearned(t *testing.T) {
	s := new(Known)
	masked(t, Settings, s, "dataDir=/d\nssl.keyStore.password=First-Secret1\nssl.quorum.keyStore.password=zookeeper\n")
	if _, m := masked(t, YAML, s, "config: {ssl.trustStore.password: \"Second-Secret2\"}"); len(m.Names()) != 1 || m.Names()[0] != "ssl.trustStore.password" {
		t.Errorf("%q", m.Names())
	}
	got, _ := masked(t, Prose, s, "zookeeper got First-Secret1 and Second-Secret2\n")
	if want := "zookeeper got " + Masked + " and " + Masked + "\n"; got != want {
		t.Errorf("%q", got)
	}
}

func TestLongLine(t *testing.T) {
	got, _ := masked(t, Prose, new(Known), strings.Repeat("x", maxLine+100)+"\npassword=abc")
	if len(got) > maxLine+100 || !strings.HasSuffix(got, "x ... (the line is longer)\npassword="+Masked) {
		t.Errorf("%d bytes: ...%q", len(got), got[max(0, len(got)-60):])
	}
}

func FuzzMask(f *testing.F) {
	f.Add("x.password=", "abc def")
	f.Fuzz(func(t *testing.T, before, value string) {
		if strings.ContainsAny(before+value, "\r\n") {
			return
		}
		for _, form := range []Form{Settings, YAML, Prose} {
			got, _ := masked(t, form, new(Known), "ssl.keyStore.password=Unlikely1234\n"+before+value)
			if strings.Contains(got, "Unlikely1234") {
				t.Errorf("%d: %q", form, got)
			}
		}
	})
}

func BenchmarkMask(b *testing.B) {
	line := []byte("time=2026-12-23T16:32:25.327Z level=INFO msg=role sid=3 role=leading phase=synchronization leader=3 epoch=3 serving=false\n")
	b.SetBytes(int64(len(line)))
	m := NewMasker(io.Discard, Prose, new(Known))
	for b.Loop() {
		_, _ = m.Write(line)
	}
}
