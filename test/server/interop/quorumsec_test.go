package interop

import (
	"crypto/tls"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/pki"
	"github.com/zkctl/zkctl/test/sample"
)

// peerLogins is a login configuration for servers. The second user is for a
// server with a wrong password.
const peerLogins = `QuorumServer {
	org.apache.zookeeper.server.auth.DigestLoginModule required user_peer="%s";
};
QuorumLearner {
	org.apache.zookeeper.server.auth.DigestLoginModule required username="peer" password="%s";
};
`

// saslKeys returns the settings that require SASL between servers.
func saslKeys(t *testing.T) settings {
	return settings{
		"quorum.auth.enableSasl": "true", "quorum.auth.learnerRequireSasl": "true", "quorum.auth.serverRequireSasl": "true",
		"quorum.cnxn.threads.size": "20", loginKey: writeLogins(t, "secret"),
	}
}

// prepared prepares servers of the given kinds with additional keys in zoo.cfg. It does not start them.
func prepared(t *testing.T, keys settings, of ...kind) (*kinds, *ensemble.Ensemble) {
	t.Helper()
	k, o := newKinds(t, of), options(len(of))
	o.Launch, o.Config["initLimit"] = k.launcher, "15"
	maps.Copy(o.Config, keys)
	return k, withoutRelays(t, o)
}

func writeLogins(t *testing.T, own string) string {
	t.Helper()
	return testutil.TempFile(t, "jaas.conf", fmt.Sprintf(peerLogins, "secret", own))
}

// leadBy makes a server the leader while clients write. First, the third server
// is killed, so that it misses the newest writes. Then the old leader is
// killed, and the third server is started again. Of these two servers, only the
// given one has all writes, so it is elected.
func leadBy(t *testing.T, k *kinds, e *ensemble.Ensemble, ws *writers, sid int) {
	t.Helper()
	leader := e.WaitLeader()
	if leader == sid {
		return
	}
	third := 1 + 2 + 3 - sid - leader
	e.Kill(third)
	ws.wait(t, 10)
	e.Kill(leader)
	e.Restart(third)
	ensemble.Eventually(t, fmt.Sprintf("server %d to lead", sid), func() bool { return e.Leader() == sid })
	ws.wait(t, 10)
	e.Restart(leader)
	e.WaitAll()
	t.Logf("after server %d, %s, leads %d, %s", leader, k.of(leader), sid, k.of(sid))
}

// leadByEach makes servers of both kinds the leader while clients write.
func leadByEach(t *testing.T, k *kinds, e *ensemble.Ensemble) {
	t.Helper()
	ws := startWriters(t, e)
	for _, sid := range []int{2, 1} {
		leadBy(t, k, e, ws, sid)
	}
	ws.wait(t, 20)
	ws.end(t)
	e.WaitLevel()
}

// Servers of both kinds authenticate to each other, with either kind as the
// leader.
func TestQuorumSASL(t *testing.T) {
	sample.Omit(t)
	k, e := prepared(t, saslKeys(t), apache, ours, apache)
	e.RestartAll()
	leadByEach(t, k, e)
}

// A server with a wrong password and a server without one cannot join, and the
// other servers log the reason.
func TestQuorumSASLRefused(t *testing.T) {
	for name, change := range map[string]struct{ pattern, by string }{
		"wrong password": {loginKey + "=.*", loginKey + "=" + writeLogins(t, "wrong")},
		"no SASL":        {`(?m)^quorum\.auth\..*\n`, ""},
	} {
		t.Run(name, func(t *testing.T) {
			_, e := prepared(t, saslKeys(t), ours, ours, ours)
			e.RestartAll()
			wantRefused(t, e, change.pattern, change.by, "it claims to be server 3: SASL authentication failed")
		})
	}
}

// wantRefused restarts server 3 with a replacement in its zoo.cfg. The others must refuse it, and log the reason.
func wantRefused(t *testing.T, e *ensemble.Ensemble, pattern, by, reason string) {
	t.Helper()
	e.Stop(3)
	replaceIn(t, e, 3, pattern, by)
	e.Restart(3)
	ensemble.Eventually(t, reason+" in a log", func() bool { return strings.Contains(e.Log(1)+e.Log(2), reason) })
	e.WaitLeader(3)
	if st := e.Status(3); st.State == fourletter.Serving {
		t.Errorf("server 3 serves: %+v", st)
	}
}

// peerKeys returns the settings for TLS between servers, with the files of a
// keyring. After certify was called, the certificate of its identity "peer" is
// valid for all servers of an ensemble.
func peerKeys(k *keyring, kind string) map[string]string {
	return map[string]string{
		"sslQuorum": "true", "ssl.quorum.keyStore.location": k.path("peer" + kind), "ssl.quorum.trustStore.location": k.path("ca" + kind),
		"ssl.quorum.keyStore.password": storePassword, "ssl.quorum.trustStore.password": storePassword,
	}
}

