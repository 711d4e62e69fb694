package install

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/certname"
)

// PlanAuthority plans a step of the replacement of the certificate authority of managed TLS. No server restarts. It fails
// unless all hosts have completed the step before. next says what the operator must do afterwards.
func (s *Session) PlanAuthority(ctx context.Context, which authority.Step) (plan Plan, next string, err error) {
	tls := s.hosts.servers[0].TLS
	switch {
	case tls.IsOwn():
		return Plan{}, "", &problem.Problem{Op: "replace the certificate authority", Err: errors.New("the servers have your own certificates (tls.servers)"), Do: ownSteps(tls)}
	case !tls.IsManaged():
		return Plan{}, "", errNotManaged("replace the authority of the certificates")
	}
	plan, err = s.plan(ctx, certificateJob(mode{authority: which}))
	if err != nil {
		return plan, "", err
	}
	if len(s.hosts.chosenNames()) < len(s.hosts.servers) {
		return plan, "complete this step on the other hosts: run " + tlsplan.StepCommand(which) + " without --only", nil
	}
	if a, openErr := authority.Open(tls.AuthorityDir()); openErr == nil && which == authority.Add && a.Stage() == authority.Switch {
		which = authority.Switch
	}
	return plan, afterStep(which, tls.AuthorityDir()), nil
}

func errNotManaged(op string) error {
	return &problem.Problem{Op: op, Err: errors.New("zkctl does not manage them: the inventory does not set tls.managed"), Do: "zkctl tls enable"}
}

// afterStep returns what the operator must do after a step.
func afterStep(step authority.Step, dir string) string {
	file := filepath.Join(dir, authority.CertFile)
	switch step {
	case authority.Add:
		return fmt.Sprintf("give all clients %s, which has both authorities. Sign new certificates for those that have one with the authority in %s. Then run %s",
			file, filepath.Join(dir, authority.NextDir), tlsplan.StepCommand(authority.Switch))
	case authority.Switch:
		return fmt.Sprintf("make a backup of %s. When no client has a certificate of the former authority any more, run %s", dir, tlsplan.StepCommand(authority.Finish))
	}
	return fmt.Sprintf("give all clients %s, which has only the new authority. Open connections stay until zkctl restart", file)
}

// ownSteps returns the advice for a change of the operator's own authority.
func ownSteps(tls inventory.TLS) string {
	return "put the former authority and the new one into " + tls.Servers.Authorities + ", and give that file to the clients; " +
		"run zkctl install with the new certificates; then remove the former authority from the file, and run zkctl install again"
}

// prepare reads the source of the certificates, and refuses a plan after which servers would not trust each other.
func (cf *certifier) prepare(how mode) {
	if !cf.hosts.managedTLS() {
		return
	}
	if cf.hosts.servers[0].TLS.IsOwn() {
		cf.prepareOwn()
		return
	}
	cf.openAuthority()
	a := cf.authority
	switch {
	case a == nil && how.authority != 0:
		cf.fail(&problem.Problem{Op: "replace the certificate authority", Err: errors.New("there is none yet"), Do: "zkctl install"})
		return
	case a == nil:
		return
	case cf.fromHost && how.authority == 0 && !slices.ContainsFunc(a.Trusted(), authority.Created):
		cf.fail(&problem.Problem{Op: "use tls.managed", Err: errors.New("the servers trust only your own authority"), Do: "begin its replacement with " + tlsplan.StepCommand(authority.Add)})
		return
	case cf.fromHost && how.authority > authority.Add:
		cf.fail(&problem.Problem{Op: "replace the certificate authority", Err: fmt.Errorf("%s does not exist", a.Dir), Do: copyAuthority})
		return
	}
	servers := cf.holders(how.authority != 0)
	if how.authority != 0 {
		if cf.fail(tlsplan.CheckStep(how.authority, a, servers, cf.awayServers())) {
			return
		}
		cf.planStep(how.authority)
	}
	if cf.fromHost || !slices.ContainsFunc(servers, func(s tlsplan.Holder) bool { return cf.drops(s.Trusted) }) {
		return
	}
	servers = cf.holders(true)
	cf.fail(tlsplan.CheckTrust(servers, cf.trusted(), copyAuthority, cf.events.now()))
}

