package login

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
)

func describe(c Credentials, err error) string {
	switch {
	case err != nil:
		return "error: " + err.Error()
	case c.Auth != nil:
		return fmt.Sprintf("addauth %s %s", c.Auth.Scheme, c.Auth.Data)
	case c.SASL == nil:
		return "none"
	case c.SASL.Kerberos != nil:
		k := c.SASL.Kerberos
		return fmt.Sprintf("kerberos %q %q %q %v", k.Principal, k.Keytab, k.Cache, k.Services)
	}
	return fmt.Sprintf("sasl %s %q %q", c.SASL.User, c.SASL.Password, c.SASL.PreviousPassword)
}

const krb5Module = "Client { com.sun.security.auth.module.Krb5LoginModule required "

var files = map[string]string{
	"digest:ann:hush\n":                      "addauth digest ann:hush",
	"digest:ann:a {hush}":                    "addauth digest ann:a {hush}",
	"\xef\xbb\xbf\n sasl: ann:hush: {x}\r\n": `sasl ann "hush: {x}" ""`,
	"kerberos \n":                            `kerberos "" "" "" map[]`,
	"kerberos:ann@A:/k/ann.keytab":           `kerberos "ann@A" "/k/ann.keytab" "" map[]`,
	"/* a: b */ // c\nClient\n{ org.apache.zookeeper.server.auth.DigestLoginModule required username=ann password=\"hush\"; };": `sasl ann "hush" ""`,
	krb5Module + `useKeyTab=true keyTab="/k" principal="ann@A"; };`:                                                             `kerberos "ann@A" "/k" "" map[]`,
	krb5Module + `useTicketCache=true ticketCache="/c"; };`:                                                                     `kerberos "" "" "/c" map[]`,
	`Server { a.B required user_ann="hush"; };`:                                                                                 "error: auth has no section Client, only Server",
	"sasl:hush":           "error: auth needs the form sasl:USER:PASSWORD",
	"sasl:ann:hush\nmore": "error: auth has several lines",
	"hush":                "error: auth has no scheme and credentials",
	"":                    "error: auth has no scheme and credentials",
}

func TestParse(t *testing.T) {
	for text, want := range files {
		if got := describe(Parse("auth", []byte(text))); got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for text := range files {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if c, err := Parse("auth", text); err == nil && (c.SASL == nil) == (c.Auth == nil) {
			t.Errorf("%q gives %+v", text, c)
		}
	})
}

func TestFromInventory(t *testing.T) {
	t.Setenv("ADMIN", "one")
	t.Setenv("APP", "two")
	const users = "users: [{name: admin, password: {env: ADMIN}, previousPassword: {env: APP}}, {name: app, password: {env: APP}, previousPassword: {env: GONE}}, " +
		"{name: batch, password: {env: GONE}}], "
	const kerberos = `kerberos: {principal: "zk/{name}@A", keytab: k}, `
	for auth, want := range map[string]string{
		"":    "none",
		users: "none",
		"login: {user: old, password: {env: APP}}":                                    `sasl old "two" ""`,
		`login: {service: "zk/{address}@A"}`:                                          `kerberos "" "" "" map[a1:zk/a1@A a2:zk/a2@A]`,
		"login: {principal: ops@A, keytab: ops}":                                      `kerberos "ops@A" "/inv/ops" "" map[]`,
		users + "superUser: admin":                                                    `sasl admin "one" "two"`,
		users + "superUser: admin, login: {user: app}":                                `sasl app "two" ""`,
		users + "superUser: batch":                                                    "error: log in as batch: environment variable GONE is not set",
		kerberos + "superUser: ops":                                                   `kerberos "" "" "" map[a1:zk/zk1@A a2:zk/zk2@A]`,
		users + kerberos + "superUser: admin, login: {principal: ops@A, keytab: ops}": `kerberos "ops@A" "/inv/ops"`,
	} {
		text := "hosts: [{name: zk1, address: a1}, {name: zk2, address: a2}]\nauth: {" + auth + "}"
		inv, err := inventory.Parse(inventory.Options{}, inventory.Source{Name: "hosts.yaml", Dir: "/inv", Text: []byte(text)})
		testutil.Must(t, err)
		servers, err := inv.Resolve(nil)
		testutil.Must(t, err)
		s, err := FromInventory(t.Context(), servers[0], servers...)
		if got := describe(Credentials{SASL: s}, err); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s", auth, got, want)
		}
	}
}

func TestServersShareAClientAddress(t *testing.T) {
	servers := make([]inventory.Server, 2)
	for i := range servers {
		servers[i].ClientAddress, servers[i].Auth.Login.Service = "127.0.0.1", fmt.Sprint("zookeeper/zk", i)
	}
	for _, v := range servers {
		s, err := FromInventory(t.Context(), v, servers...)
		testutil.Must(t, err)
		if got := s.Kerberos.Services[v.ClientAddress]; got != v.Auth.Login.Service {
			t.Errorf("the login for %s asks for %s", v.Auth.Login.Service, got)
		}
	}
}
