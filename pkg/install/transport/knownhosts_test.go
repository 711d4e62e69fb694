package transport

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// The ssh config determines where the key of a new host is saved. It is never saved in the system-wide file.
func TestNewHostKeyGoesWhereTheConfigSays(t *testing.T) {
	c := newClient(t)
	s := startSSHD(t, []ssh.PublicKey{c.key.PublicKey()})
	global := filepath.Join(c.home, "ssh_known_hosts")
	own, other := filepath.Join(c.home, ".ssh", "known_hosts"), filepath.Join(c.home, ".ssh", "other")
	config := filepath.Join(c.home, ".ssh", "config")
	line := s.known(ssh.KeyAlgoED25519)
	const before = "# of the whole system\n"
	for _, tt := range []struct {
		name, config string
		inventory    []string
		file         string // file that must be written
		hashed       bool
		want         error
	}{
		{"by default", "", nil, own, false, nil},
		{"hashed", "HashKnownHosts yes\n", nil, own, true, nil},
		{"nowhere", "UserKnownHostsFile /dev/null\nHashKnownHosts yes\n", nil, "", false, nil},
		{"none", "UserKnownHostsFile none\n", nil, "", false, nil},
		{"another file", "UserKnownHostsFile ~/.ssh/%u/../other ~/.ssh/known_hosts\n", nil, other, false, nil},
		{"the inventory names it", "UserKnownHostsFile /dev/null\n", []string{"~/.ssh/other"}, other, false, nil},
		{"the inventory names none", "", []string{os.DevNull}, "", false, nil},
		{"the inventory names the global one first", "", []string{global, other}, other, false, nil},
		{"the inventory names only the global one", "", []string{global}, "", false, ErrHostKeyUnknown},
	} {
		t.Run(tt.name, func(t *testing.T) {
			must(t, os.MkdirAll(filepath.Join(c.home, ".ssh", me(t)), 0o700))
			must(t, os.RemoveAll(own))
			must(t, os.RemoveAll(other))
			must(t, os.WriteFile(global, []byte(before), 0o600))
			must(t, os.WriteFile(config, []byte("GlobalKnownHostsFile "+global+"\n"+tt.config), 0o600))
			c.opts.ConfigFiles, c.opts.KnownHosts, c.opts.AcceptNewHostKeys = []string{config}, nil, true
			d := NewDialer(c.opts)
			defer d.Close()
			for range 2 { // the second time, the key is already known
				h, err := d.Dial(testContext(t), Target{Address: s.host, Port: s.portNumber(), KnownHosts: tt.inventory})
				if !errors.Is(err, tt.want) {
					t.Fatalf("Dial = %v, want %v", err, tt.want)
				}
				if err == nil {
					h.Close()
				}
			}
			if got := string(testutil.ReadFile(t, global)); got != before {
				t.Errorf("the global file is now %q", got)
			}
			for _, file := range []string{own, other} {
				data, err := os.ReadFile(file)
				got := string(data)
				if file != tt.file {
					if err == nil {
						t.Errorf("%s was written: %q", file, got)
					}
					continue
				}
				name, key, _ := strings.Cut(got, " ")
				if tt.hashed && (!hashedAs(name, "["+s.host+"]:"+s.port) || !strings.HasSuffix(line, " "+key)) || !tt.hashed && got != line {
					t.Errorf("%s is %q, want %q; hashed: %v", file, got, line, tt.hashed)
				}
			}
		})
	}
}