// trust plans the certificates of the authorities on the host.
func (p *planner) trust(v inventory.Server) {
	file := path.Join(v.ManagedTLSDir(), authority.CertFile)
	has := p.certs.trustedBy(v)
	trusted := p.certs.trusted()
	if trusted == nil || p.certs.adds {
		p.out.files = append(p.out.files, file)
		p.add(v.Name, "write "+file+map[bool]string{false: ", the certificate of the authority", true: " with the new authority too"}[p.certs.adds], p.certs.trusting(v, p.certs.trusted))
		return
	}
	if p.certs.fromHost && tlsplan.Has(has, trusted[0]) { // only the directory tells which host is ahead in a replacement
		trusted = has
	}
	if !p.file(v.Name, file, authority.EncodeCerts(trusted), p.m.metaFor(v, 0o644)) {
		return
	}
	c := p.last()
	c.What = "write " + file + " with " + humanize.Count(len(trusted), "certificate")
	c.Diff, _, _ = unifiedDiff(file, describeAuthorities(has), describeAuthorities(trusted))
	c.apply = p.certs.trusting(v, func() []*x509.Certificate { return trusted })
}

// describeAuthorities returns a line for each certificate, which a plan shows instead of its PEM.
func describeAuthorities(certs []*x509.Certificate) string {
	var b strings.Builder
	for _, cert := range certs {
		sum := sha256.Sum256(cert.Raw)
		fmt.Fprintf(&b, "%q, expires %s, SHA-256 %X...\n", certname.Subject(cert), tlsplan.Day(cert.NotAfter), sum[:8])
	}
	return b.String()
}

// writeTrust writes the authorities of a server, and waits until it uses them. It does not wait if the port cannot be reached
// from here, or if the server asks clients for no certificate.
func (cf *signer) writeTrust(ctx context.Context, m *machine, v inventory.Server, trusted []*x509.Certificate, meta transport.FileMeta) error {
	err := m.host.WriteFile(ctx, path.Join(v.ManagedTLSDir(), authority.CertFile), authority.EncodeCerts(trusted), meta)
	if err != nil || !cf.pr.state.found[v.Name].reloads(v) {
		return err
	}
	want := make(map[string]bool)
	for _, cert := range trusted {
		want[string(cert.RawSubject)] = true
	}
	ctx, cancel := context.WithTimeout(ctx, reloadPatience)
	defer cancel()
	err = cf.pr.until(ctx, func() bool {
		_, accepted := handshake(ctx, v)
		got := make(map[string]bool)
		for _, name := range accepted {
			got[string(name)] = true
		}
		return ctx.Err() == nil && (len(got) == 0 || maps.Equal(got, want))
	})
	if err != nil {
		return &problem.Problem{Op: "change the authorities of", On: v.Name, Err: fmt.Errorf("the server still uses the former ones: %w", err),
			Do: "see " + driver.LogFile(v) + " on that host; zkctl tls rotate --due repairs its key and certificate"}
	}
	return nil
}

// trusted returns the authorities that the servers must trust, or nil if they do not exist yet.
func (cf *certifier) trusted() []*x509.Certificate {
	if cf.authority != nil {
		return cf.authority.Trusted()
	}
	return cf.ownAuthorities
}

// drops reports whether a host has an authority that it must not trust.
func (cf *certifier) drops(has []*x509.Certificate) bool {
	return slices.ContainsFunc(has, func(c *x509.Certificate) bool { return !tlsplan.Has(cf.trusted(), c) })
}

