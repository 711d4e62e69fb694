package inventory_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
)

func TestSetManagedTLS(t *testing.T) {
	for _, tc := range []struct {
		name, text string
		on         bool
		want       string
	}{
		{"new, above the comment of the hosts", "name: x\n\n# Ours\nhosts:\n  - address: a\n", true, "name: x\n\ntls:\n  managed: true\n\n# Ours\nhosts:\n  - address: a\n"},
		{"first key", "hosts:\n- address: a", true, "tls:\n  managed: true\n\nhosts:\n- address: a"},
		{"flow", "{name: x, hosts: [{address: a}]}", true, "{name: x, tls: {managed: true}, hosts: [{address: a}]}"},
		{"empty section", "tls:   # later\nhosts: [{address: a}]\n", true, "tls: {managed: true}   # later\nhosts: [{address: a}]\n"},
		{"empty braces", "tls: {}\nhosts: [{address: a}]\n", true, "tls: {managed: true}\nhosts: [{address: a}]\n"},
		{"again", "tls:\n  managed: false # off\nhosts: [{address: a}]\n", true, "tls:\n  managed: true # off\nhosts: [{address: a}]\n"},
		{"beside other keys", "tls:\n  # why\n  ca: x\nhosts: [{address: a}]\n", true, "tls:\n  # why\n  managed: true\n  ca: x\nhosts: [{address: a}]\n"},
		{"off", "tls: {managed: true}\nhosts: [{address: a}]\n", false, "tls: {managed: false}\nhosts: [{address: a}]\n"},
		{"Windows", "name: x\r\nhosts:\r\n- address: a\r\n", true, "name: x\r\ntls:\r\n  managed: true\r\n\r\nhosts:\r\n- address: a\r\n"},

		{"on already", "tls: {managed: true}\nhosts: [{address: a}]\n", true, ""},
		{"off already", "hosts: [{address: a}]\n", false, ""},
		{"another file has the hosts", "name: x\n", true, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			got, err := inventory.SetManagedTLS(inventory.Source{Name: "hosts.yaml", Dir: "/", Text: []byte(tc.text)}, tc.on)
			if tc.want == "" {
				if !errors.Is(err, inventory.ErrNoHost) {
					t.Errorf("%q, %v", got, err)
				}
			} else if err != nil || string(got) != tc.want {
				t.Errorf("%v, got\n%q, want\n%q", err, got, tc.want)
			}
		})
	}
	merged := "x: &m {managed: false}\ntls: {<<: *m}\nhosts: [{address: a}]\n"
	if got, err := inventory.SetManagedTLS(inventory.Source{Name: "hosts.yaml", Text: []byte(merged)}, true); err == nil && !strings.Contains(string(got), "managed: true") {
		t.Errorf("%q", got)
	}
}

func resolveManaged(t *testing.T, text string) ([]inventory.Server, error) {
	t.Helper()
	inv, err := inventory.Parse(inventory.Options{}, inventory.Source{Name: "sub/orders.yml", Dir: "/home/ann/sub", Text: []byte(text)})
	if err != nil {
		return nil, err
	}
	if len(inv.Warnings) > 0 {
		t.Errorf("warnings: %v", inv.Warnings)
	}
	return inv.Resolve(nil)
}

func TestManagedTLS(t *testing.T) {
	servers, err := resolveManaged(t, "tls: {managed: true}\nhosts: [{address: a}, {address: b, ports: {client: 2182}}, {address: c, config: {ssl.clientAuth: need}}]")
	testutil.Must(t, err)
	a := servers[0]
	if a.TLS.CA != "/home/ann/sub/orders-tls/ca.pem" || a.TLS.AuthorityDir() != "/home/ann/sub/orders-tls" || a.ManagedTLSDir() != "/etc/zkctl/managed-tls" {
		t.Errorf("%+v in %s", a.TLS, a.ManagedTLSDir())
	}
	for key, want := range map[string]string{
		"secureClientPort": "2281", "sslQuorum": "true", "ssl.clientAuth": "want", "client.certReload": "true", "sslQuorumReloadCertFiles": "true",
		"ssl.keyStore.location": "/etc/zkctl/managed-tls/server.pem", "ssl.quorum.trustStore.location": "/etc/zkctl/managed-tls/ca.pem",
	} {
		if got, _ := a.Config.Get(key); got != want {
			t.Errorf("%s=%s, want %s", key, got, want)
		}
	}
	if port, secure := a.ClientPort(); port != 2181 || secure {
		t.Errorf("zkctl uses port %d, TLS %t", port, secure)
	}
	if auth, _ := servers[2].Config.Get("ssl.clientAuth"); servers[1].Ports.SecureClient != 2282 || auth != "need" {
		t.Errorf("%+v, ssl.clientAuth=%s", servers[1].Ports, auth)
	}
	servers, err = resolveManaged(t, "tls: {managed: true}\nports: {secureOnly: true, secureClient: 2281}\nhosts: [{address: a}]")
	testutil.Must(t, err)
	if port, secure := servers[0].ClientPort(); port != 2281 || !secure {
		t.Errorf("secureOnly: zkctl uses port %d, TLS %t", port, secure)
	}
}