// The keys in a known_hosts file are found, no matter how the file was saved.
func TestKnownHostsEncodings(t *testing.T) {
	c := newClient(t)
	s := startSSHD(t, []ssh.PublicKey{c.key.PublicKey()})
	text := "# ours\nother.example " + strings.SplitN(s.known(ssh.KeyAlgoECDSA256), " ", 2)[1] +
		strings.TrimSpace(s.known(ssh.KeyAlgoED25519)) + " root@zk1 # new\n"
	target := Target{Address: s.host, Port: s.portNumber()}
	for how, data := range savedAs(text) {
		must(t, os.WriteFile(c.knownHosts(), data, 0o600))
		if _, err := c.dial(t, target); err != nil {
			t.Errorf("%s: %v", how, err)
		}
	}
	// If the key is unknown, the remedy names the lines that cannot be parsed.
	name, key, _ := strings.Cut(strings.TrimSpace(s.known(ssh.KeyAlgoED25519)), " ")
	for line, want := range map[string]string{
		`"` + name + `" ` + key:                     `the host has '"'`,
		"“" + name + "” " + key:                     "the host has “ (U+201C)",
		"zk1, " + name + " " + key:                  "there is a space in the list of hosts",
		key:                                         "the host is missing before the key",
		name + " " + strings.Fields(key)[1]:         "it needs a host, the type of a key, and the key",
		name + " " + key[:40]:                       "the key cannot be read: ",
		name + "\n" + key:                           "it needs a host",
		"@revoke " + name + " " + key:               "@revoke is neither @cert-authority nor @revoked",
		name + " " + strings.Repeat("x ", 5) + key:  "the key cannot be read: ",
		"zk1;" + name + " " + key:                   "the host has ';'",
		name + " ssh-rsa " + strings.Fields(key)[1]: "the key cannot be read: known hosts key type mismatch",
	} {
		c.know(t, "\n", line)
		_, err := c.dial(t, target)
		do := problem.Remedy(err)
		if !errors.Is(err, ErrHostKeyUnknown) || !strings.Contains(do, "skipped: "+c.knownHosts()+":2: "+want) || strings.Contains(do, "\n") {
			t.Errorf("%q: %v\n%s", line, err, do)
		}
	}
	// It also names settings with which ssh would accept the key.
	config := testutil.WriteFile(t, filepath.Join(c.home, ".ssh", "config"), "VerifyHostKeyDNS yes\nNoHostAuthenticationForLocalhost no\n", 0o600)
	c.opts.ConfigFiles = []string{config}
	if _, err := c.dial(t, target); !strings.Contains(problem.Remedy(err), "verifyhostkeydns ("+config+":1)") || strings.Contains(problem.Remedy(err), "nohost") {
		t.Errorf("%v\n%s", err, problem.Remedy(err))
	}
	// A key is not added to a file in UTF-16, since the result would not be valid in any encoding.
	must(t, os.WriteFile(c.knownHosts(), savedAs("# ours\n")["UTF-16"], 0o600))
	c.opts.AcceptNewHostKeys = true
	if _, err := c.dial(t, target); err == nil || !strings.Contains(err.Error(), "UTF-16") || !strings.Contains(problem.Remedy(err), "UTF-8") {
		t.Errorf("Dial = %v", err)
	}
}

// FreeIPA's ProxyCommand writes the known_hosts file while the connection is established. The host also has other keys,
// and the client requested one of them before the known key was in the file.
func TestKnownHostsWrittenMeanwhile(t *testing.T) {
	c := newClient(t)
	s := startSSHD(t, []ssh.PublicKey{c.key.PublicKey()})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	host, port, _ := net.SplitHostPort(l.Addr().String())
	known := "[" + host + "]:" + port + " " + string(ssh.MarshalAuthorizedKey(s.hostKeys[ssh.KeyAlgoECDSA256].PublicKey()))
	var all conns
	var wg sync.WaitGroup
	defer func() { l.Close(); all.closeAll(); wg.Wait() }()
	w := &wire{silent: make(chan struct{})}
	wg.Go(func() {
		for {
			a, err := l.Accept()
			if err != nil {
				return
			}
			all.add(a)
			b, err := net.Dial("tcp", s.addr())
			if err != nil {
				a.Close()
				return
			}
			all.add(b)
			first := make([]byte, 1)
			if _, err := a.Read(first); err != nil { // the client has already chosen the key types
				return
			}
			if err := os.WriteFile(c.knownHosts(), []byte(known), 0o600); err != nil {
				return
			}
			if _, err := b.Write(first); err != nil {
				return
			}
			wg.Go(func() { w.relay(a, b) })
			wg.Go(func() { w.relay(b, a) })
		}
	})
	c.mustDial(t, Target{Address: host, Port: number(port)})
}
