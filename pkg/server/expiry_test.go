package server

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/test/pki"
)

func TestCertificateExpires(t *testing.T) {
	dir, ca := t.TempDir(), pki.NewAuthority(t, "authority")
	keys, _ := certificates(t, ca, dir)
	r := run(t, t.TempDir(), freePort(t), fmt.Sprintf("secureClientPort=%d\nclient.certReload=true\n%s", freePort(t), keys))
	for days, want := range map[int]string{0: "", 75: "", 77: " expires on ", 91: " expired on "} { // it is valid for 90 days
		if got := r.expiry(time.Now().Add(time.Duration(days) * 24 * time.Hour)); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("after %d days: %q, want %q", days, got, want)
		}
	}
	expired := ca.Issue(t, pki.Request{Name: "zk1", Hosts: []string{"127.0.0.1"}, Expired: true})
	pki.Write(t, dir, "server.pem", expired.StorePEM(t))
	eventually(t, "a condition for the expired certificate", func() bool {
		_, set := r.conditions.Get(condition.CertificateExpires)
		_, invalid := r.conditions.Get(condition.CertificateInvalid)
		return set && invalid
	})
}

func TestOutgoingCertificateExpires(t *testing.T) {
	dir, ca := t.TempDir(), pki.NewAuthority(t, "authority")
	keys, _ := certificates(t, ca, dir)
	file := pki.Write(t, dir, "outgoing.pem", ca.Issue(t, pki.Request{Name: "zk1", Expired: true}).StorePEM(t))
	text := "dataDir=/d\ninitLimit=1\nsyncLimit=1\nserver.1=a:1:2\nserver.2=b:1:2\nsslQuorum=true\nssl.quorum.client.keyStore.location=" + file
	cfg, _, err := config.Parse("zoo.cfg", strings.NewReader(text+strings.ReplaceAll("\n"+keys, "\nssl.", "\nssl.quorum.")))
	testutil.Must(t, err)
	s := New(cfg, Options{Logger: slog.New(slog.DiscardHandler)})
	testutil.Must(t, s.loadQuorumSecurity())
	if got := s.expiry(time.Now()); !strings.Contains(got, file+" expired on ") {
		t.Errorf("got %q", got)
	}
}
