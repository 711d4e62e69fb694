package inventory_test

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
)

const withAuth = `name: shop
auth:
  superUser: admin
  required: true
  users:
    - name: admin
      password: {file: secrets/admin}
      previousPassword: {file: ~/old}
    - name: kafka
      password: ${KAFKA}
  servers:
    password: {command: 'pass show "${TEAM}/zk"'}
  acls:
    - {path: /kafka, acl: [sasl:kafka:cdrwa, world:anyone:r]}
  kerberos: {principal: "zookeeper/{address}@EXAMPLE.COM", keytab: "keytabs/{ensemble}-{name}"}
hosts: [{name: zk1, address: a1}]
`

func TestAuthResolves(t *testing.T) {
	want := inventory.Auth{
		SuperUser: "admin", Required: new(true),
		Users: []inventory.User{
			{Name: "admin", Password: inventory.Secret{File: "/inv/secrets/admin"}, PreviousPassword: inventory.Secret{File: "/home/op/old"}},
			{Name: "kafka", Password: inventory.Secret{Env: "KAFKA"}},
		},
		Servers:  inventory.ServerAuth{Password: inventory.Secret{Command: `pass show "${TEAM}/zk"`, Dir: "/inv"}},
		ACLs:     []inventory.SubtreeACL{{Path: "/kafka", ACL: inventory.Strings{"sasl:kafka:cdrwa", "world:anyone:r"}}},
		Kerberos: inventory.Kerberos{Principal: "zookeeper/a1@EXAMPLE.COM", Keytab: "/inv/keytabs/shop-zk1"},
	}
	inv, err := parse(t, withAuth)
	testutil.Must(t, err)
	again, err := yaml.Marshal(inv)
	testutil.Must(t, err)
	for _, text := range []string{withAuth, string(again)} {
		if got := resolve(t, text)[0].Auth; !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v from\n%s", got, text)
		}
		if wrong := validate(t, schema(t), []byte(text)); wrong != "" {
			t.Errorf("the schema refuses\n%s\n%s", text, wrong)
		}
	}
	if resolve(t, "hosts: [{address: a}]")[0].Auth.IsSet() {
		t.Error("an inventory without auth has it")
	}
}

// A file that only says where one operator has a password must not drop the other users.
func TestAuthMerges(t *testing.T) {
	a := resolve(t, withAuth, `auth:
  users: [{name: admin, password: {command: pass zk}}, {name: batch, password: {env: BATCH}}]
  servers: {kerberos: true}
  acls: [{path: /kafka, acl: sasl:kafka:r}, {path: /batch, acl: sasl:batch:rw}]`)[0].Auth
	if len(a.Users) != 3 || a.Users[0].Password != (inventory.Secret{Command: "pass zk", Dir: "/inv"}) || !a.Users[0].PreviousPassword.IsSet() {
		t.Errorf("users: %+v", a.Users)
	}
	if a.Servers.Password.IsSet() || !a.Servers.UsesKerberos() || len(a.ACLs) != 2 || len(a.ACLs[0].ACL) != 1 {
		t.Errorf("got %+v", a)
	}
}

