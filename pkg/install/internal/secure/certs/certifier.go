// Package certs decides which certificates and authorities the servers must have, and describes those that they have. It reaches no host.
package certs

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// Certifier checks the certificates of a session's servers. Each plan has its own, because a plan may create the
// authority.
type Certifier struct {
	plan.Inputs
	*action.Signer
	Wish
	FromHost bool         // the directory of the authority is not on this machine
	step     *plan.Change // of its replacement, on this machine; may be nil
	Adds     bool         // that step creates an authority

	ownAuthorities []*x509.Certificate // for the operator's own certificates
	Own            map[string]ownStore // of the chosen servers

	Notes []string // for the plan
}

// A Wish is what an operator asks for, beyond the certificates that the servers need.
type Wish struct {
	Due, All bool           // renew those that are due, even if that is not urgent; or all
	Step     authority.Step // of the replacement of the authority, or 0
}

// copyAuthority is the advice if this machine lacks the authority that the servers trust.
const copyAuthority = "copy the directory of the servers' authority to this machine; it was created beside the inventory with which TLS was switched on. " +
	"If there is none, move any other away, and run zkctl tls rotate --authority"

// openAuthority reads the authority of managed TLS. If its directory is not on this machine, it reads the certificate on
// a host: this is enough unless a certificate must be signed. It does not fail if there is no authority yet.
func (cf *Certifier) openAuthority() {
	if !cf.Hosts.Servers[0].TLS.IsManaged() {
		return
	}
	dir := cf.Hosts.Servers[0].TLS.AuthorityDir()
	a, openErr := authority.Open(dir)
	if openErr == nil {
		cf.Authority = a
		return
	}
	if _, statErr := os.Stat(dir); statErr == nil || !errors.Is(openErr, fs.ErrNotExist) {
		cf.Fail(&problem.Problem{Op: "read the certificate authority in", On: dir, Err: openErr, Do: "restore the directory from a backup. Without one, move it away; then zkctl tls rotate --authority gives installed servers a new authority"})
		return
	}
	for _, v := range cf.users() {
		if trusted := cf.TrustedBy(v); len(trusted) > 0 {
			cf.Authority, cf.FromHost = authority.Trusting(dir, trusted), true
			return
		}
	}
}

// users returns the servers that use the files of zkctl.
func (cf *Certifier) users() []inventory.Server {
	return lists.Filter(cf.Hosts.Servers, func(v inventory.Server) bool { return cf.State.Found[v.Name].UsesManaged() })
}

// CanSign returns an error if the key of the authority is not on this machine, or if the authority has expired. It
// may not exist yet.
func (cf *Certifier) CanSign() error {
	if cf.Authority == nil {
		return nil
	}
	do := copyAuthority
	if cf.Authority.Stage() == authority.Add {
		do = "go on with the new authority: " + tlsplan.StepCommand(authority.Switch)
	}
	if end := cf.Authority.Cert.NotAfter; cf.Events.Now().After(end) {
		if do == copyAuthority {
			do = NewAuthority
		}
		return &problem.Problem{Op: "sign certificates", Err: fmt.Errorf("the certificate authority in %s expired on %s", cf.Authority.Dir, tlsplan.Day(end)), Do: do}
	}
	if _, err := os.Stat(cf.Authority.KeyPath()); err != nil {
		return &problem.Problem{Op: "sign certificates", Err: err, Do: do}
	}
	return nil
}

// NextSigner returns the signer for a repair of v without the key of the authority. That is the authority which will replace it,
// if the other servers trust that.
func (cf *Certifier) NextSigner(v inventory.Server) (*action.Signer, error) {
	a := cf.Authority
	next, err := authority.Open(filepath.Join(a.Dir, authority.NextDir))
	if err == nil {
		_, err = os.Stat(next.KeyPath())
	}
	var others []string
	for _, s := range cf.holders(false) {
		if s.Name != v.Name {
			if others = append(others, s.Name); !tlsplan.Has(s.Trusted, a.Next) {
				err = fs.ErrNotExist
			}
		}
	}
	if err != nil || a.Next == nil {
		return cf.Signer, &problem.Problem{Op: "sign the certificate of", On: v.Name, Err: fmt.Errorf("%s is missing", a.KeyPath()),
			Do: "copy the directory of the authority to this machine. Or add a new authority, and then run this command again: " +
				tlsplan.StepCommand(authority.Add) + " --only " + cmp.Or(strings.Join(others, ","), v.Name)}
	}
	return &action.Signer{Live: cf.Prober, Authority: next}, nil
}