func TestManagedTLSRefuses(t *testing.T) {
	for text, want := range map[string]string{
		"tls: {managed: true, ca: x.pem}\nhosts: [{address: a}]":                                      "with tls.managed, zkctl creates its own files",
		"tls: {managed: true}\nconfig: {ssl.quorum.keyStore.location: /x.pem}\nhosts: [{address: a}]": "ssl.quorum.keyStore.location contradicts tls.managed",
		"tls: {managed: true}\nconfig: {zookeeper.ssl.keyStore.password: x}\nhosts: [{address: a}]":   "contradicts tls.managed",
		"tls: {managed: true}\nconfig: {portUnification: true}\nhosts: [{address: a}]":                "portUnification contradicts tls.managed",
		"hosts: [{address: a, tls: {managed: true}}]":                                                 "tls.managed must be the same for all hosts",
		"tls: {managed: true}\nports: {secureOnly: true}\nhosts: [{address: a}]":                      "secureOnly leaves a without a port for clients",
		"tls: {managed: true}\nhosts: [{address: a, ports: {client: 65500}}]":                         "needs a port for clients with TLS",
		"tls: {managed: yes please}\nhosts: [{address: a}]":                                           "managed",
		"tls: {managed: true}\nhosts: [{address: a}, {address: a, name: b, ports: {client: 2281}}]":   "2281",
	} {
		if _, err := resolveManaged(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
	_, err := inventory.Parse(inventory.Options{}, inventory.Source{Name: "<stdin>", Dir: "/", Text: []byte("tls: {managed: true}\nhosts: [{address: a}]")})
	if err == nil || !strings.Contains(err.Error(), "tls.managed needs a file") {
		t.Errorf("standard input: %v", err)
	}
}

func TestOwnCertificates(t *testing.T) {
	const own = "tls: {servers: {cert: 'pki/{name}.crt', key: '/keys/{address}.key', authorities: pki/ca.pem}}\n"
	servers, err := resolveManaged(t, own+"hosts: [{name: a, address: 10.0.0.1}, {address: b, tls: {servers: {cert: other.pem}}}, {address: c}]")
	testutil.Must(t, err)
	a := servers[0]
	want := inventory.ServerCertificates{Cert: "/home/ann/sub/pki/a.crt", Key: "/keys/10.0.0.1.key", Authorities: "/home/ann/sub/pki/ca.pem"}
	if a.TLS.Servers != want || a.TLS.CA != want.Authorities || a.TLS.IsManaged() || servers[1].TLS.Servers.Cert != "/home/ann/sub/other.pem" {
		t.Errorf("%+v and %+v", a.TLS, servers[1].TLS)
	}
	store, _ := a.Config.Get("ssl.quorum.keyStore.location")
	if port, secure := a.ClientPort(); port != 2181 || secure || a.Ports.SecureClient != 2281 || store != "/etc/zkctl/managed-tls/server.pem" {
		t.Errorf("port %d, %+v, store %s", port, a.Ports, store)
	}
	const hosts = "hosts: [{address: a}]"
	for text, want := range map[string]string{
		"tls: {servers: {cert: c}}\n" + hosts:                                             "no certificate authority to trust",
		"tls: {servers: {authorities: ca}}\n" + hosts:                                     "a has no certificate",
		"tls: {servers: {cert: '{host}', authorities: ca}}\n" + hosts:                     "unknown placeholder",
		"tls: {servers: {cert: c, authorities: '{name}'}}\n" + hosts:                      "the same for all hosts",
		"tls: {managed: true, servers: {cert: c, authorities: ca}}\n" + hosts:             "remove it, or tls.managed",
		own + "config: {sslQuorum: true}\n" + hosts:                                       "sslQuorum contradicts tls.servers",
		own + "hosts: [{address: a, tls: {servers: {authorities: x}}}]":                   "the same for all hosts",
		"hosts: [{address: a, tls: {servers: {cert: c, authorities: ca}}}, {address: b}]": "at the top level",
	} {
		if _, err := resolveManaged(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}
