package jaas

import (
	"encoding/binary"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/zkctl/zkctl/internal/testutil"
)

const example = `
// The server's users.
Server {
    org.apache.zookeeper.server.auth.DigestLoginModule required
    user_super="admin\"secret"  /* in
    two lines */ user_bob=bobsecret
    "user_kazoo"="a;b{c}=d // no comment";
};
/**/ Client { com.sun.security.auth.module.Krb5LoginModule OPTIONAL useKeyTab=true keyTab="${user.home}/x"; };
Empty {};
QuorumLearner { a.B required username="learner" password="t\101b\ttab"; };
Two { a.B required user_a="1"; a.C sufficient user_a="2" user_b="3"; };
`

func TestParse(t *testing.T) {
	f, err := Parse("jaas.conf", []byte(example))
	testutil.Must(t, err)
	if got, want := f.Names(), []string{"Client", "Empty", "QuorumLearner", "Server", "Two"}; !slices.Equal(got, want) {
		t.Errorf("sections %v, want %v", got, want)
	}
	for name, want := range map[string]map[string]string{
		"Server": {"super": `admin"secret`, "bob": "bobsecret", "kazoo": "a;b{c}=d // no comment"},
		"Client": {}, "Empty": {}, "Two": {"a": "2", "b": "3"},
	} {
		s, ok := f.Section(name)
		users, err := s.Users()
		if !ok || err != nil || !reflect.DeepEqual(users, want) {
			t.Errorf("%s: %v, %v, %v; want %v", name, ok, users, err, want)
		}
		if s.Kerberos() != (name == "Client") {
			t.Errorf("%s: Kerberos is %v", name, s.Kerberos())
		}
	}
	s, _ := f.Section("QuorumLearner")
	if user, password, err := s.Login(); user != "learner" || password != "tAb\ttab" || err != nil {
		t.Errorf("%q, %q, %v", user, password, err)
	}
	s, _ = f.Section("Server")
	if o := s.Modules[0].Options[1]; o != (Option{"user_bob", "bobsecret", 6, 18}) {
		t.Errorf("%+v", o)
	}
	if _, _, err := s.Login(); !errors.Is(err, ErrNoLogin) {
		t.Error(err)
	}
	if _, ok := f.Section("server"); ok {
		t.Error("names of sections have one spelling")
	}
}

func TestFaults(t *testing.T) {
	for text, want := range map[string]string{
		"Server":                            "j:1:7: '{' expected after the section's name Server, found the end of the file",
		"Server {\n a.B required x=1; };":   "j:2:17: '1' must be inside double quotes",
		"Server {\n a.B required x=/a; };":  "j:2:17: '/' must be inside double quotes",
		"Server {\n a.B required x=\"1 };":  "j:2:17: missing closing quote on this line",
		"Server {\n a.B required x=\"1\n\"": "j:2:17: missing closing quote on this line",
		"Server { a.B x=1; };":              `j:1:14: required, requisite, sufficient or optional expected, found a word`,
		"Server { a.B required x; };":       "j:1:24: '=' expected after the name of an option, found ';'",
		"Server { a.B required };":          "j:1:23: an option, or ';' after the last one, expected, found '}'",
		"Server { a.B required; }":          "j:1:25: ';' expected after the section Server, found the end of the file",
		"A {};\nA {};":                      "j:2:1: duplicate section A",
		"/* x":                              "j:1:1: comment without end",
		"/*/":                               "j:1:1: comment without end",
		"A { a.B required\u00a0x=1; };":     `j:1:9: required, requisite, sufficient or optional expected, found "required\u00a0x": it has a space that is not the ASCII one (U+00A0)`,
		"# x":                               "j:1:1: '#' must be inside double quotes",
	} {
		if _, err := Parse("j", []byte(text)); err == nil || err.Error() != want {
			t.Errorf("%q: %v\nwant %s", text, err, want)
		}
	}
}

