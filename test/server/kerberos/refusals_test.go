package kerberos

import (
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/internal/testutil/rawconn"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/test/ensemble"
)

// firstToken returns the token with which a login to server 1 would begin.
func (s *site) firstToken(login *client.SASL) (token []byte) {
	s.t.Helper()
	err := login.Login(s.t.Context(), s.Addr(1), func(first []byte) ([]byte, error) {
		token = first
		return nil, io.EOF
	})
	if !errors.Is(err, io.EOF) {
		s.t.Fatal(err)
	}
	return token
}

// present sends a token in a new session of server 1, and returns the code of the answer.
func (s *site) present(token []byte) proto.Code {
	s.t.Helper()
	conn := rawconn.Session(s.t, s.Addr(1), 30*time.Second, ensemble.Patience)
	defer func() { _ = conn.Close() }()
	var reply proto.ReplyHeader
	reply.Decode(jute.NewDecoder(rawconn.Ask(s.t, conn, jute.AppendBuffer(proto.RequestHeader{Xid: 1, Op: proto.OpSasl}.Append(nil), token))))
	return reply.Err
}

func (s *site) wantRefusal(token []byte, cause string) {
	s.t.Helper()
	if code := s.present(token); code != proto.ErrRequireSASL {
		s.t.Errorf("%s: the answer is %v", cause, code)
	}
	s.waitLog(1, cause)
}

func TestRefusedTokens(t *testing.T) {
	s := newSite(t, 1)
	s.RestartAll()
	alice := s.user("alice")
	token := s.firstToken(alice)
	if code := s.present(token); code != proto.OK {
		t.Fatalf("the first use of a token: %v", code)
	}
	s.wantRefusal(token, "replayed token")
	s.wantRefusal(token[:len(token)/2], "not a request of Kerberos 5")
	s.wantRefusal([]byte{}, "this server accepts only Kerberos")

	s.kdc.Keytab("http/web")
	other := s.user("bob")
	other.Kerberos.Service = "http/web"
	s.wantRefusal(s.firstToken(other), "but this server is "+s.principal(1))

	s.kdc.NewKeys(s.principal(1)) // and the server keeps its old keytab
	if _, err := s.try(s.user("carol"), s.Addr(1)); !errors.Is(err, client.ErrAuthFailed) {
		t.Errorf("a server with a wrong keytab: %v", err)
	}
	s.waitLog(1, "wrong keytab")
	s.wantID(s.open(alice, s.Addr(1)), "alice@ZK.TEST") // her ticket is still good
}

// To the server, a token that was held back looks like one from a client whose clock is behind.
func TestExpiredTicketAndClockSkew(t *testing.T) {
	s := newSite(t, 1)
	s.configure(1, "java.security.krb5.conf="+testutil.TempFile(t, "krb5.conf", "[libdefaults]\nclockskew = 1\n"))
	s.RestartAll()
	late := s.firstToken(s.user("alice"))
	bob := s.user("bob")
	s.kdc.Admin("modprinc", "-maxlife", "8s", "bob")
	short := s.firstToken(bob)
	over := time.Now().Add(10 * time.Second)
	ensemble.Eventually(t, "the ticket to expire", func() bool { return time.Now().After(over) })
	s.wantRefusal(short, `bob@ZK.TEST\" expired at`)
	s.wantRefusal(late, "clock skew")
}

func TestServerCheck(t *testing.T) {
	s := newSite(t, 3)
	good := testutil.ReadFile(t, s.keytab(1))
	cut := testutil.TempFile(t, "cut", string(good[:len(good)-10]))
	s.kdc.Stop()
	wantCheck := func(want string) {
		t.Helper()
		out, err := cli.Output(t, "server", "check", "--config", filepath.Join(s.Dir(1), "zoo.cfg"))
		if (err == nil) != (want == "") || !strings.Contains(out, want) {
			t.Errorf("%v, want %q:\n%s", err, want, out)
		}
	}
	own := s.module(1)
	for _, test := range []struct{ accept, login, want string }{
		{module(s.principal(1), cut+"x"), own, "section Server: read the keytab"},
		{module(s.principal(1), cut), own, "damaged, or not a keytab"},
		{module(s.principal(1), s.keytab(2)), own, "has no key for " + s.principal(1)},
		{own, module(s.principal(1), s.keytab(2)), "section QuorumLearner: keytab"},
		{strings.Replace(own, "keyTab", "keytab", 1), own, `needs useKeyTab=true keyTab="FILE"`},
		{own, own, ""},
	} {
		s.sections(1, test.accept, test.login)
		wantCheck(test.want)
	}
	s.configure(1, "security.auth_to_local=RULES:[1:$1]")
	wantCheck("is not a rule")
	s.configure(1, "requireKerberosConfig=true", "java.security.krb5.conf="+testutil.TempFile(t, "krb5.conf", ""))
	wantCheck("has no default_realm")
}