// ChangesHere returns the changes on this machine: of the authority, and of the inventory if edit is not nil.
// renewAll replaces the certificate of zkctl before it is due.
func (cf *Certifier) ChangesHere(edit *inventory.Edit) []plan.Change {
	var out []plan.Change
	if edit != nil {
		out = append(out, plan.FileChange("", "inventory", edit.Path, edit.Before, edit.After, action.Here(edit.Write)))
	}
	if !cf.Hosts.Servers[0].TLS.IsManaged() {
		return out
	}
	if cf.step != nil {
		return append(out, *cf.step)
	}
	dir := cf.Hosts.Servers[0].TLS.AuthorityDir()
	if cf.Authority == nil && len(cf.Hosts.Away) > 0 {
		cf.Fail(&problem.Problem{Op: "create the certificate authority in", On: dir, Err: errors.New("hosts that cannot be reached may have certificates of another one: " + cf.Hosts.Away[0].Error),
			Do: "run the command again when all hosts can be reached, or copy the directory from where TLS was switched on"})
	}
	if cf.Authority == nil {
		return append(out, plan.Change{Step: spec.CertificateStep, What: "create the certificate authority in " + dir + "; keep " + authority.KeyFile + " secret, and make a backup of it",
			Apply: action.Here(func() (err error) {
				cf.Authority, err = authority.Create(dir, cf.Hosts.Servers[0].Ensemble)
				return err
			})})
	}
	cert, err := cf.Authority.Operator()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		cf.Fail(&problem.Problem{Op: "read", On: filepath.Join(dir, authority.OperatorFile), Err: err, Do: "remove the file; the next run creates a new one"})
	}
	if cf.CanSign() == nil && (cf.All || err != nil || authority.Due(cert, cf.Events.Now())) {
		out = append(out, plan.Change{Step: spec.CertificateStep, What: "create a new key and a certificate for zkctl in " + filepath.Join(dir, authority.OperatorFile),
			Apply: action.Here(cf.Authority.RenewOperator)})
	}
	return out
}

// StoredCertificate returns the certificate in a server's key store of managed TLS. If the server cannot use it for
// another reason than its expiry, it returns that reason.
func (cf *Certifier) StoredCertificate(m *gather.Machine, v inventory.Server) (cert *x509.Certificate, fault string) {
	found := m.ReadStore(v, spec.StoreOf(v), "")
	cert = found.Leaf()
	switch {
	case found.Fault != "":
		return nil, found.Fault
	case !tlsplan.SignedBy(found.Certificates(), cf.Trusted()):
		return nil, "another authority has signed its certificate"
	case found.Now.Before(cert.NotBefore):
		return nil, found.Outdated(found.Now)
	}
	return cert, ""
}

// CheckSameAuthority fails if the directory on this machine is not that of the authority which a server trusts.
func (cf *Certifier) CheckSameAuthority(v inventory.Server) error {
	text := cf.Hosts.ConnectedTo(v).Read(path.Join(cf.State.Found[v.Name].Current.ManagedTLSDir(), authority.CertFile))
	switch has := authority.ParseCerts(text); {
	case text != nil && cf.Authority != nil && !cf.FromHost && cf.Authority.Missed(has):
		return &problem.Problem{Op: "check the certificates of", On: v.Name, Err: fmt.Errorf("its authority was replaced with another copy of %s", cf.Authority.Dir),
			Do: "copy that directory to this machine. If it is lost, move this one away, and run " + tlsplan.StepCommand(authority.Add)}
	case text == nil, cf.shares(has), cf.ownsEnsemble(): // a missing or damaged file is written again
		return nil
	}
	return &problem.Problem{Op: "check the certificates of", On: v.Name, Do: copyAuthority,
		Err: fmt.Errorf("it trusts another certificate authority than the one in %s", v.TLS.AuthorityDir())}
}

// shares reports whether a host trusts one of the authorities that it must trust.
func (cf *Certifier) shares(has []*x509.Certificate) bool {
	return slices.ContainsFunc(has, func(c *x509.Certificate) bool { return tlsplan.Has(cf.Trusted(), c) })
}

// ownsEnsemble reports whether the authority on this machine has signed the certificate of a server.
func (cf *Certifier) ownsEnsemble() bool {
	return cf.Authority != nil && cf.CanSign() == nil && slices.ContainsFunc(cf.users(), func(v inventory.Server) bool {
		cert := cf.Hosts.ConnectedTo(v).Certificate(cf.State.Found[v.Name].Current)
		return cert != nil && cert.CheckSignatureFrom(cf.Authority.Cert) == nil
	})
}

// NewCertifier returns a certifier that has not read the authority yet.
func NewCertifier(in plan.Inputs) *Certifier {
	return &Certifier{Inputs: in, Signer: &action.Signer{Live: in.Prober}}
}

// NewAuthority is the advice if the authority of managed TLS cannot be used any more.
const NewAuthority = "replace the authority; no server restarts: zkctl tls rotate --authority"
