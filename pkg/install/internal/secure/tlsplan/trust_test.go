package tlsplan

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
)

type certs = []*x509.Certificate

type signer struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// issue returns a certificate that by has signed, or one that has signed itself.
func issue(t *testing.T, by *signer, name string, change func(*x509.Certificate)) *signer {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	testutil.Must(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, DNSNames: []string{name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}
	if change != nil {
		change(template)
	}
	if by == nil {
		by = &signer{template, key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, by.cert, key.Public(), by.key)
	testutil.Must(t, err)
	cert, err := x509.ParseCertificate(der)
	testutil.Must(t, err)
	return &signer{cert, key}
}

func asAuthority(c *x509.Certificate) { c.IsCA, c.BasicConstraintsValid = true, true }

// expect checks that an error has a text, or that there is none if the text is empty.
func expect(t *testing.T, name string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%s: %v, want %q", name, err, want)
	}
}

func TestCheckOwn(t *testing.T) {
	root := issue(t, nil, "root", asAuthority)
	middle := issue(t, root, "middle", asAuthority)
	v := inventory.Server{Name: "zk1", Address: "zk1", ClientAddress: "zk1"}
	for want, change := range map[string]func(*x509.Certificate){
		"":                     nil,
		"expired on":           func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) },
		"is not valid before":  func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Minute) },
		"is not valid for zk1": func(c *x509.Certificate) { c.DNSNames = []string{"zk2"} },
		"usage digitalSign":    func(c *x509.Certificate) { c.KeyUsage = x509.KeyUsageKeyEncipherment },
		"usage clientAuth":     func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} },
		"usage serverAuth":     func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth} },
	} {
		expect(t, want, CheckOwn(v, certs{issue(t, middle, "zk1", change).cert, middle.cert}, certs{root.cert}, time.Now()), want)
	}
	chain := certs{issue(t, middle, "zk1", nil).cert, middle.cert}
	expect(t, "no intermediate", CheckOwn(v, chain[:1], certs{root.cert}, time.Now()), "unknown authority")
	if !SignedBy(chain, certs{root.cert}) || SignedBy(chain[:1], certs{root.cert}) {
		t.Error("SignedBy does not follow the chain")
	}
	v.ClientAddress = "public"
	expect(t, "client address", CheckOwn(v, chain, certs{root.cert}, time.Now()), "is not valid for public")
	v.Config = inventory.Config{{Key: "ssl.quorum.allowReverseDnsLookup", Value: "false"}}
	expect(t, "no reverse lookup", CheckOwn(v, chain, certs{root.cert}, time.Now()), "has no IP address")
}

func TestChangeOfAuthority(t *testing.T) {
	a, b := issue(t, nil, "a", asAuthority), issue(t, nil, "b", asAuthority)
	onlyA, onlyB, both := certs{a.cert}, certs{b.cert}, certs{a.cert, b.cert}
	byA, byB := certs{issue(t, a, "zk", nil).cert}, certs{issue(t, b, "zk", nil).cert}
	two := func(trusted, chain, next certs, change func(*Holder)) []Holder {
		all := []Holder{{"zk1", true, true, trusted, chain, next}, {"zk2", true, true, trusted, chain, next}}
		if change != nil {
			change(&all[1])
		}
		return all
	}
	leftOut := func(s *Holder) { s.Chosen, s.Next = false, nil }
	const locked = "zk3 cannot be reached"
	for _, c := range []struct {
		name       string
		servers    []Holder
		trusted    certs
		want, away string
	}{
		{"first installation", two(nil, nil, byA, nil), onlyA, "", ""},
		{"renewal", two(onlyA, byA, byA, nil), onlyA, "", ""},
		{"add an authority", two(onlyA, byA, byA, nil), both, "", ""},
		{"add and use it", two(onlyA, byA, byB, nil), both, "", locked},
		{"use it", two(both, byA, byB, nil), both, "", locked},
		{"use it, interrupted", two(both, byA, byB, func(s *Holder) { s.Chain = byB }), both, "", ""},
		{"use it on one", two(onlyA, byA, byB, leftOut), both, "zk2 does not trust its authority yet", locked},
		{"all at once", two(onlyA, byA, byB, nil), onlyB, "it would refuse zk1", locked},
		{"drop the former", two(both, byB, byB, nil), onlyB, "", locked},
		{"drop it too early", two(both, byB, byB, func(s *Holder) { s.Chain = byA }), onlyB, "it would refuse zk2", locked},
		{"drop it for a stopped server", two(both, byB, byB, func(s *Holder) { s.Chain, s.Runs = byA, false }), onlyB, "", locked},
		{"drop it without a stopped server", two(both, byB, byB, func(s *Holder) { leftOut(s); s.Chain, s.Runs = byA, false }), onlyB, "it would refuse zk2", locked},
	} {
		expect(t, c.name, CheckTrust(c.servers, c.trusted, "", time.Now()), c.want)
		expect(t, c.name+", a host is away", CheckAway(c.servers, c.trusted, []string{"zk3"}, time.Now()), c.away)
	}

	settled := &authority.Authority{Cert: a.cert}
	added := authority.Trusting("", both)
	added.Next = b.cert
	switched := added.After(authority.Switch)
	for _, c := range []struct {
		name       string
		a          *authority.Authority
		step       authority.Step
		servers    []Holder
		want, away string
	}{
		{"add", settled, authority.Add, two(onlyA, byA, nil, nil), "", ""},
		{"switch first", settled, authority.Switch, two(onlyA, byA, nil, nil), "there is no new one", "there is no new one"},
		{"switch", added, authority.Switch, two(both, byA, nil, nil), "", locked},
		{"switch too early", added, authority.Switch, two(both, byA, nil, func(s *Holder) { s.Trusted = onlyA }), "zk2 does not trust the new", locked},
		{"switch again", switched, authority.Switch, two(both, byA, nil, nil), "", ""},
		{"finish second", added, authority.Finish, two(both, byA, nil, nil), "do not use the new one yet", "do not use the new one yet"},
		{"finish", switched, authority.Finish, two(both, byB, nil, nil), "", locked},
		{"finish too early", switched, authority.Finish, two(both, byB, nil, func(s *Holder) { s.Chain = byA }), "zk2 has no certificate of the new", locked},
		{"finish again", switched.After(authority.Finish), authority.Finish, two(both, byB, nil, nil), "", ""},
	} {
		expect(t, c.name, CheckStep(c.step, c.a, c.servers, nil), c.want)
		expect(t, c.name+", a host is away", CheckStep(c.step, c.a, c.servers, []string{"zk3"}), c.away)
	}
}
