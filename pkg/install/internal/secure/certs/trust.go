package certs

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/certname"
	"github.com/zkctl/zkctl/pkg/server/tlsconf"
)

// AfterStep returns what the operator must do after a step.
func AfterStep(step authority.Step, dir string) string {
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

// OwnSteps returns the advice for a change of the operator's own authority.
func OwnSteps(tls inventory.TLS) string {
	return "put the former authority and the new one into " + tls.Servers.Authorities + ", and give that file to the clients; " +
		"run zkctl install with the new certificates; then remove the former authority from the file, and run zkctl install again"
}

// Prepare reads the source of the certificates, and refuses a plan after which servers would not trust each other.
func (cf *Certifier) Prepare() error {
	if !cf.Hosts.ManagedTLS() {
		return nil
	}
	if cf.Hosts.Servers[0].TLS.IsOwn() {
		return cf.prepareOwn()
	}
	cf.openAuthority()
	a := cf.Authority
	switch {
	case a == nil && cf.Step != 0:
		return &problem.Problem{Op: "replace the certificate authority", Err: errors.New("there is none yet"), Do: "zkctl install"}
	case a == nil:
		return nil
	case cf.FromHost && cf.Step == 0 && !slices.ContainsFunc(a.Trusted(), authority.Created):
		return &problem.Problem{Op: "use tls.managed", Err: errors.New("the servers trust only your own authority"), Do: "begin its replacement with " + tlsplan.StepCommand(authority.Add)}
	case cf.FromHost && cf.Step > authority.Add:
		return &problem.Problem{Op: "replace the certificate authority", Err: fmt.Errorf("%s does not exist", a.Dir), Do: copyAuthority}
	}
	servers := cf.holders(cf.Step != 0)
	if cf.Step != 0 {
		if err := tlsplan.CheckStep(cf.Step, a, servers, cf.awayServers()); err != nil {
			return err
		}
		cf.planStep(cf.Step)
	}
	if cf.FromHost || !slices.ContainsFunc(servers, func(s tlsplan.Holder) bool { return cf.drops(s.Trusted) }) {
		return nil
	}
	return tlsplan.CheckTrust(cf.holders(true), cf.Trusted(), copyAuthority, cf.Events.Now())
}

// Trusted returns the authorities that the servers must trust, or nil if they do not exist yet.
func (cf *Certifier) Trusted() []*x509.Certificate {
	if cf.Authority != nil {
		return cf.Authority.Trusted()
	}
	return cf.ownAuthorities
}

// drops reports whether a host has an authority that it must not trust.
func (cf *Certifier) drops(has []*x509.Certificate) bool {
	return slices.ContainsFunc(has, func(c *x509.Certificate) bool { return !tlsplan.Has(cf.Trusted(), c) })
}

// planStep plans a step in the directory of the authority, unless it was made. The rest of the plan sees its result.
func (cf *Certifier) planStep(step authority.Step) {
	a, what := cf.Authority, ""
	switch stage := a.Stage(); {
	case step == authority.Add && (stage == 0 || cf.FromHost):
		what, cf.Adds = "create a new certificate authority in "+filepath.Join(a.Dir, authority.NextDir)+", and add it to "+filepath.Join(a.Dir, authority.CertFile), true
	case step == authority.Switch && (stage == authority.Add || a.Switching()):
		what = "sign with the new authority from now on; its key replaces " + filepath.Join(a.Dir, authority.KeyFile)
		cf.Notes = append(cf.Notes, "clients that do not trust the new authority in "+filepath.Join(a.Dir, authority.CertFile)+" cannot connect with TLS afterwards")
	case step == authority.Finish && stage == authority.Switch:
		what = "remove the former authority from " + filepath.Join(a.Dir, authority.CertFile)
		cf.Notes = append(cf.Notes, "clients with a certificate of the former authority cannot connect afterwards")
	default:
		return
	}
	cf.Authority = a.After(step)
	cf.step = &plan.Change{Step: spec.CertificateStep, What: what, Apply: action.Here(func() error {
		after, err := a.Make(step, cf.Hosts.Servers[0].Ensemble)
		if err == nil {
			cf.Authority = after
		}
		return err
	})}
}

func (cf *Certifier) awayServers() []string {
	return lists.Flat(cf.Hosts.Away, func(u gather.Unreachable) []string { return u.Servers })
}

// TrustedBy returns the authorities that zkctl has installed for a server.
func (cf *Certifier) TrustedBy(v inventory.Server) []*x509.Certificate {
	return cf.Hosts.ConnectedTo(v).Trusted(v, cf.State.Found[v.Name])
}

// holders reads the authorities of the servers that use the files of zkctl, and with chains also their certificates.
func (cf *Certifier) holders(chains bool) []tlsplan.Holder {
	var out []tlsplan.Holder
	for _, v := range cf.Hosts.Servers {
		h, reached := cf.State.Found[v.Name]
		s := tlsplan.Holder{Name: v.Name, Chosen: cf.Hosts.Chosen(v), Runs: h.Runs, Next: cf.Own[v.Name].Chain}
		if h.UsesManaged() {
			if s.Trusted = cf.TrustedBy(v); chains {
				s.Chain = cf.chainInUse(v)
			}
		}
		if h.UsesManaged() || reached && s.Next != nil {
			out = append(out, s)
		}
	}
	return out
}

// chainInUse returns the certificates that a server shows, or else those in its key store.
func (cf *Certifier) chainInUse(v inventory.Server) []*x509.Certificate {
	h := cf.State.Found[v.Name]
	if h.Runs && cf.State.Serving[v.Name] {
		if chain := cf.Prober.ShownChain(v); chain != nil {
			return chain
		}
	}
	found := cf.Hosts.ConnectedTo(v).ReadStore(h.Current, spec.StoreOf(h.Current), "")
	return found.Certificates()
}

// noteClients adds what a change of the operator's own authorities means for clients.
func (cf *Certifier) noteClients(servers []tlsplan.Holder) {
	now := cf.Events.Now()
	note := func(format string, cert *x509.Certificate) {
		cf.Notes = lists.Add(cf.Notes, fmt.Sprintf(format, certname.Subject(cert)))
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

// An ownStore has the operator's own key and certificates for a server.
type ownStore struct {
	Chain []*x509.Certificate
	Text  []byte // of the key store on the host; secret
}

// readOwnAuthorities reads the file that tls.servers.authorities names.
func (cf *Certifier) readOwnAuthorities() (err error) {
	if cf.ownAuthorities, err = (tlsconf.Files{CA: cf.Hosts.Servers[0].TLS.Servers.Authorities}).Authorities(); err != nil {
		return &problem.Problem{Op: "read the authorities of the servers", Err: err, Do: "name a PEM file on this machine with tls.servers.authorities"}
	}
	return nil
}

// readOwn reads and checks the files that tls.servers names for a server.
func (cf *Certifier) readOwn(v inventory.Server) (ownStore, error) {
	files := v.TLS.Servers
	fail := func(err error) (ownStore, error) {
		return ownStore{}, &problem.Problem{Op: "read the certificate of", On: v.Name, Err: err, Do: "name PEM files on this machine with cert, key and keyPasswordFile under tls.servers"}
	}
	pair, err := tlsconf.Files{Cert: files.Cert, Key: files.Key, KeyPasswordFile: files.KeyPasswordFile}.Certificate()
	if err != nil {
		return fail(err)
	}
	chain, errChain := x509.ParseCertificates(slices.Concat(pair.Certificate...))
	key, errKey := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err := cmp.Or(errChain, errKey); err != nil {
		return fail(err)
	}
	text := append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), authority.EncodeCerts(chain)...)
	return ownStore{chain, text}, tlsplan.CheckOwn(v, chain, cf.ownAuthorities, cf.Events.Now())
}

// prepareOwn is [Certifier.Prepare] for the operator's own certificates. It reads only those of the chosen servers.
func (cf *Certifier) prepareOwn() error {
	if err := cf.readOwnAuthorities(); err != nil {
		return err
	}
	cf.Own = make(map[string]ownStore)
	var errs []error
	now := cf.Events.Now()
	for _, v := range lists.Filter(cf.Hosts.Servers, cf.Hosts.Chosen) {
		store, unfit := cf.readOwn(v)
		if cf.Own[v.Name], errs = store, append(errs, unfit); unfit == nil && authority.Due(store.Chain[0], now) {
			cf.Notes = append(cf.Notes, fmt.Sprintf("%s expires on %s: put a new certificate there, and run zkctl tls rotate", v.TLS.Servers.Cert, tlsplan.Day(store.Chain[0].NotAfter)))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	servers := cf.holders(true)
	if err := tlsplan.CheckTrust(servers, cf.ownAuthorities, OwnSteps(cf.Hosts.Servers[0].TLS), now); err != nil {
		return err
	}
	cf.noteClients(servers)
	return tlsplan.CheckAway(servers, cf.ownAuthorities, cf.awayServers(), now)
}

// IsOn reports whether a server has this store on its host. It does not read the key from there.
func (o ownStore) IsOn(m *gather.Machine, v inventory.Server) bool {
	return m.AnyExists(spec.StoreOf(v)) && m.Sum(spec.StoreOf(v)) == spec.Digest(o.Text) && o.Chain[0].Equal(m.Certificate(v))
}
