package transport

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/zkctl/zkctl/internal/testutil"
)

// usersMaster runs ssh as the user would, and leaves a master until the test ends.
func (c *client) usersMaster(t *testing.T, args ...string) {
	t.Helper()
	must(t, exec.Command(c.opts.ssh, append([]string{"-MNf"}, args...)...).Run())
	t.Cleanup(func() { must(t, exec.Command(c.opts.ssh, append([]string{"-O", "exit"}, args...)...).Run()) })
}

// withMasters puts lines before the ssh config of newOpenSSH. Its masters get sockets with this name, and it has the client's known_hosts.
func (c *client) withMasters(t *testing.T, socket, lines string) {
	t.Helper()
	dir, err := socketDir()
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	c.opts.KnownHosts = nil
	all := fmt.Sprintf("\nHost *\nControlPath %s/%s\nUserKnownHostsFile %q\nGlobalKnownHostsFile /dev/null\n", dir, socket, c.home+"/.ssh/known_hosts")
	testutil.WriteFile(t, c.home+"/config", lines+all+string(testutil.ReadFile(t, c.home+"/config")), 0o600)
}

// alias returns the lines of an ssh config that give the server a name.
func (s *sshServer) alias(name string, more ...string) string {
	return fmt.Sprintf("Host %s\nHostName %s\nPort %s\n%s\n", name, s.host, s.port, strings.Join(more, "\n"))
}

// reaches checks on which server the commands of a host run.
func reaches(t *testing.T, h Host, want *sshServer) {
	t.Helper()
	res, err := h.Run(testContext(t), Command{Argv: []string{"sh", "-c", `echo "$HOME"`}})
	if got := strings.TrimSpace(string(res.Stdout)); err != nil || got != want.dir {
		t.Errorf("the command has run in %q, and not in %s: %v", got, want.dir, err)
	}
}

// The ssh config leads from the address of production to staging, as a bastion of another site would. The user has a master there.
func TestOpenSSHMasterAtAnotherSite(t *testing.T) {
	c := newOpenSSH(t, "")
	staging, production, bastion := c.sshd(t, nil), c.sshd(t, nil), c.sshd(t, nil)
	stagingKey := testutil.TempFile(t, "known_hosts", "zk1 "+string(ssh.MarshalAuthorizedKey(staging.hostKeys[ssh.KeyAlgoED25519].PublicKey())))
	productionKey := testutil.TempFile(t, "known_hosts", "zk1 "+string(ssh.MarshalAuthorizedKey(production.hostKeys[ssh.KeyAlgoED25519].PublicKey())))
	c.withMasters(t, "%C", production.alias("zk1", "HostKeyAlias zk1", "UserKnownHostsFile "+stagingKey,
		"ProxyCommand "+QuoteAll(c.opts.ssh, "-W", staging.addr(), "-p", bastion.port, bastion.host)))
	c.usersMaster(t, "zk1")
	reaches(t, c.mustDial(t, Target{Address: "zk1"}), staging)

	via := []Target{bastion.target("")}
	reaches(t, c.mustDial(t, Target{Address: "zk1", Bastions: via, KnownHosts: []string{productionKey}}), production)
	for name, to := range map[string]Target{"bastions": {Bastions: via}, "no bastions": {Bastions: []Target{}}, "knownHosts": {KnownHosts: []string{productionKey}}} {
		to.Address = "zk1"
		if _, err := c.dial(t, to); !errors.Is(err, ErrHostKeyChanged) {
			t.Errorf("only %s: %v", name, err)
		}
	}

	d := NewDialer(c.opts) // its own master for one route must not serve another
	defer func() { must(t, d.Close()) }()
	both := []string{stagingKey, productionKey}
	for want, bastions := range map[*sshServer][]Target{staging: nil, production: {}} {
		h, err := d.Dial(testContext(t), Target{Address: "zk1", Bastions: bastions, KnownHosts: both})
		must(t, err)
		reaches(t, h, want)
		must(t, h.Close())
	}
}

// The user has masters for a host and for its two bastions. Each case counts the logins that zkctl adds.
func TestOpenSSHSharesOnlyWhatAgrees(t *testing.T) {
	c := newOpenSSH(t, "")
	outer, inner, other, host := c.sshd(t, nil), c.sshd(t, nil), c.sshd(t, nil), c.sshd(t, nil)
	known := c.knownHosts()
	c.withMasters(t, "%C", outer.alias("outer")+inner.alias("inner")+other.alias("other")+
		host.alias("zk1", "ProxyJump outer,inner")+host.alias("zk2", "ProxyJump outer,inner", "ControlPath none"))
	c.usersMaster(t, "outer")
	c.usersMaster(t, "-J", "outer", "inner")
	c.usersMaster(t, "zk1")
	copied := testutil.TempFile(t, "known_hosts", string(testutil.ReadFile(t, known)))
	otherKey := c.home + "/.ssh/other"
	writeKey(t, otherKey, newEd25519(t), "")
	usual := []Target{{Address: "outer"}, {Address: "inner"}}
	logins := func() [4]int { return [4]int{outer.logins(), inner.logins(), other.logins(), host.logins()} }

	for name, tc := range map[string]struct {
		to   Target
		want [4]int // outer, inner, other, host
	}{
		"only the address":       {Target{}, [4]int{}},
		"the same in all keys":   {Target{User: me(t), Port: host.portNumber(), IdentityFiles: []string{"~/.ssh/id_ed25519"}, KnownHosts: []string{known}, Bastions: usual}, [4]int{}},
		"bastions by address":    {Target{Bastions: []Target{outer.target(me(t)), inner.target("")}}, [4]int{}},
		"bastions of the config": {Target{Address: "zk2"}, [4]int{0, 0, 0, 1}},
		"other known hosts":      {Target{KnownHosts: []string{copied}}, [4]int{0, 0, 0, 1}},
		"another key":            {Target{IdentityFiles: []string{otherKey}}, [4]int{0, 0, 0, 1}},
		"fewer bastions":         {Target{Bastions: usual[:1]}, [4]int{0, 0, 0, 1}},
		"another last bastion":   {Target{Bastions: []Target{usual[0], {Address: "other"}}}, [4]int{0, 0, 1, 1}},
		"another first bastion":  {Target{Bastions: []Target{{Address: "other"}, usual[1]}}, [4]int{0, 1, 1, 1}},
		"bastion's known hosts":  {Target{Bastions: []Target{{Address: "outer", KnownHosts: []string{copied}}, usual[1]}}, [4]int{1, 1, 0, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			want := logins()
			for i, n := range tc.want {
				want[i] += n
			}
			tc.to.Address = cmp.Or(tc.to.Address, "zk1")
			if reaches(t, c.mustDial(t, tc.to), host); logins() != want {
				t.Errorf("the logins are %v, want %v", logins(), want)
			}
		})
	}
}

