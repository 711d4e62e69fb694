package kerberos

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/kdc"
)

var check = testutil.Must

func wantError(t testing.TB, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got the error %v, want one with %q", err, text)
	}
}

// converse runs a login, and returns the error of either side.
func converse(l *Login, c *Conversation) (err error) {
	var token []byte
	for !c.Done() && err == nil {
		if token, err = l.Step(token); err == nil {
			token, err = c.Step(token)
		}
	}
	return err
}

// logIn logs in with a new initiator, and returns the name that the acceptor has seen.
func logIn(t *testing.T, c *Config, from Credentials, a *Acceptor) (string, error) {
	t.Helper()
	in, err := NewInitiator(c, from)
	if err != nil {
		return "", err
	}
	l, err := in.Begin(t.Context(), a.Principal())
	if err != nil {
		return "", err
	}
	conversation := a.Begin()
	err = converse(l, conversation)
	return conversation.Username(), err
}

func realm(t *testing.T) (*kdc.KDC, *Config, *Acceptor) {
	t.Helper()
	k := kdc.Start(t, kdc.Options{})
	c, err := LoadConfig(k.Config)
	check(t, err)
	a, err := NewAcceptor(c, "zookeeper/h1", k.Keytab("zookeeper/h1"), new(Replays))
	check(t, err)
	return k, c, a
}

func TestCredentials(t *testing.T) {
	t.Parallel()
	k, c, a := realm(t)
	outdated := k.Keytab("alice")
	keytab := k.NewKeys("alice")
	cache := k.Kinit("alice", keytab)
	for _, test := range []struct {
		from Credentials
		want string // in the error
	}{
		{Credentials{Keytab: keytab}, ""},
		{Credentials{Principal: "alice", Keytab: "FILE:" + keytab}, ""},
		{Credentials{Cache: cache}, ""},
		{Credentials{Principal: "alice@ZK.TEST", Cache: "FILE:" + cache}, ""},
		{Credentials{Cache: k.Kinit("alice", keytab, "-S", "zookeeper/h1")}, ""},
		{Credentials{Keytab: outdated}, "wrong keytab"},
		{Credentials{Principal: "Alice", Keytab: keytab}, `no key for Alice@ZK.TEST, only for ["alice@ZK.TEST"]`},
		{Credentials{Principal: "bob", Cache: cache}, "belongs to alice@ZK.TEST"},
		{Credentials{Principal: "a@b@c", Keytab: keytab}, "not a Kerberos principal"},
		{Credentials{Keytab: cache}, "keytab " + cache},
		{Credentials{Cache: keytab}, "not a ticket cache"},
		{Credentials{Cache: cache + "x"}, "run kinit"},
		{Credentials{Cache: "KEYRING:persistent:%{uid}"}, "KRB5CCNAME=FILE:"},
	} {
		name, err := logIn(t, c, test.from, a)
		if test.want != "" {
			wantError(t, err, test.want)
		} else if err != nil || name != "alice@ZK.TEST" {
			t.Errorf("%+v: logged in as %q: %v", test.from, name, err)
		}
	}
}

func TestKeyTypes(t *testing.T) {
	t.Parallel()
	k, c, _ := realm(t)
	for _, kind := range []string{"aes128-cts", "aes128-sha2", "aes256-sha2", "rc4-hmac"} {
		keytab, name := t.TempDir()+"/keytab", "zookeeper/"+kind
		k.Admin("addprinc", "-randkey", name)
		k.Admin("ktadd", "-k", keytab, "-e", kind+":normal", name)
		if kind == "rc4-hmac" { // like Active Directory, whose session keys are AES even for such an account
			k.Admin("setstr", name, "session_enctypes", "aes256-cts")
		}
		a, err := NewAcceptor(c, name, keytab, new(Replays))
		check(t, err)
		if _, err := logIn(t, c, Credentials{Keytab: keytab}, a); err != nil {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

func TestReplacedKeytab(t *testing.T) {
	t.Parallel()
	k, c, a := realm(t)
	in, err := NewInitiator(c, Credentials{Keytab: k.Keytab("alice")})
	check(t, err)
	begin := func() *Login {
		l, err := in.Begin(t.Context(), "zookeeper/h1")
		check(t, err)
		return l
	}
	check(t, os.Remove(a.keytab))
	check(t, converse(begin(), a.Begin()))

	check(t, os.Rename(k.NewKeys("zookeeper/h1"), a.keytab))
	old := begin()
	wantError(t, converse(old, a.Begin()), "needs key version 2 and encryption type 18; the keytab has the versions [3]")
	if !old.Refused() {
		t.Error("a new ticket is said not to help")
	}
	check(t, converse(begin(), a.Begin()))

	// A refusal for another reason does not cost the ticket while the KDC is down.
	k.Stop()
	begin().Refused()
	check(t, converse(begin(), a.Begin()))
	if _, err = in.Begin(t.Context(), "zookeeper/h2"); !errors.Is(err, ErrUnreachable) {
		t.Errorf("without a KDC: %v", err)
	}
}

func TestOtherRealm(t *testing.T) {
	t.Parallel()
	services, _, a := realm(t)
	users := kdc.Start(t, kdc.Options{Realm: "USERS.TEST"})
	for _, k := range []*kdc.KDC{services, users} {
		k.Admin("addprinc", "-pw", "trust", "krbtgt/ZK.TEST@USERS.TEST")
	}
	c, err := parseConfig("include " + users.Config + "\ninclude " + services.Config)
	check(t, err)
	if name, err := logIn(t, c, Credentials{Keytab: users.Keytab("alice")}, a); err != nil || name != "alice@USERS.TEST" {
		t.Errorf("logged in as %q: %v", name, err)
	}
}

// The first KDC never answers, and the second is reached only over UDP.
func TestSilentKDC(t *testing.T) {
	t.Parallel()
	k, _, a := realm(t)
	silent := testutil.Listen(t)
	c, err := parseConfig("[realms]\nZK.TEST = {\nkdc = tcp/" + silent.Addr().String() + "\nkdc = udp/" + k.Address + "\n}")
	check(t, err)
	_, err = logIn(t, c, Credentials{Keytab: k.Keytab("alice")}, a)
	check(t, err)
}

func parseConfig(text string) (*Config, error) {
	r := newConfigReader("krb5.conf")
	if err := r.parse("krb5.conf", []byte(text)); err != nil {
		return nil, err
	}
	return r.finish()
}

// An installation adds new keys to the keytab in use before it has tried them. Wrong ones must not end the logins.
func TestWrongNewKeys(t *testing.T) {
	t.Parallel()
	k, c, a := realm(t)
	other, _, _ := realm(t)
	file := k.Keytab("alice")
	right := testutil.ReadFile(t, file)
	for _, name := range []string{other.Keytab("alice"), other.NewKeys("alice")} { // of the same version, and of a higher one
		wrong := testutil.ReadFile(t, name)
		check(t, os.WriteFile(file, append(wrong, right[2:]...), 0o600))
		in, err := NewInitiator(c, Credentials{Keytab: file})
		check(t, err)
		l, err := in.Begin(t.Context(), "zookeeper/h1")
		check(t, err)
		check(t, converse(l, a.Begin()))
	}
}
