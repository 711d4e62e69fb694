package kerberos

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/ensemble"
)

func TestMixedEnsemble(t *testing.T) {
	s := newSite(t, 3, 2)
	alice := s.user("alice/laptop")
	writeOnEach := func(sids ...int) {
		for _, sid := range sids {
			s.WaitServing(sid)
			c := s.open(alice, s.Addr(sid))
			s.wantID(c, "alice/laptop@ZK.TEST")
			check(t, c.Close())
		}
	}
	s.Restart(1)
	s.Restart(2)
	if leader := s.WaitLeader(); leader != 2 {
		t.Fatalf("server %d leads, want Apache's", leader)
	}
	s.Restart(3)
	writeOnEach(1, 2, 3)
	s.waitLog(2, "Successfully authenticated learner: authenticationID="+s.principal(1))

	s.Kill(2)
	leader := s.WaitLeader(2)
	s.Restart(2)
	writeOnEach(2, 1, 3)
	s.waitLog(leader, "user="+s.principal(2))
}

// issued counts the tickets that server from has got for server to.
func (s *site) issued(from, to int) (n int) {
	for line := range strings.Lines(s.kdc.Log()) {
		if strings.Contains(line, "ISSUE") && strings.Contains(line, s.principal(from)+" for "+s.principal(to)) {
			n++
		}
	}
	return n
}

// Without new tickets, nobody could be elected after the first ones have expired.
func TestServersRenewTickets(t *testing.T) {
	s := newSite(t, 3)
	s.kdc.Admin("modprinc", "-maxlife", "8s", "krbtgt/"+s.kdc.Realm)
	s.RestartAll()
	expired := time.Now().Add(9 * time.Second)
	ensemble.Eventually(t, "tickets to be renewed without a need for them", func() bool {
		return time.Now().After(expired) && min(s.issued(1, 2), s.issued(2, 3), s.issued(3, 1)) >= 3
	})
	leader := s.WaitLeader()
	s.Kill(leader)
	s.WaitLeader(leader)

	s.kdc.Stop()
	s.waitLog(leader%3+1, "cannot get or renew a Kerberos ticket")
	s.kdc.Resume()
	s.waitLog(leader%3+1, "tickets for all other servers are renewed")
}

func TestOutageOfKDC(t *testing.T) {
	s := newSite(t, 3)
	s.Restart(1)
	s.Restart(2)
	s.WaitAll()
	ensemble.Eventually(t, "tickets for a server that has never run", func() bool { return min(s.issued(1, 3), s.issued(2, 3)) > 0 })
	s.RestartAll()
	c := s.open(s.user("alice"), s.Addrs()...)
	ensemble.Eventually(t, "all tickets", func() bool {
		return min(s.issued(3, 1), s.issued(3, 2)) > 0 && strings.Count(s.kdc.Log(), "alice@ZK.TEST for zookeeper/") >= 3
	})
	for sid := 1; sid <= 3; sid++ { // the KDC logs a ticket before it sends it, and serves one request after the other
		s.wantID(s.open(s.user(fmt.Sprint("user", sid)), s.Addr(sid)), fmt.Sprint("user", sid, "@ZK.TEST"))
	}

	s.kdc.Stop()
	s.wantID(c, "alice@ZK.TEST")
	leader := s.WaitLeader()
	s.Kill(leader)
	s.WaitLeader(leader)
	s.wantID(c, "alice@ZK.TEST") // on a new connection

	// A server that starts has no tickets. It waits for the KDC.
	s.Restart(leader)
	s.waitLog(leader, "no KDC answers")
	s.kdc.Resume()
	s.WaitAll()
}

func TestRefusedServers(t *testing.T) {
	s := newSite(t, 3)
	s.Restart(1)
	s.Restart(2)
	s.WaitAll()
	for _, name := range []string{"zookeeper/elsewhere", "alice"} {
		s.sections(3, s.module(3), module(name, s.kdc.Keytab(name)))
		s.Restart(3)
		s.waitLog(3, `refused as user \"`+name)
		if name != "alice" { // a server does not repeat its warnings about one address
			s.waitLog(1, "is not that of a member")
			s.waitLog(2, "is not that of a member")
		}
		if role := s.Status(3).Role; role != "" {
			t.Errorf("%s has joined as %s", name, role)
		}
		s.Kill(3)
	}

	s.sections(3, s.module(3), s.module(3))
	current := s.kdc.NewKeys(s.principal(3))
	s.Restart(3)
	s.waitLog(3, "wrong keytab")
	check(t, os.Rename(current, s.keytab(3)))
	s.WaitAll()
}

// While an ensemble changes from passwords to Kerberos, its servers accept both.
func TestPasswordsBesideKerberos(t *testing.T) {
	s := newSite(t, 2)
	const digest = " org.apache.zookeeper.server.auth.DigestLoginModule required "
	s.sections(1, s.module(1)+digest+`user_peer="s";`, digest+`username="peer" password="s";`)
	s.sections(2, digest+`user_peer="s"; `+s.module(2), s.module(2))
	s.RestartAll()
	s.wantID(s.open(s.user("alice"), s.Addr(1)), "alice@ZK.TEST")
	s.wantID(s.open(&client.SASL{User: "peer", Password: "s"}, s.Addr(2)), "peer")
}

func TestReconfigAdmitsHost(t *testing.T) {
	s := newSite(t, 3)
	for sid := 1; sid <= 3; sid++ {
		s.configure(sid, "reconfigEnabled=true", "standaloneEnabled=false", "superUser=admin@ZK.TEST")
	}
	s.RestartAll()
	stays := s.WaitLeader()
	leaves := stays%3 + 1
	admin := s.open(s.user("admin"), s.Addr(stays))
	s.Kill(leaves)
	_, _, err := admin.Reconfig(t.Context(), client.Reconfig{Leaving: fmt.Sprint(leaves), ConfigID: -1})
	check(t, err)
	s.Restart(leaves)
	s.waitLog(stays, "is not that of a member")
	_, _, err = admin.Reconfig(t.Context(), client.Reconfig{Joining: s.Member(leaves, "observer"), ConfigID: -1})
	check(t, err)
	s.WaitServing(leaves)
}