// certify creates certificates that are valid for every server of an ensemble.
// Connections come from 127.0.0.1.
func certify(t *testing.T, k *keyring, e *ensemble.Ensemble) {
	t.Helper()
	hosts := []string{"localhost", "127.0.0.1"}
	for _, address := range e.Addrs() {
		hosts = append(hosts, hostOf(address))
	}
	k.identity("peer", k.ca.Issue(t, pki.Request{Name: "peer", Hosts: hosts, RSA: true}))
}

// Servers join, leave and change roles with TLS enabled.
func TestReconfigTLS(t *testing.T) {
	ring := newKeyring(t)
	o := reconfigOptions(t, ours)
	o.Idle = true
	maps.Copy(o.Config, peerKeys(ring, ".p12"))
	e := ensemble.Start(t, o)
	certify(t, ring, e)
	for sid := 1; sid <= 3; sid++ {
		e.Restart(sid)
	}
	reconfigureAll(t, e)
}

// When its certificate files have changed, a server presents the new
// certificate to other servers. The ensemble keeps working while some servers
// have old certificates and others new ones.
func TestQuorumTLSReload(t *testing.T) {
	ring := newKeyring(t)
	keys := peerKeys(ring, ".p12")
	keys["sslQuorumReloadCertFiles"] = "true"
	_, e := prepared(t, keys, ours, ours, ours)
	certify(t, ring, e)
	e.RestartAll()
	address := hostOf(e.Addr(1)) + ":3888"
	before := serial(t, ring, address)
	certify(t, ring, e)
	ensemble.Eventually(t, "another certificate at "+address, func() bool { return serial(t, ring, address) != before })
	follower := e.Follower()
	e.Kill(follower)
	e.Restart(follower)
	e.WaitAll()
}

// serial returns the serial number of the certificate that a port for servers
// presents.
func serial(t *testing.T, ring *keyring, address string) string {
	t.Helper()
	conn, err := tls.Dial("tcp", address, &tls.Config{RootCAs: ring.ca.Pool(), ServerName: "localhost"})
	testutil.Must(t, err)
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0].SerialNumber.String()
}

// Servers of both kinds connect to each other with TLS, and SASL inside it,
// with either kind as the leader.
func TestQuorumTLS(t *testing.T) {
	sample.Omit(t)
	ring := newKeyring(t)
	keys := peerKeys(ring, ".p12")
	maps.Copy(keys, saslKeys(t))
	keys["syncLimit"] = "50" // it also limits the handshake, which is slow in a new JVM
	k, e := prepared(t, keys, ours, apache, ours)
	certify(t, ring, e)
	e.RestartAll()
	leadByEach(t, k, e)
}

// An ensemble switches from plain connections to TLS without losing a write or
// a session. In each of the three steps, one server after another is changed:
// first it accepts both, then it dials with TLS, then it accepts only TLS.
func TestQuorumTLSRollingSwitch(t *testing.T) {
	for name, of := range map[string][]kind{"ours": {ours, ours, ours}, "mixed": {ours, apache, ours}} {
		t.Run(name, func(t *testing.T) {
			sample.Case(t, name == "ours")
			rollingSwitch(t, of)
		})
	}
}

func rollingSwitch(t *testing.T, of []kind) {
	ring := newKeyring(t)
	keys := peerKeys(ring, ".p12")
	keys["sslQuorum"], keys["portUnification"] = "false", "false"
	_, e := prepared(t, keys, of...)
	certify(t, ring, e)
	e.RestartAll()
	ws := startWriters(t, e)
	for _, step := range [][2]string{{"portUnification", "true"}, {"sslQuorum", "true"}, {"portUnification", "false"}} {
		for sid := 1; sid <= e.Len(); sid++ {
			e.Stop(sid)
			replaceIn(t, e, sid, "(?m)^"+step[0]+"=.*", step[0]+"="+step[1])
			e.Restart(sid)
			e.WaitServing(sid)
			ws.wait(t, 5)
		}
	}
	ws.end(t)
	e.WaitAll()
	e.WaitLevel()
}

// A server without TLS, and one with the certificate of another host, cannot
// join.
func TestQuorumTLSRefused(t *testing.T) {
	ring := newKeyring(t)
	_, e := prepared(t, peerKeys(ring, ".pem"), ours, ours, ours)
	replaceInAll(t, e, `(?m)^ssl\..*[pP]assword=.*\n`, "") // a plain key has no password
	certify(t, ring, e)
	e.RestartAll()
	wantRefused(t, e, "sslQuorum=true", "sslQuorum=false", "it speaks plainly")
	replaceIn(t, e, 3, "sslQuorum=false", "sslQuorum=true")
	wantRefused(t, e, `/peer\.pem`, "/elsewhere.pem", "is not of 127.0.0.1 or of its names")
}
