package tlsplan

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/certname"
)

// A Holder is a server on a host that was reached, with the certificates that zkctl has installed there.
type Holder struct {
	Name    string
	Chosen  bool // the run may change it
	Runs    bool
	Trusted []*x509.Certificate // its authorities
	Chain   []*x509.Certificate // its own certificate comes first; nil if it has none
	Next    []*x509.Certificate // the chain that the operator's files have for it; nil if zkctl creates it
}

// StepCommand returns the command for a step of the replacement of an authority.
func StepCommand(step authority.Step) string {
	return "zkctl tls rotate --authority" + map[authority.Step]string{authority.Switch: " --switch", authority.Finish: " --finish"}[step]
}

func pool(certs []*x509.Certificate) *x509.CertPool {
	out := x509.NewCertPool()
	for _, cert := range certs {
		out.AddCert(cert)
	}
	return out
}

func verify(chain, trusted []*x509.Certificate, usage x509.ExtKeyUsage, now time.Time) (root *x509.Certificate, err error) {
	if len(chain) == 0 {
		return nil, certname.ErrNoCertificate
	}
	found, err := chain[0].Verify(x509.VerifyOptions{Roots: pool(trusted), Intermediates: pool(chain[1:]), KeyUsages: []x509.ExtKeyUsage{usage}, CurrentTime: now})
	if err != nil {
		return nil, err
	}
	return found[0][len(found[0])-1], nil
}

// Root returns the trusted authority that makes a chain valid, or nil.
func Root(chain, trusted []*x509.Certificate, now time.Time) *x509.Certificate {
	root, _ := verify(chain, trusted, x509.ExtKeyUsageAny, now)
	return root
}

// Has reports whether an authority is in a list. A certificate that was only extended is the same authority.
func Has(list []*x509.Certificate, cert *x509.Certificate) bool {
	return cert != nil && slices.ContainsFunc(list, func(o *x509.Certificate) bool {
		return bytes.Equal(o.RawSubject, cert.RawSubject) && bytes.Equal(o.RawSubjectPublicKeyInfo, cert.RawSubjectPublicKeyInfo)
	})
}

// CheckOwn returns why a server cannot use a chain of the operator, or nil.
func CheckOwn(v inventory.Server, chain, trusted []*x509.Certificate, now time.Time) error {
	cert := chain[0]
	fail := func(do, format string, args ...any) error {
		return &problem.Problem{Op: "check the certificate of", On: v.Name, Err: fmt.Errorf("%s "+format, append([]any{v.TLS.Servers.Cert}, args...)...), Do: do}
	}
	const usages = "issue it with keyUsage=digitalSignature and extendedKeyUsage=serverAuth,clientAuth"
	switch {
	case now.After(cert.NotAfter):
		return fail("put a new certificate there", "expired on %s", Day(cert.NotAfter))
	case now.Before(cert.NotBefore):
		return fail("wait, or check the clock of this machine", "is not valid before %s UTC", cert.NotBefore.UTC().Format(time.DateTime))
	case cert.KeyUsage != 0 && cert.KeyUsage&x509.KeyUsageDigitalSignature == 0:
		return fail(usages, "lacks the usage digitalSignature")
	}
	if _, err := verify(chain, trusted, x509.ExtKeyUsageAny, now); err != nil {
		return fail("add its intermediate certificates to that file, and its authority to tls.servers.authorities", "is not valid with the authorities in %s: %w", v.TLS.Servers.Authorities, err)
	}
	if _, err := verify(chain, trusted, x509.ExtKeyUsageServerAuth, now); err != nil {
		return fail(usages, "lacks the usage serverAuth")
	}
	if _, err := verify(chain, trusted, x509.ExtKeyUsageClientAuth, now); err != nil {
		return fail(usages, "lacks the usage clientAuth, with which the server connects to the others")
	}
	var names []string
	if !v.Config.Is("ssl.quorum.hostnameVerification", "false") {
		names = append(names, v.Address)
		checksPeers := !v.Config.Is("ssl.quorum.clientHostnameVerification", "false") // it compares their certificates with their addresses
		if v.Config.Is("ssl.quorum.allowReverseDnsLookup", "false") && len(cert.IPAddresses) == 0 && checksPeers {
			return fail("issue it with the host's IP address in subjectAltName", "has no IP address, which the other servers need with ssl.quorum.allowReverseDnsLookup=false")
		}
	}
	if !v.TLS.Insecure() {
		names = append(names, cmp.Or(v.TLS.ServerName, v.ClientAddress))
	}
	for _, name := range names {
		if certname.Check(cert, strings.TrimSuffix(name, ".")) != nil {
			return fail("issue it with that in subjectAltName", "is not valid for %s", name)
		}
	}
	return nil
}