func TestAuthFaultsHidePasswords(t *testing.T) {
	for _, text := range []string{
		"users: [{name: a, password: hush}]", "users:\n  - name: a\n    password: ${A:-hush}", "users:\n  - name: a\n    password:\n      hush",
		"users: [{name: a, password: {hush}}]", "users: [{name: a, password: [hush]}]", "users: [{name: a, password: {value: hush}}]",
		"users: [a:hush]", "users: {a: hush}", "users:\n  - a: hush", "users: a=hush", "users:\n  - name: a\n    pw: hush",
		"users: [{name: a, password: {env: hush!}}]", "servers: hush", "servers: {password: hush}", "login: {user: a, password: hush}",
	} {
		if _, err := parse(t, "hosts: [{address: a}]\nauth:\n  "+text+"\n"); err == nil || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestSecretRead(t *testing.T) {
	dir := t.TempDir()
	for text, want := range map[string]string{
		"hush": "hush", "hush\n": "hush", "hush\r\n\r\n": "hush", "\xef\xbb\xbfhush\n": "hush", "\xff\xfeh\x00u\x00s\x00h\x00\r\x00\n\x00": "hush",
		" hu sh ": " hu sh ", "hush\n  \n": "hush", "hush \r\n\t": "hush ", "": "error: is empty", " \n": "error: is empty", "hush\nuser: ann\n": "error: several lines",
		"hush\x00\x01\x02": "error: control character", "hush\xe9": "error: UTF-8", strings.Repeat("hush", 2000): "error: too large",
	} {
		file := testutil.WriteFile(t, filepath.Join(dir, "password"), text, 0o600)
		got, err := inventory.Secret{File: file}.Read(t.Context())
		if part, fails := strings.CutPrefix(want, "error: "); fails {
			if err == nil || !strings.Contains(err.Error(), part) || strings.Contains(err.Error(), "hush") {
				t.Errorf("%.20q: %v, want %s", text, err, want)
			}
		} else if got != want || err != nil {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
}

func TestSecretFromCommand(t *testing.T) {
	dir := t.TempDir()
	for range 2 {
		if got, err := (inventory.Secret{Command: "echo run >> runs; echo hush", Dir: dir}).Read(t.Context()); got != "hush" || err != nil {
			t.Fatal(got, err)
		}
	}
	if runs, err := os.ReadFile(filepath.Join(dir, "runs")); string(runs) != "run\n" {
		t.Errorf("the command ran like this: %q, %v", runs, err)
	}
	t.Setenv("WORD", "hush")
	_, err := inventory.Secret{Command: `echo $WORD; echo "locked: $WORD" >&2; exit 3`}.Read(t.Context())
	if err == nil || !strings.Contains(err.Error(), "exit status 3: locked") || strings.Contains(err.Error(), "hush") {
		t.Error(err)
	}
}

func TestWithhold(t *testing.T) {
	t.Setenv("KAFKA", "hush")
	a := resolve(t, withAuth)[0].Auth
	a.Withhold()
	if _, set := os.LookupEnv("KAFKA"); set {
		t.Error("the variable is still set")
	}
	if got, err := a.Users[1].Password.Read(t.Context()); got != "hush" || err != nil {
		t.Error(got, err)
	}
}

func TestAllowUnset(t *testing.T) {
	const hosts = "hosts: [{address: a}]\n"
	for text, section := range map[string]string{
		hosts + "config:\n  ssl.keyStore.password: ${X}":                           "secrets",
		hosts + "config:\n  tickTime: ${X}":                                        "config",
		"hosts:\n- address: a\n  ssh:\n    user: ${X}":                             "ssh",
		hosts + "paths:\n  baseDir: /srv/${X}":                                     "paths",
		hosts + "purge:\n  keep: ${X}":                                             "purge",
		hosts + "auth:\n  users:\n  - name: a\n    password:\n      file: ${X}/a":  "secrets.auth.users",
		hosts + "auth:\n  kerberos:\n    principal: zk@A\n    keytab: ${X}/{name}": "secrets.auth.kerberos",
		hosts + "ports:\n  client: ${X}":                                           "",
		hosts + "config:\n  secureClientPort: ${X}":                                "",
		hosts + "config:\n  tickTime: ${X}\n  initLimit: soon":                     "",
		"hosts:\n- address: ${X}":                                                  "",
	} {
		source := inventory.Source{Name: "hosts.yaml", Dir: "/inv", Text: []byte(text)}
		_, strict := inventory.Parse(inventory.Options{}, source)
		inv, err := inventory.Parse(inventory.Options{AllowUnset: true}, source)
		if section != "" {
			if err != nil || inv.Need("service", "auth.login") != nil || inv.Need() == nil {
				t.Fatalf("%s: %v", text, err)
			}
			err = inv.Need(section)
		}
		if strict == nil || err == nil || err.Error() != strict.Error() {
			t.Errorf("%s: got\n%v\nwant\n%v", text, err, strict)
		}
	}
}

func TestSecureExample(t *testing.T) {
	for _, dir := range []string{"hosts-secrets", "~a, {b} ${c}-secrets"} {
		var text bytes.Buffer
		testutil.Must(t, inventory.SecureExample(&text, dir))
		inv, err := parse(t, text.String())
		if err != nil || len(inv.Warnings) > 0 {
			t.Fatal(err, inv)
		}
		v := resolve(t, text.String())[0]
		if !v.TLS.IsManaged() || !v.Auth.IsRequired() || v.Auth.Users[0].Password.File != "/inv/"+dir+"/admin" || v.Auth.Servers != (inventory.ServerAuth{}) {
			t.Errorf("got %+v", v)
		}
		if wrong := validate(t, schema(t), text.Bytes()); wrong != "" {
			t.Error(wrong)
		}
	}
}