// A ControlPath without %p and %r is the same for each port and user.
func TestOpenSSHMasterOfAnotherPortOrUser(t *testing.T) {
	c := newOpenSSH(t, "")
	first, second := c.sshd(t, nil), c.sshd(t, nil)
	c.withMasters(t, "%h", first.alias("zk1"))
	c.usersMaster(t, "zk1")
	if reaches(t, c.mustDial(t, Target{Address: "zk1", User: me(t), Port: first.portNumber()}), first); first.logins() != 1 {
		t.Errorf("%d logins with the port and the user of the config", first.logins())
	}
	reaches(t, c.mustDial(t, Target{Address: "zk1", Port: second.portNumber()}), second)
	if _, err := c.dial(t, Target{Address: "zk1", User: "no-such-user"}); !errors.Is(err, ErrAuth) {
		t.Errorf("another user: %v", err)
	}
}

// The inventory's known hosts count even if the ssh config accepts other keys, and has let a master in without a check.
func TestOpenSSHLaxConfig(t *testing.T) {
	for _, lax := range []string{"no", "accept-new"} {
		t.Run(lax, func(t *testing.T) {
			c := newOpenSSH(t, "")
			s, known := c.sshd(t, nil), c.knownHosts()
			c.withMasters(t, "%C", s.alias("zk1", "StrictHostKeyChecking "+lax))
			c.usersMaster(t, "zk1")
			to := Target{Address: "zk1", KnownHosts: []string{known}}
			another := "[127.0.0.1]:" + s.port + " " + string(ssh.MarshalAuthorizedKey(mustSigner(t).PublicKey()))
			for lines, want := range map[string]error{another: ErrHostKeyChanged, "": ErrHostKeyUnknown} {
				testutil.WriteFile(t, known, lines, 0o600)
				if _, err := c.dial(t, to); !errors.Is(err, want) {
					t.Errorf("got %v, want %v", err, want)
				}
			}
			testutil.WriteFile(t, known, "", 0o600)
			c.opts.AcceptNewHostKeys = true
			works(t, c.mustDial(t, to))
		})
	}
}

func TestFdpassBesideJumpHost(t *testing.T) {
	for _, kind := range []string{Builtin, OpenSSH} {
		t.Run(kind, func(t *testing.T) {
			c := newOpenSSH(t, "ProxyUseFdpass yes")
			bastion, s := c.sshd(t, nil), c.sshd(t, nil)
			c.withMasters(t, "%C", s.alias("jumps", "ProxyJump "+bastion.addr())+s.alias("passes", "ProxyCommand false"))
			c.opts.Client, c.opts.ConfigFiles = kind, []string{c.home + "/config"}
			reaches(t, c.mustDial(t, Target{Address: "jumps"}), s)
			reaches(t, c.mustDial(t, Target{Address: "passes", Bastions: []Target{bastion.target("")}}), s)
		})
	}
}

// Two hosts name the same bastion, but only the first trusts its key, and has a key that it accepts.
func TestBastionIsCheckedForEachHost(t *testing.T) {
	for _, kind := range []string{Builtin, OpenSSH} {
		t.Run(kind, func(t *testing.T) {
			c := newOpenSSH(t, "")
			s := c.sshd(t, nil)
			gate := writeKey(t, c.home+"/.ssh/gate", newEd25519(t), "")
			bastion := startSSHD(t, []ssh.PublicKey{gate.PublicKey()})
			known, key := []string{testutil.TempFile(t, "known_hosts", bastion.known(ssh.KeyAlgoED25519))}, []string{"~/.ssh/gate"}
			c.opts.Client = kind
			d := NewDialer(c.opts)
			defer func() { must(t, d.Close()) }()
			for _, tc := range []struct {
				known, key []string
				want       error
			}{{known, key, nil}, {nil, key, ErrHostKeyUnknown}, {known, nil, ErrAuth}} {
				to := s.target("")
				to.Bastions = []Target{{Address: bastion.host, Port: bastion.portNumber(), KnownHosts: tc.known, IdentityFiles: tc.key}}
				h, err := d.Dial(testContext(t), to)
				if !errors.Is(err, tc.want) {
					t.Errorf("got %v, want %v", err, tc.want)
				}
				if err == nil {
					must(t, h.Close())
				}
			}
		})
	}
}
