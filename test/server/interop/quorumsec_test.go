package interop

import (
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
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
func saslKeys() map[string]string {
	return map[string]string{
		"quorum.auth.enableSasl": "true", "quorum.auth.learnerRequireSasl": "true", "quorum.auth.serverRequireSasl": "true",
		"quorum.cnxn.threads.size": "20",
	}
}

// secured starts servers of the given kinds with additional keys in zoo.cfg.
// Java servers also get the login configuration on their command line.
func secured(t *testing.T, keys map[string]string, of ...kind) (*kinds, *ensemble.Ensemble) {
	t.Helper()
	k, e := prepared(t, keys, of...)
	e.RestartAll()
	return k, e
}

// prepared is like secured, but does not start the servers.
func prepared(t *testing.T, keys map[string]string, of ...kind) (*kinds, *ensemble.Ensemble) {
	t.Helper()
	k := newKinds(t, of, ours, apache)
	logins := keys["java.security.auth.login.config"]
	java := k.launch[apache]
	k.launch[apache] = func(config string) *exec.Cmd {
		cmd := java(config)
		if logins != "" {
			cmd.Args = slices.Insert(cmd.Args, 1, "-Djava.security.auth.login.config="+logins)
		}
		return cmd
	}
	o := options(len(of))
	o.Config["initLimit"] = "15"
	maps.Copy(o.Config, keys)
	o.Launch = func(sid int) ensemble.Launcher {
		return func(config string) *exec.Cmd { return k.launch[k.of(sid)](config) }
	}
	o.Idle = true
	e := ensemble.Start(t, o)
	removeRelays(t, e)
	return k, e
}

func writeLogins(t *testing.T, taken, own string) string {
	t.Helper()
	return testutil.WriteFile(t, filepath.Join(t.TempDir(), "jaas.conf"), fmt.Sprintf(peerLogins, taken, own), 0o600)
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
	keys := saslKeys()
	keys["java.security.auth.login.config"] = writeLogins(t, "secret", "secret")
	k, e := secured(t, keys, apache, ours, apache)
	leadByEach(t, k, e)
}

// A server with a wrong password and a server without one cannot join, and the
// other servers log the reason.
func TestQuorumSASLRefused(t *testing.T) {
	for name, change := range map[string]func(t *testing.T, cfg string) string{
		"wrong password": func(t *testing.T, cfg string) string {
			return regexp.MustCompile(`(?m)^java.security.auth.login.config=.*$`).ReplaceAllString(cfg, "java.security.auth.login.config="+writeLogins(t, "secret", "wrong"))
		},
		"no SASL": func(_ *testing.T, cfg string) string {
			return regexp.MustCompile(`(?m)^quorum\.auth\..*\n`).ReplaceAllString(cfg, "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			keys := saslKeys()
			keys["java.security.auth.login.config"] = writeLogins(t, "secret", "secret")
			_, e := secured(t, keys, ours, ours, ours)
			e.Stop(3)
			rewrite(t, e, 3, func(cfg string) string { return change(t, cfg) })
			e.Restart(3)
			ensemble.Eventually(t, "the refusal in a log", func() bool {
				return strings.Contains(e.Log(1)+e.Log(2), "it claims to be server 3: SASL authentication failed")
			})
			e.WaitLeader(3)
			if st := e.Status(3); st.State == fourletter.Serving {
				t.Errorf("server 3 serves: %+v", st)
			}
		})
	}
}

// rewrite changes a server's zoo.cfg.
func rewrite(t *testing.T, e *ensemble.Ensemble, sid int, change func(string) string) {
	t.Helper()
	testutil.EditFile(t, filepath.Join(e.Dir(sid), "zoo.cfg"), change)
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
		host, _, err := net.SplitHostPort(address)
		testutil.Must(t, err)
		hosts = append(hosts, host)
	}
	k.identity("peer", k.ca.Issue(t, pki.Request{Name: "peer", Hosts: hosts, RSA: true}))
}

// Servers join, leave and change roles with TLS enabled.
func TestReconfigTLS(t *testing.T) {
	ring := newKeyring(t)
	o := reconfigOptions(nil)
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
	host, _, err := net.SplitHostPort(e.Addr(1))
	testutil.Must(t, err)
	address := net.JoinHostPort(host, "3888")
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
	maps.Copy(keys, saslKeys())
	keys["java.security.auth.login.config"] = writeLogins(t, "secret", "secret")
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
	keys["sslQuorum"] = "false"
	_, e := prepared(t, keys, of...)
	certify(t, ring, e)
	e.RestartAll()
	ws := startWriters(t, e)
	set := func(key, value string) func(string) string {
		return func(cfg string) string {
			return regexp.MustCompile(`(?m)^`+key+`=.*\n`).ReplaceAllString(cfg, "") + key + "=" + value + "\n"
		}
	}
	for _, step := range []func(string) string{set("portUnification", "true"), set("sslQuorum", "true"), set("portUnification", "false")} {
		for sid := 1; sid <= e.Len(); sid++ {
			e.Stop(sid)
			rewrite(t, e, sid, step)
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
	for sid := 1; sid <= 3; sid++ { // a plain key has no password
		rewrite(t, e, sid, func(cfg string) string {
			return regexp.MustCompile(`(?m)^ssl\..*[pP]assword=.*\n`).ReplaceAllString(cfg, "")
		})
	}
	certify(t, ring, e)
	e.RestartAll()
	for want, change := range map[string]func(string) string{
		"it speaks plainly": func(cfg string) string { return strings.Replace(cfg, "sslQuorum=true", "sslQuorum=false", 1) },
		"is not of 127.0.0.1 or of its names": func(cfg string) string {
			return strings.Replace(strings.Replace(cfg, "sslQuorum=false", "sslQuorum=true", 1), ring.path("peer.pem"), ring.path("elsewhere.pem"), 1)
		},
	} {
		e.Stop(3)
		rewrite(t, e, 3, change)
		e.Restart(3)
		ensemble.Eventually(t, want+" in a log", func() bool { return strings.Contains(e.Log(1)+e.Log(2), want) })
		e.WaitLeader(3)
		if st := e.Status(3); st.State == fourletter.Serving {
			t.Errorf("server 3 serves: %+v", st)
		}
		rewrite(t, e, 3, func(cfg string) string {
			return strings.Replace(strings.Replace(cfg, "sslQuorum=false", "sslQuorum=true", 1), ring.path("elsewhere.pem"), ring.path("peer.pem"), 1)
		})
	}
}
