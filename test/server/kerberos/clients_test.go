package kerberos

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/kerberos"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/kdc"
	"github.com/zkctl/zkctl/test/need"
)

func TestJavaClient(t *testing.T) {
	s := newSite(t, 1)
	s.RestartAll()
	logins := testutil.TempFile(t, "jaas.conf", "Client { "+module("hbase/node1", s.kdc.Keytab("hbase/node1"))+" };")
	got := java(t, s.kdc, "", "-Djava.security.auth.login.config="+logins, "-Dzookeeper.server.principal="+s.principal(1), "testdata/Login.java", s.Addr(1))
	if got != "sasl:hbase/node1@ZK.TEST" {
		t.Errorf("the id is %q", got)
	}
}

// kazoo uses MIT's library, and asks for mutual authentication.
func TestKazoo(t *testing.T) {
	python := need.Python(t, "kazoo, puresasl, kerberos", "python3-kazoo python3-pure-sasl python3-kerberos")
	s := newSite(t, 1)
	s.RestartAll()
	cmd := exec.CommandContext(t.Context(), python, "testdata/login.py", s.Addr(1))
	cmd.Env = append(s.kdc.Env(), "KRB5CCNAME="+s.kdc.Kinit("alice", s.kdc.Keytab("alice")))
	if got := strings.TrimSpace(string(testutil.Output(t, cmd))); got != "sasl:alice@ZK.TEST" {
		t.Errorf("the id is %q", got)
	}
}

func TestIDsEqualApache(t *testing.T) {
	t.Parallel()
	rules := []string{
		`DEFAULT`,
		`RULE:[1:$1] RULE:[2:$1]`,
		`RULE:[2:$1@$0](hbase@.*)s/.*/hadoop/ DEFAULT`,
		`RULE:[2:$1@$0](hbase@.*)s/.*/hadoop/g DEFAULT`,
		`RULE:[1:$1@$0](.*@OTHER\.TEST)s/@.*//DEFAULT`,
		`RULE:[1:$1@$0](.*@OTHER\.TEST)  DEFAULT`,
		`RULE:[2:$1;$2](^.*;admin$)s/;admin$// RULE:[2:$2](root)`,
		`RULE:[1:$1](alice|bo)s/(.)(.*)/$2\$$10/`,
		`RULE:[1:$1]s/[aeiou]/_/g RULE:[2:$2-$1-$0]s/\./-/`,
		`RULE:[1:$1]s/l*/-/g RULE:[2:$1]s/^h|e$/X/g`,
		`RULE:[1:$1]() RULE:[2:$1](\w{5})s/.+//`,
		`RULE:[1:$1]s/(?i)A/\\/g`,
		`RULE:[1:$1]s/.*/x/L`,
		`RULE:[1:$1]([)`,
		`default`,
	}
	principals := []string{
		"alice@ZK.TEST", "bob@ZK.TEST", "Alice@OTHER.TEST", "alice@zk.test", "hbase/node1.example.com@ZK.TEST", "hbase/Node1@OTHER.TEST",
		"joe/admin@ZK.TEST", "joe/root@OTHER.TEST", "NODE1$@ZK.TEST", "a/b/c@ZK.TEST",
	}
	var cases, ours []string
	for _, text := range rules {
		for flags := range 4 {
			for _, name := range principals {
				removeHost, removeRealm := flags&1 != 0, flags&2 != 0
				cases = append(cases, fmt.Sprintf("%s\t%v\t%v\t%s", text, removeHost, removeRealm, name))
				ours = append(ours, idOf(text, removeHost, removeRealm, name))
			}
		}
	}
	logins := testutil.TempFile(t, "jaas.conf", "Server { org.apache.zookeeper.server.auth.DigestLoginModule required; };")
	theirs := strings.Split(java(t, kdc.Start(t, kdc.Options{}), strings.Join(cases, "\n"), "-Djava.security.auth.login.config="+logins,
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "testdata/Names.java"), "\n")
	if len(theirs) != len(ours) {
		t.Fatalf("%d answers for %d cases", len(theirs), len(ours))
	}
	for i := range cases {
		if ours[i] != theirs[i] {
			t.Errorf("%s: %q, but with Apache %q", cases[i], ours[i], theirs[i])
		}
	}
}

func idOf(text string, removeHost, removeRealm bool, name string) string {
	rules, err := kerberos.ParseRules(text, "ZK.TEST")
	if err != nil {
		return "refused"
	}
	rules.RemoveHost, rules.RemoveRealm = removeHost, removeRealm
	id, err := rules.ID(name)
	if err != nil {
		return "refused"
	}
	return "id " + id
}

func TestRulesAndSuperUser(t *testing.T) {
	s := newSite(t, 1)
	s.configure(1, "kerberos.removeHostFromPrincipal=true", "kerberos.removeRealmFromPrincipal=true", "superUser=boss",
		"security.auth_to_local=RULE:[2:$2](admin)s/.*/boss/ DEFAULT")
	s.RestartAll()
	s.wantID(s.open(s.user("hbase/node1"), s.Addr(1)), "hbase")
	for name, want := range map[string]error{"joe/admin": nil, "joe": client.ErrNoAuth} {
		if _, _, err := s.open(s.user(name), s.Addr(1)).Get(t.Context(), "/own-0000000000"); !errors.Is(err, want) {
			t.Errorf("%s reads the znode of another user: %v, want %v", name, err, want)
		}
	}
}

// The second client has a ticket for the old key when the keytab is replaced.
func TestNewKeytabWithoutRestart(t *testing.T) {
	s := newSite(t, 1)
	s.RestartAll()
	alice := s.user("alice")
	s.open(alice, s.Addr(1))
	check(t, os.Rename(s.kdc.NewKeys(s.principal(1)), s.keytab(1)))
	s.wantID(s.open(s.user("bob"), s.Addr(1)), "bob@ZK.TEST")
	s.wantID(s.open(alice, s.Addr(1)), "alice@ZK.TEST")
}

func TestClientRenewsTicketOfKinit(t *testing.T) {
	s := newSite(t, 1)
	s.RestartAll()
	cache := s.kdc.Kinit("alice", s.kdc.Keytab("alice"), "-l", "12s", "-r", "1h")
	expired := time.Now().Add(13 * time.Second)
	c := s.open(&client.SASL{Kerberos: &client.Kerberos{Cache: cache, Config: s.kdc.Config}}, s.Addr(1))
	ensemble.Eventually(t, "the first ticket to expire", func() bool { return time.Now().After(expired) })
	s.Stop(1)
	s.RestartAll()
	s.wantID(c, "alice@ZK.TEST")

	_, err := s.try(&client.SASL{Kerberos: &client.Kerberos{Cache: cache, Config: s.kdc.Config}}, s.Addr(1))
	if !errors.Is(err, client.ErrAuthFailed) || !strings.Contains(err.Error(), "the ticket of kinit expired at") {
		t.Errorf("a new client with the expired ticket: %v", err)
	}
}
