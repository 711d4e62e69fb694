package authority

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

var must = testutil.Must

func made(t *testing.T, a *Authority, step Step) *Authority {
	t.Helper()
	after, err := a.Make(step, "orders")
	must(t, err)
	return after
}

// signsWith fails the test unless the authority signs with the key of that certificate.
func signsWith(t *testing.T, a *Authority, by *x509.Certificate) {
	t.Helper()
	must(t, a.RenewOperator())
	cert, err := a.Operator()
	must(t, err)
	must(t, cert.CheckSignatureFrom(by))
}

func TestReplace(t *testing.T) {
	for _, lost := range []string{"", KeyFile, "."} {
		t.Run("lost "+lost, func(t *testing.T) {
			first := create(t)
			if lost != "" {
				must(t, os.RemoveAll(filepath.Join(first.Dir, lost)))
			}
			added := made(t, first, Add)
			if added.Stage() != Add || !added.Cert.Equal(first.Cert) || added.Next.Subject.String() == first.Cert.Subject.String() {
				t.Fatalf("added: %+v", added)
			}
			if again := made(t, added, Add); !again.Next.Equal(added.Next) || len(again.Trusted()) != 2 {
				t.Fatalf("added again: %+v", again)
			}
			if lost == "" {
				signsWith(t, added, first.Cert)
			}
			switched := made(t, made(t, added, Switch), Switch)
			operator, err := switched.Operator()
			must(t, err)
			must(t, operator.CheckSignatureFrom(added.Next))
			if switched.Stage() != Switch || len(switched.Trusted()) != 2 || !switched.Trusted()[1].Equal(first.Cert) {
				t.Fatalf("switched: %+v", switched)
			}
			last := made(t, made(t, switched, Finish), Finish)
			text, err := os.ReadFile(filepath.Join(last.Dir, CertFile))
			if certs := ParseCerts(text); err != nil || last.Stage() != 0 || len(certs) != 1 {
				t.Fatalf("finished: %+v, %v", last, err)
			}
			signsWith(t, last, added.Next)

			// A copy of the directory notices the steps after its own, and none before.
			all := []*Authority{first, added, switched, last}
			for i, a := range all {
				for j, host := range all {
					if got, want := a.Missed(host.Trusted()), j > i; got != want && (i != 0 || j != 3) { // those two share nothing
						t.Errorf("the directory after step %d, a host after step %d: missed is %t", i, j, got)
					}
				}
			}
		})
	}
}

func TestSwitchInterrupted(t *testing.T) {
	testutil.Repeating(t)
	for moved := range 3 {
		added := made(t, create(t), Add)
		must(t, added.write(CertFile, added.After(Switch).Trusted()))
		for _, name := range []string{KeyFile, OperatorFile}[:moved] {
			must(t, os.Rename(filepath.Join(added.Dir, NextDir, name), filepath.Join(added.Dir, name)))
		}
		a, err := Open(added.Dir)
		if err != nil || a.Stage() != Switch || !a.Switching() {
			t.Fatalf("%d files moved: %+v, %v", moved, a, err)
		}
		signsWith(t, a, added.Next)
		a = made(t, a, Finish)
		signsWith(t, a, added.Next)
		if again := made(t, a, Add); again.Stage() != Add || again.Next.Equal(added.Next) {
			t.Errorf("the next replacement: %+v", again)
		}
	}
}

// A switch keeps the files that the operator has put into NextDir.
func TestReplaceKeepsOtherFiles(t *testing.T) {
	a := made(t, create(t), Add)
	must(t, os.WriteFile(filepath.Join(a.Dir, NextDir, "kafka.key"), nil, 0o600))
	a = made(t, made(t, made(t, a, Switch), Finish), Add)
	if kept, _ := filepath.Glob(filepath.Join(a.Dir, "kafka.key")); a.Stage() != Add || len(kept) != 1 {
		t.Errorf("stage %d, kept %q", a.Stage(), kept)
	}
}

// Earlier releases ignored further certificates in CertFile, so the servers must not begin to trust them.
func TestCertificatesAddedByHand(t *testing.T) {
	a := create(t)
	must(t, a.write(CertFile, []*x509.Certificate{a.Cert, create(t).Cert}))
	if a, err := Open(a.Dir); err != nil || len(a.Trusted()) != 1 {
		t.Errorf("%+v, %v", a, err)
	}
}
