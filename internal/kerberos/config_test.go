package kerberos

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/test/need"
)

// The forms of the files that Debian and Red Hat install. The tests do not contact their hosts.
const (
	debianConfig = `[libdefaults]
	default_realm = EXAMPLE.COM

# Settings for one of the implementations.
	kdc_timesync = 1
	ccache_type = 4
        rdns = false
	fcc-mit-ticketflags = true
	v4_name_convert = {
		host = {
			rcmd = host
		}
	}

[realms]
	EXAMPLE.COM = {
		kdc = a.example.com
		kdc = b.example.com:750
		admin_server = a.example.com
	}
	other.example = {
		admin_server = other.example
	}

[domain_realm]
	.example.com = EXAMPLE.COM
	.lab.example.com = other.example
`
	redHatConfig = `# Snippets
includedir DIR/

[logging]
    default = FILE:/var/log/krb5libs.log

[libdefaults]
    dns_lookup_realm = false
    ticket_lifetime = 24h
    renew_lifetime = 7d
    pkinit_anchors = FILE:/etc/pki/tls/certs/ca-bundle.crt
    spake_preauth_groups = edwards25519
    dns_canonicalize_hostname = fallback
    qualify_shortname = ""
#    default_realm = EXAMPLE.COM
    default_ccache_name = KEYRING:persistent:%{uid}

[realms]
# EXAMPLE.COM = {
#     kdc = kerberos.example.com
# }

[plugins]
 localauth = {
  module = sssd:/usr/lib64/sssd/modules/sssd_krb5_localauth_plugin.so
 }
`
)

func TestConfigOfDistributions(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"site.conf": debianConfig, "site.conf.rpmsave": "[x]\nbroken", ".hidden.conf": "[x]\nbroken"} {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	for name, text := range map[string]string{
		"Debian":       debianConfig,
		"Windows":      "\ufeff" + strings.ReplaceAll(debianConfig, "\n", " \r\n"),
		"braces below": strings.ReplaceAll(debianConfig, "= {", "=\n{"),
		"comments":     strings.ReplaceAll(debianConfig, "COM\n", "COM # ours\n"),
		"Red Hat":      strings.ReplaceAll(redHatConfig, "DIR", dir),
		"no directory": strings.ReplaceAll(redHatConfig, "DIR", dir+"/none") + debianConfig,
	} {
		c, err := parseConfig(text)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		routes, err := c.routes(t.Context(), c.DefaultRealm())
		want := []route{{"tcp", "a.example.com:88"}, {"tcp", "b.example.com:750"}, {"udp", "a.example.com:88"}, {"udp", "b.example.com:750"}}
		if err != nil || !slices.Equal(routes, want) {
			t.Errorf("%s: %v, %v", name, routes, err)
		}
		for host, realm := range map[string]string{"ZK1.example.com": "EXAMPLE.COM", "a.b.lab.example.com": "other.example", "example.com": "", "": ""} {
			if got := c.realmOf(host); got != realm {
				t.Errorf("%s: %q is in the realm %q, want %q", name, host, got, realm)
			}
		}
	}
}

func TestConfigMistakes(t *testing.T) {
	loop := filepath.Join(t.TempDir(), "loop")
	check(t, os.WriteFile(loop, []byte("include "+loop), 0o600))
	for text, want := range map[string]string{
		"[libdefaults]\ndefault_realm A": "krb5.conf:2: want",
		"[realms]\n}":                    "krb5.conf:2: want",
		"[libdefaults]\nclockskew = 5x":  "clockskew = 5x is not a duration",
		"include " + loop + "x":          "no such file",
		"include " + loop:                "include each other",
	} {
		_, err := parseConfig(text)
		if wantError(t, err, want); err != nil && len(err.Error()) > 500 {
			t.Errorf("the error has %d bytes", len(err.Error()))
		}
	}
	_, err := LoadConfig(loop + "x")
	wantError(t, err, "no such file")
}

func TestDurations(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"90": 90 * time.Second, "5m": 5 * time.Minute, "1d 2h": 26 * time.Hour, "10:30": 630 * time.Minute, "0:00:07": 7 * time.Second,
	} {
		if c, err := parseConfig("[libdefaults]\nclockskew = " + text); err != nil || c.skew != want {
			t.Errorf("%s: %+v, %v", text, c, err)
		}
	}
}

func TestServiceAt(t *testing.T) {
	for pattern, want := range map[string]string{
		"zookeeper": "zookeeper/zk1", "zk@R": "zk/zk1@R", "zk/_HOST": "zk/zk1", "zk/_HOST@R": "zk/zk1@R", "zkquorum/localhost": "zkquorum/localhost",
	} {
		if got := ServiceAt(pattern, "ZK1"); got != want {
			t.Errorf("%s: %s, want %s", pattern, got, want)
		}
	}
}

// Apache's server would fail with these rules only when a client logs in, or would read them in another way.
func TestRefusedRules(t *testing.T) {
	for text, want := range map[string]string{
		`RULE:[1:$2]`:               "not one of $0 to $1",
		`RULE:[1:$1]s/a/$1/`:        "no group 1",
		`RULE:[1:$1]s/a/$/`:         "a single $",
		`RULE:[1:$1]s/(?=a)/b/`:     "(?=",
		`RULE:[1:$1]([a-z&&[^b]]+)`: "class within a class",
	} {
		_, err := ParseRules(text, "R")
		wantError(t, err, want)
	}
}

func TestCanonicalNames(t *testing.T) {
	need.Integration(t)
	names, err := net.LookupAddr("127.0.0.1")
	if err != nil {
		t.Fatalf("the loopback address has no name: %v", err)
	}
	c := &Conversation{state: accepted, client: "zookeeper/" + strings.TrimSuffix(names[0], ".") + "@R"}
	check(t, (&Peers{Canonical: true}).Admit(t.Context(), c, []string{"127.0.0.1"}))
	wantError(t, new(Peers).Admit(t.Context(), c, []string{"127.0.0.1"}), "not that of a member")
}