// CheckTrust returns an error if two servers would refuse each other during a run or after it. The run first lets the chosen
// servers trust the authorities in trusted, and then replaces their certificates one by one. keep is the advice if an authority that
// is in use would be dropped.
func CheckTrust(servers []Holder, trusted []*x509.Certificate, keep string, now time.Time) error {
	for _, s := range servers {
		for _, o := range servers {
			if o.Name == s.Name {
				continue
			}
			if !o.Chosen {
				if s.Next != nil && Root(s.Next, o.Trusted, now) == nil && len(o.Trusted) > 0 {
					return &problem.Problem{Op: "change the certificate of", On: s.Name, Err: fmt.Errorf("%s does not trust its authority yet", o.Name), Do: "run the command without --only"}
				}
				continue
			}
			stays := s.Runs || !s.Chosen // otherwise it starts with its new files
			if root := Root(s.Chain, o.Trusted, now); stays && root != nil && Root(s.Chain, trusted, now) == nil {
				return &problem.Problem{Op: "change the authorities of", On: o.Name, Do: keep,
					Err: fmt.Errorf("it would refuse %s, whose certificate is of %q", s.Name, certname.Subject(root))}
			}
		}
	}
	return nil
}

// CheckAway returns an error if a run could lock out servers on hosts that cannot be reached. These may have a certificate of
// any authority that is trusted now, and may trust only the authorities whose certificates are in use.
func CheckAway(servers []Holder, trusted []*x509.Certificate, away []string, now time.Time) error {
	if len(away) == 0 {
		return nil
	}
	var used []*x509.Certificate
	for _, s := range servers {
		if root := Root(s.Chain, s.Trusted, now); root != nil {
			used = append(used, root)
		}
	}
	for _, s := range servers {
		dropped := slices.ContainsFunc(s.Trusted, func(c *x509.Certificate) bool { return now.Before(c.NotAfter) && !Has(trusted, c) })
		if s.Chosen && (dropped || s.Next != nil && len(used) > 0 && Root(s.Next, used, now) == nil) {
			return lockedOut(away)
		}
	}
	return nil
}

func lockedOut(away []string) error {
	return &problem.Problem{Op: "change the certificate authority", Err: fmt.Errorf("%s cannot be reached, and could be locked out", strings.Join(away, ", ")),
		Do: "run the command again when all hosts can be reached; zkctl remove takes out one that is gone for good"}
}

// CheckStep returns an error unless the servers are ready for a step of the replacement of an authority. A step that was
// made in its directory can always be repeated.
func CheckStep(step authority.Step, a *authority.Authority, servers []Holder, away []string) error {
	refuse := func(first authority.Step, why string) error {
		return &problem.Problem{Op: "replace the certificate authority", Err: errors.New(why), Do: "first run " + StepCommand(first)}
	}
	switch stage := a.Stage(); {
	case step == authority.Switch && stage == 0:
		return refuse(authority.Add, "there is no new one")
	case step == authority.Finish && stage == authority.Add:
		return refuse(authority.Switch, "the servers do not use the new one yet")
	case step == authority.Add, step != stage+1:
		return nil
	case len(away) > 0:
		return lockedOut(away)
	}
	for _, s := range servers {
		if why := Behind(a, s); why != "" {
			return refuse(a.Stage(), why)
		}
	}
	return nil
}

// Behind returns what a server lacks of the last step of a replacement, or "".
func Behind(a *authority.Authority, s Holder) string {
	switch {
	case a.Stage() == authority.Add && !Has(s.Trusted, a.Next):
		return s.Name + " does not trust the new authority yet"
	case a.Stage() == authority.Switch && len(s.Chain) > 0 && s.Chain[0].CheckSignatureFrom(a.Cert) != nil:
		return s.Name + " has no certificate of the new authority yet"
	}
	return ""
}
