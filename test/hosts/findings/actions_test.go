package findings

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/pki"
	"github.com/zkctl/zkctl/test/testbed"
)

// separate lets no data pass between some servers and the others. Connections still open, or doctor would report closed ports.
func (s *scene) separate(t *testing.T, side ...*testbed.Host) {
	t.Helper()
	const handshake = 74 // bytes of a frame with SYN
	for _, h := range side {
		for _, o := range s.Others(side...) {
			must(t, s.Shape(t.Context(), h.Name, o.Name, testbed.Shape{MTU: handshake}))
		}
	}
}

// heal repairs the network.
func heal(t *testing.T, s *scene) { must(t, s.Heal(t.Context())) }

// catchUp waits until a write has passed through each server. TCP may need some seconds after the repair of a link.
func catchUp(t *testing.T, s *scene) {
	for _, h := range s.Servers {
		s.Fill(t, 0, 0, h)
	}
}

// formerLeader separates the leader and the observer from the others, which elect another leader. The former leader has a
// long syncLimit and no fastFailover, so it does not notice for a while that it was replaced, and the observer stays with it.
func formerLeader(t *testing.T, s *scene) {
	observer := s.Servers[3]
	if onFirst(t, s); s.h != s.leader {
		s.SetUp().OK(t, "leader", "move", s.h.Name, "-i", inv, "--yes")
		s.Healthy(t, inv)
	}
	s.separate(t, s.h, observer)
	s.Fill(t, 3, 10, s.Others(s.h, observer)...) // from then on, the observer is behind
	s.expect(doctor.OldEpoch, doctor.Error, observer)
}

// newHistory lets the other servers begin a new ensemble without data, while this one keeps its history. Then it follows the
// advice for those two alone, whose examination does not see the third one.
func newHistory(t *testing.T, s *scene) {
	others := s.Others(s.h)
	s.run(t, `service stop`, s.Servers...)
	s.run(t, `rm -r $data/version-2 $txns/version-2; runuser -u zookeeper -- touch $data/initialize; launch`, others...)
	s.Fill(t, 50, 10, others...)
	s.run(t, `launch`, s.h)

	f, whole := fault{code: doctor.Code(condition.ForeignServer)}, s.target
	s.target = []string{"--servers", strings.Join(hostclient.Addresses(others), ",")}
	for _, address := range hostclient.Addresses(others) {
		s.expected = append(s.expected, label(f.code, doctor.Warning, address))
	}
	s.follow(t, f, s.exactly(t, f))
	s.target, s.expected = whole, nil
}

// secondServer starts a server with the same id on the operator's machine.
func secondServer(t *testing.T, s *scene) {
	list := s.output(t, s.h, fmt.Sprintf(`grep -E '^(server|quorum)[.]' $config | sed "/^server/s/=$name:/=%s:/"`, s.Operator.Addr))
	logins := s.Write(t, "jaas.conf", s.output(t, s.h, `cat "$(sed -n 's/^java.security.auth.login.config=//p' $config)"`)) // as a clone has them
	s.Expect(t, 0, fmt.Sprintf(`mkdir second && mv %s second/ && cd second && echo %s >myid &&
printf 'dataDir=%%s\njava.security.auth.login.config=%%s/jaas.conf\nclientPort=2181\ninitLimit=10\nsyncLimit=5\n%%s\n' "$PWD" "$PWD" '%s' >zoo.cfg &&
zkctl server start --config zoo.cfg`, logins, s.output(t, s.h, `cat $data/myid`), list))
	s.expect(doctor.Code(condition.DuplicateServer), doctor.Warning, s.Others(s.h)...)
}

// copyMembers gives a server of Apache ZooKeeper the member list of another one, and restarts it. For zkctl's servers, the
// suggested commands do that.
func copyMembers(t *testing.T, s *scene) {
	if s.apache {
		list := s.output(t, s.Others(s.h)[0], `grep '^server[.]' $config`)
		s.run(t, `sed -i '/^server[.]/d' $config; echo '`+list+`' >>$config; restart`, s.h)
		s.settle(t, nil)
	}
}