// TestSavedByEditors parses one file as saved by different editors, also on Windows.
func TestSavedByEditors(t *testing.T) {
	want, err := Parse("j", []byte(example))
	testutil.Must(t, err)
	var wide []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + example)) {
		wide = binary.LittleEndian.AppendUint16(wide, unit)
	}
	for name, text := range map[string]string{
		"byte order mark": "\ufeff" + example, "UTF-16": string(wide), "Windows": strings.ReplaceAll(example, "\n", "\r\n"),
		"old Mac": strings.ReplaceAll(example, "\n", "\r"), "end of a DOS file": example + "\x1a",
	} {
		if got, err := Parse("j", []byte(text)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestWarnings(t *testing.T) {
	f, err := Parse("j", []byte("A { a.B required\nuser_a=“secret”\nuser_b=\"caf\xe9\" user_c=\"a“b\" user_d=\"x\u00a0\" user_e=\"\" user_f=\"é\"; };"))
	testutil.Must(t, err)
	want := []string{
		`j:2:1: option user_a: it has “ (U+201C), which is not the ASCII "`,
		"j:3:1: option user_b: the text is not UTF-8: save the file as UTF-8",
		"j:3:28: option user_d: it has a space that is not the ASCII one (U+00A0)",
	}
	if got := f.Warnings(); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestLoginModules(t *testing.T) {
	for class, want := range map[string]string{
		"org.apache.zookeeper.server.auth.DigestLoginModule": "",
		"com.sun.security.auth.module.Krb5LoginModule":       "",
		"org.apache.zookeeper.server.auth.DigestLogonModul":  "; did you mean org.apache.zookeeper.server.auth.DigestLoginModule?",
		"org.apache.zookeeper.auth.DigestLoginModule":        "; did you mean org.apache.zookeeper.server.auth.DigestLoginModule?",
		"DigestLoginModule":                             "; did you mean org.apache.zookeeper.server.auth.DigestLoginModule?",
		"com.sun.security.auth.module.Kerb5LoginModule": "; did you mean com.sun.security.auth.module.Krb5LoginModule?",
		"com.example.MyOwn":                             " ",
	} {
		f, err := Parse("j", []byte("A {\n  "+class+" required user_a=b;\n};"))
		testutil.Must(t, err)
		s, _ := f.Section("A")
		var wanted []string
		if want != "" {
			wanted = []string{"j:2:3: unknown login module " + class + strings.TrimSpace(want)}
		}
		if got := s.Warnings(); !slices.Equal(got, wanted) {
			t.Errorf("%q\nwant %q", got, wanted)
		}
	}
}

func TestJavaProperties(t *testing.T) {
	f, err := Parse("j", []byte("A { a.B required\nuser_a=\"${x}\" username=u password=\"${y}\"; };"))
	testutil.Must(t, err)
	s, _ := f.Section("A")
	if _, err := s.Users(); err == nil || !strings.HasPrefix(err.Error(), "j:2:1: option user_a contains ${") {
		t.Error(err)
	}
	if _, _, err := s.Login(); err == nil || !strings.HasPrefix(err.Error(), "j:2:26: ") {
		t.Error(err)
	}
}

func TestLoad(t *testing.T) {
	path := testutil.TempFile(t, "my jaas.conf", example)
	for _, location := range []string{path, "=" + path, "file:" + path, "file://" + strings.ReplaceAll(path, " ", "%20")} {
		if f, err := Load(location); err != nil || f.Name != path {
			t.Errorf("%s: %v", location, err)
		}
	}
	for _, location := range []string{path + "x", "file:", ""} {
		if _, err := Load(location); err == nil || !strings.Contains(err.Error(), "java.security.auth.login.config") {
			t.Errorf("%s: %v", location, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(example))
	f.Add([]byte("A{b required c=\"\\377\\8\";};"))
	f.Fuzz(func(t *testing.T, text []byte) {
		file, err := Parse("j", text)
		if err != nil {
			if !strings.HasPrefix(err.Error(), "j:") {
				t.Errorf("%v has no position", err)
			}
			return
		}
		for _, name := range file.Names() {
			s, _ := file.Section(name)
			_, _ = s.Users()
			_, _, _ = s.Login()
		}
	})
}