// planStep plans a step in the directory of the authority, unless it was made. The rest of the plan sees its result.
func (cf *certifier) planStep(step authority.Step) {
	a, what := cf.authority, ""
	switch stage := a.Stage(); {
	case step == authority.Add && (stage == 0 || cf.fromHost):
		what, cf.adds = "create a new certificate authority in "+filepath.Join(a.Dir, authority.NextDir)+", and add it to "+filepath.Join(a.Dir, authority.CertFile), true
	case step == authority.Switch && (stage == authority.Add || a.Switching()):
		what = "sign with the new authority from now on; its key replaces " + filepath.Join(a.Dir, authority.KeyFile)
		cf.notes = append(cf.notes, "clients that do not trust the new authority in "+filepath.Join(a.Dir, authority.CertFile)+" cannot connect with TLS afterwards")
	case step == authority.Finish && stage == authority.Switch:
		what = "remove the former authority from " + filepath.Join(a.Dir, authority.CertFile)
		cf.notes = append(cf.notes, "clients with a certificate of the former authority cannot connect afterwards")
	default:
		return
	}
	cf.authority = a.After(step)
	cf.step = &Change{Step: certificateStep, What: what, apply: doHere(func() error {
		after, err := a.Make(step, cf.hosts.servers[0].Ensemble)
		if err == nil {
			cf.authority = after
		}
		return err
	})}
}

func (cf *certifier) awayServers() []string {
	var out []string
	for _, u := range cf.hosts.away {
		out = append(out, u.Servers...)
	}
	return out
}

// trustedBy returns the authorities that zkctl has installed for a server.
func (cf *certifier) trustedBy(v inventory.Server) []*x509.Certificate {
	return cf.hosts.connectedTo(v).trusted(v, cf.state.found[v.Name])
}

// holders reads the authorities of the servers that use the files of zkctl, and with chains also their certificates.
func (cf *certifier) holders(chains bool) []tlsplan.Holder {
	var out []tlsplan.Holder
	for _, v := range cf.hosts.servers {
		h, reached := cf.state.found[v.Name]
		if !reached {
			continue
		}
		s := tlsplan.Holder{Name: v.Name, Chosen: cf.hosts.chosen(v), Runs: h.runs, Next: cf.own[v.Name].chain}
		if !h.usesManaged() {
			if s.Next != nil {
				out = append(out, s)
			}
			continue
		}
		if s.Trusted = cf.trustedBy(v); chains {
			s.Chain = cf.chainInUse(v)
		}
		out = append(out, s)
	}
	return out
}

// chainInUse returns the certificates that a server shows, or else those in its key store.
func (cf *certifier) chainInUse(v inventory.Server) []*x509.Certificate {
	h := cf.state.found[v.Name]
	if h.runs && cf.state.serving[v.Name] {
		if chain := cf.prober.shownChain(v); chain != nil {
			return chain
		}
	}
	found := cf.hosts.connectedTo(v).readStore(h.current, storeOf(h.current), "")
	return found.certificates()
}

// certificates returns the chain of the store.
func (f foundStore) certificates() []*x509.Certificate {
	var out []*x509.Certificate
	for _, der := range f.Chain {
		if cert, err := x509.ParseCertificate(der); err == nil {
			out = append(out, cert)
		}
	}
	return out
}

// noteClients adds what a change of the operator's own authorities means for clients.
func (cf *certifier) noteClients(servers []tlsplan.Holder) {
	now := cf.events.now()
	note := func(format string, cert *x509.Certificate) {
		if text := fmt.Sprintf(format, certname.Subject(cert)); !slices.Contains(cf.notes, text) {
			cf.notes = append(cf.notes, text)
		}
	}
	for _, s := range servers {
		if !s.Chosen {
			continue
		}
		was, next := tlsplan.Root(s.Chain, s.Trusted, now), tlsplan.Root(s.Next, cf.ownAuthorities, now)
		if was != nil && next != nil && !tlsplan.Has([]*x509.Certificate{was}, next) {
			note("clients that do not trust the authority %q cannot connect with TLS afterwards", next)
		}
		for _, cert := range s.Trusted {
			if !tlsplan.Has(cf.ownAuthorities, cert) {
				note("clients with a certificate of the authority %q cannot connect afterwards", cert)
			}
		}
	}
}