// fillDisk fills the disk, and writes until the server stops.
func fillDisk(t *testing.T, s *scene) {
	// The server purges when its disk fills, which may free space at the same time.
	eventually(t, "a full disk", func() error { return s.h.FillDisk(t.Context(), "/var/lib") })
	unit := func() string { return s.output(t, s.h, `systemctl show -p ActiveState,NRestarts $unit`) }
	before := unit()
	eventually(t, "the server to stop", func() error {
		s.Fill(t, 50, 4000, s.Others(s.h)...)
		if err := s.h.FillDisk(t.Context(), "/var/lib"); err != nil { // the server gives up its own files first
			return err
		}
		// Apache's server may stop serving and let its process run.
		if _, err := hostclient.Srvr(t.Context(), s.Controller(), s.h.Name+":2181", 5*time.Second); err == nil && unit() == before {
			return errors.New("it still serves")
		}
		return nil
	})
}

// mendApache follows the advice for what a full disk can do to Apache's server: an empty transaction log, and lost writes.
func mendApache(t *testing.T, s *scene) {
	if !s.apache {
		return
	}
	eventually(t, "the server to answer", func() error {
		for _, found := range s.Doctor(t, s.target...).Findings {
			if found.Code == doctor.DataCorrupt && strings.Contains(found.What, "a transaction log is empty") {
				t.Log(found)
				for _, command := range found.Commands {
					s.Type(t, command, "")
				}
			}
		}
		_, err := hostclient.Srvr(t.Context(), s.Controller(), s.h.Name+":2181", 5*time.Second)
		return err
	})
	s.Fill(t, 128, 10, s.h) // then doctor can compare the trees
	for _, found := range s.Doctor(t, s.target...).Findings {
		if found.Code == doctor.Code(condition.TreeDiffers) && found.On == s.h.Name {
			t.Log(found)
			s.run(t, `service stop; mv $data/version-2 $data/wrong; service start`, s.h)
		}
	}
}

// otherVersion gives the server a copy of zkctl with an earlier version number of the same length.
func otherVersion(t *testing.T, s *scene) {
	program, err := os.ReadFile(ensemble.Binary(t))
	must(t, err)
	version := regexp.MustCompile(`v\d+\.\d+\.\d+\S*`).FindString(s.OK(t, "version").Stdout)
	earlier := regexp.MustCompile(`\d`).ReplaceAllString(version, "0")
	harness.WriteFile(t, s.Operator, bytes.NewReader(bytes.ReplaceAll(program, []byte(version), []byte(earlier))), "/root/next", "755")
	s.SetUp().OK(t, "upgrade", "--binary", "next", "--allow-downgrade", "--only", s.h.Name, "-i", inv, "--yes")
}

// reissue changes the certificate of the server, and has the same authority sign it.
func reissue(change func(*x509.Certificate)) action {
	return func(t *testing.T, s *scene) {
		const dir = "/etc/zkctl/managed-tls/"
		own, ca := keyPair(t, s.h, dir+"server.pem"), keyPair(t, s.Operator, "/root/hosts-tls/ca.pem /root/hosts-tls/ca.key")
		change(own.Leaf)
		der, err := x509.CreateCertificate(rand.Reader, own.Leaf, ca.Leaf, own.Leaf.PublicKey, ca.PrivateKey)
		must(t, err)
		text := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
		secret := string((&pki.Identity{Key: own.PrivateKey.(crypto.Signer)}).KeyPEM(t))
		execIn(t, s.h, `cd "$1" && printf %s "$2" >server.crt && printf %s "$3" >server.pem`, dir, text, secret+text)
	}
}

// keyPair reads a certificate and its key from some files of a host.
func keyPair(t *testing.T, h *testbed.Host, files string) tls.Certificate {
	t.Helper()
	text := []byte(execIn(t, h, "cat "+files))
	pair, err := tls.X509KeyPair(text, text)
	must(t, err)
	return pair
}
