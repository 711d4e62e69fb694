package inventory

import (
	"strings"
	"testing"
)

func TestFaultsMaskSecrets(t *testing.T) {
	for _, line := range []string{"ssl.keyStore.password: @hush", "ssl.keyStore.password: [hush]", "{ssl.keyStore.password: hush, tickTime: x}"} {
		_, err := Parse(Options{}, Source{Name: "hosts.yaml", Text: []byte("hosts: [{address: a}]\nconfig:\n  " + line + "\n")})
		if err == nil || strings.Contains(err.Error(), "hush") || !strings.Contains(err.Error(), "ssl.keyStore.password: ********") {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestMessagesMaskSecrets(t *testing.T) {
	const key = "ssl.keyStore.password"
	for _, text := range []string{
		key + "=hush", "password:hush", "tickTime=2000\n  " + key + "=hush", "{" + key + "=hush}", key + "=hush: x", "- " + key + "=hush",
		key + ": *hush", key + ": &hush", key + ": !hush", key + ": \"hush", "tickTime: https://bob:hush@a/",
		key + ":\n    \"hush", key + ":\n    'hush\n", key + ":\n    *hush", key + ":\n    @hush", key + ":\n    [hush]", key + ":\n    # why\n    &hush",
	} {
		_, err := Parse(Options{}, Source{Name: "hosts.yaml", Text: []byte("hosts: [{address: a}]\nconfig:\n  " + text + "\n")})
		if err == nil || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestLinesAfterSecretsAreShown(t *testing.T) {
	for _, before := range []string{"  ssl.keyStore.password:\n    hush", "# the password:"} {
		_, err := Parse(Options{}, Source{Name: "hosts.yaml", Text: []byte("hosts: [{address: a}]\nconfig:\n" + before + "\n  tickTime: soon\n")})
		if err == nil || !strings.Contains(err.Error(), "|   tickTime: soon") || strings.Contains(err.Error(), "***") {
			t.Errorf("%s: %v", before, err)
		}
	}
}

func TestHarmlessTextBesidePasswordsIsShown(t *testing.T) {
	for auth, want := range map[string]string{
		"users: [{name: a, pasword: hush}]":                                            `unknown key "pasword"`,
		"users: [{name: a, password: {env: A}}], acls: [{path: app, acl: [sasl:a:r]}]": `"app" is not the path`,
		"users: [{name: a, password: {env: A}}, {name: b c, password: {env: A}}]":      `"b c" cannot be the name`,
		"users: [{name: a, password: x,hush}]":                                         `unknown key "********"`,
		"acls: [{path: /a, acl: ['digest:a:hush:r']}]":                                 "NAME:HASH",
		"acls: [{path: /zookeeper/config, acl: [world:anyone:r]}]":                     "leaves the ACL of /zookeeper/config alone",
	} {
		_, err := Parse(Options{}, Source{Name: "hosts.yaml", Text: []byte("hosts: [{address: a}]\nauth: {" + auth + "}\n")})
		if err == nil || strings.Contains(err.Error(), "hush") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", auth, err)
		}
	}
}

func TestPasswordsOfSSH(t *testing.T) {
	parse := func(text string) (*Inventory, error) {
		return Parse(Options{AllowUnset: true}, Source{Name: "hosts.yaml", Dir: "/inv", Text: []byte(text)})
	}
	inv, err := parse(`ssh: {sudoPassword: {file: sudo}, password: "${LOGIN}"}
hosts:
  - {address: a}
  - {address: b, ssh: {sudoPassword: {command: "pass ${B}"}}}
  - {address: c, ssh: {sudoPassword: {file: "${UNSET}"}}}
`)
	if err != nil {
		t.Fatal(err)
	}
	servers, err := inv.Resolve(nil)
	if err != nil || inv.Need("ssh") != nil {
		t.Fatal(err, inv.Need("ssh"))
	}
	for i, want := range []Secret{{File: "/inv/sudo"}, {Command: "pass ${B}", Dir: "/inv"}} {
		if got := servers[i].SSH; got.SudoPassword != want || got.Password != (Secret{Env: "LOGIN"}) {
			t.Errorf("host %d has %#v", i, got)
		}
	}
	for _, text := range []string{"ssh: {sudoPassword: hush}", "ssh:\n  password: hush", "ssh:\n  sudoPasword: hush", "ssh:\n  sudoPassword:\n    - hush"} {
		if _, err := parse("hosts: [{address: a}]\n" + text); err == nil || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: %v", text, err)
		}
	}
}
