package install

import (
	"context"
	"errors"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/secure"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/certs"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// A TLSStatus describes the TLS settings and the certificates of an ensemble.
type TLSStatus struct {
	Managed   bool        `json:"managed"`             // zkctl creates the certificates
	Authority string      `json:"authority,omitempty"` // its directory on this machine
	Expires   *time.Time  `json:"expires,omitempty"`   // of the authority
	Servers   []ServerTLS `json:"servers"`             // in inventory order; without those on hosts that cannot be reached
	Warnings  []string    `json:"warnings"`            // what needs attention, and the command for it

	// Authorities is the file of tls.servers.authorities, if zkctl copies the operator's own certificates.
	Authorities string `json:"authorities,omitempty"`

	// Replacement is the stage of an unfinished replacement of the authority: "added" while the new one is trusted too, and
	// "switched" when it signs.
	Replacement string `json:"replacement,omitempty"`
}

// A ServerTLS is the part of a server in a [TLSStatus].
type ServerTLS struct {
	Server  string     `json:"server"`
	Between string     `json:"between"`           // connections to the other servers: plain, both, or TLS
	Port    int        `json:"port,omitempty"`    // for clients with TLS
	Expires *time.Time `json:"expires,omitempty"` // of the certificate; absent if there is none that can be used
	Fault   string     `json:"fault,omitempty"`   // why its key or certificates cannot be used
}

// TLS reads the TLS settings and the certificates of the servers.
func (s *Session) TLS(ctx context.Context) (TLSStatus, error) {
	defer s.reading(ctx, PhasePlan, "read the certificates")()
	var out certs.TLSStatus
	err := s.hosts.Decide(ctx, s.state.ReadHosts)
	if err == nil {
		err = s.hosts.Decide(ctx, func() { out = certs.Status(s.inputs()) })
	}
	servers := lists.Map(out.Servers, func(v certs.ServerTLS) ServerTLS { return ServerTLS(v) })
	return TLSStatus{out.Managed, out.Authority, out.Expires, servers, out.Warnings, out.Authorities, out.Replacement}, err
}

// PlanCertificates plans new keys and certificates for all servers, or only for those with less than a third of their
// life left. The servers use them without a restart. Of the operator's own certificates, it plans those that have changed.
func (s *Session) PlanCertificates(ctx context.Context, onlyDue bool) (Plan, error) {
	if !s.hosts.ManagedTLS() {
		return Plan{}, errNotManaged("renew the certificates")
	}
	return s.plan(ctx, secure.CertificateJob(certs.Wish{All: !onlyDue}))
}

// PlanAuthority plans a step of the replacement of the certificate authority of managed TLS. No server restarts. It fails
// unless all hosts have completed the step before. next says what the operator must do afterwards.
func (s *Session) PlanAuthority(ctx context.Context, which authority.Step) (plan Plan, next string, err error) {
	tls := s.hosts.Servers[0].TLS
	switch {
	case tls.IsOwn():
		return Plan{}, "", &problem.Problem{Op: "replace the certificate authority", Err: errors.New("the servers have your own certificates (tls.servers)"), Do: certs.OwnSteps(tls)}
	case !tls.IsManaged():
		return Plan{}, "", errNotManaged("replace the authority of the certificates")
	}
	plan, err = s.plan(ctx, secure.CertificateJob(certs.Wish{Step: which}))
	if err != nil {
		return plan, "", err
	}
	if len(s.hosts.ChosenNames()) < len(s.hosts.Servers) {
		return plan, "complete this step on the other hosts, without --only: run " + tlsplan.StepCommand(which), nil
	}
	if a, openErr := authority.Open(tls.AuthorityDir()); openErr == nil && which == authority.Add && a.Stage() == authority.Switch {
		which = authority.Switch
	}
	return plan, certs.AfterStep(which, tls.AuthorityDir()), nil
}

func errNotManaged(op string) error {
	return &problem.Problem{Op: op, Err: errors.New("zkctl does not manage them: the inventory does not set tls.managed"), Do: "zkctl tls enable"}
}
