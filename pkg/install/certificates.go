package install

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/probe"
	"github.com/zkctl/zkctl/pkg/install/internal/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// certificateStep is the name of the step that creates keys and certificates.
const certificateStep = "certificates"

// reloadPatience limits how long a server may take to use a new certificate.
const reloadPatience = 30 * time.Second

// certifier checks the certificates of a session's servers. Each plan has its own, because a plan may create the
// authority.
type certifier struct {
	inputs
	*signer
	fromHost bool    // the directory of the authority is not on this machine
	step     *Change // of its replacement, on this machine; may be nil
	adds     bool    // that step creates an authority

	ownAuthorities []*x509.Certificate // for the operator's own certificates
	own            map[string]ownStore // of the chosen servers

	notes []string // for the plan
}

// copyAuthority is the advice if this machine lacks the authority that the servers trust.
const copyAuthority = "copy the directory of the servers' authority to this machine; it was created beside the inventory with which TLS was switched on. " +
	"If there is none, move any other away, and run zkctl tls rotate --authority"

// openAuthority reads the authority of managed TLS. If its directory is not on this machine, it reads the certificate on
// a host: this is enough unless a certificate must be signed. It does not fail if there is no authority yet.
func (cf *certifier) openAuthority() {
	if !cf.hosts.servers[0].TLS.IsManaged() {
		return
	}
	dir := cf.hosts.servers[0].TLS.AuthorityDir()
	a, openErr := authority.Open(dir)
	if openErr == nil {
		cf.authority = a
		return
	}
	if _, statErr := os.Stat(dir); statErr == nil || !errors.Is(openErr, fs.ErrNotExist) {
		cf.fail(&problem.Problem{Op: "read the certificate authority in", On: dir, Err: openErr, Do: "restore the directory from a backup. Without one, move it away; then zkctl tls rotate --authority gives installed servers a new authority"})
		return
	}
	for _, v := range cf.hosts.servers {
		if !cf.state.found[v.Name].usesManaged() {
			continue
		}
		trusted := cf.trustedBy(v)
		if len(trusted) > 0 {
			cf.authority, cf.fromHost = authority.Trusting(dir, trusted), true
			return
		}
	}
}

// canSign returns an error if the key of the authority is not on this machine, or if the authority has expired. It
// may not exist yet.
func (cf *certifier) canSign() error {
	if cf.authority == nil {
		return nil
	}
	do := copyAuthority
	if cf.authority.Stage() == authority.Add {
		do = "go on with the new authority: " + tlsplan.StepCommand(authority.Switch)
	}
	if end := cf.authority.Cert.NotAfter; cf.events.now().After(end) {
		if do == copyAuthority {
			do = newAuthority
		}
		return &problem.Problem{Op: "sign certificates", Err: fmt.Errorf("the certificate authority in %s expired on %s", cf.authority.Dir, tlsplan.Day(end)), Do: do}
	}
	if _, err := os.Stat(cf.authority.KeyPath()); err != nil {
		return &problem.Problem{Op: "sign certificates", Err: err, Do: do}
	}
	return nil
}

// changesHere returns the changes on this machine: of the authority, and of the inventory if edit is not nil.
// renewAll replaces the certificate of zkctl before it is due.
func (cf *certifier) changesHere(edit *inventory.Edit, renewAll bool) []Change {
	var out []Change
	if edit != nil {
		out = append(out, fileChange("", "inventory", edit.Path, edit.Before, edit.After, doHere(edit.Write)))
	}
	if !cf.hosts.servers[0].TLS.IsManaged() {
		return out
	}
	if cf.step != nil {
		return append(out, *cf.step)
	}
	dir := cf.hosts.servers[0].TLS.AuthorityDir()
	if cf.authority == nil && len(cf.hosts.away) > 0 {
		cf.fail(&problem.Problem{Op: "create the certificate authority in", On: dir, Err: errors.New("hosts that cannot be reached may have certificates of another one: " + cf.hosts.away[0].Error),
			Do: "run the command again when all hosts can be reached, or copy the directory from where TLS was switched on"})
	}
	if cf.authority == nil {
		return append(out, Change{Step: certificateStep, What: "create the certificate authority in " + dir + "; keep " + authority.KeyFile + " secret, and make a backup of it",
			apply: doHere(func() (err error) {
				cf.authority, err = authority.Create(dir, cf.hosts.servers[0].Ensemble)
				return err
			})})
	}
	cert, err := cf.authority.Operator()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		cf.fail(&problem.Problem{Op: "read", On: filepath.Join(dir, authority.OperatorFile), Err: err, Do: "remove the file; the next run creates a new one"})
	}
	if cf.canSign() == nil && (renewAll || err != nil || authority.Due(cert, cf.events.now())) {
		out = append(out, Change{Step: certificateStep, What: "create a new key and a certificate for zkctl in " + filepath.Join(dir, authority.OperatorFile),
			apply: doHere(cf.authority.RenewOperator)})
	}
	return out
}

// certificate plans the key and the certificates of a server, whether zkctl creates them or copies the operator's.
func (p *planner) certificate(v inventory.Server) {
	if !v.TLS.ByZkctl() {
		p.removeCertificate(v)
		return
	}
	p.checkManaged(v)
	p.directory(v, v.ManagedTLSDir(), p.m.metaFor(v, 0o700))
	if p.trust(v); p.mode.authority == authority.Add {
		return
	}
	if v.TLS.IsOwn() {
		p.ownCertificate(v)
		return
	}
	why, urgent := p.renewal(v)
	if why == "" {
		return
	}
	cannot := p.certs.canSign()
	if cannot != nil && !urgent && !p.mode.rotates {
		p.note(v.Name, "a new certificate is needed soon ("+why+"): run "+renewCommand+" where the key of the authority is")
		return
	}
	p.fail(cannot)
	p.newCertificate(v, fmt.Sprintf("create a key and a certificate for server %s (%s)", v.Name, why), p.certs.create)
}

// A certificateSource puts a new key and certificate on the host of a server, and returns the certificate in PEM.
type certificateSource func(context.Context, *machine, inventory.Server) ([]byte, error)

// reloads reports whether a server runs with the files that zkctl installs for v.
func (h hostState) reloads(v inventory.Server) bool {
	return h.runs && h.usesManaged() && h.current.ManagedTLSDir() == v.ManagedTLSDir()
}

// newCertificate plans that a server gets a new key and certificate. Running servers get theirs one after another.
func (p *planner) newCertificate(v inventory.Server, what string, put certificateSource) {
	inUse := p.state.found[v.Name].reloads(v)
	p.out.files = append(p.out.files, storeOf(v), path.Join(v.ManagedTLSDir(), authority.ServerCertFile))
	p.out.Changes = append(p.out.Changes, Change{Server: v.Name, Step: p.step, late: inUse, alone: inUse, What: what,
		apply: p.certs.giving(v, p.programs[v.Paths.Binary], inUse, put)})
}

// renewal returns why a server needs a new certificate, or "", and whether it cannot work without.
func (p *planner) renewal(v inventory.Server) (why string, urgent bool) {
	if !p.m.anyExists(storeOf(v)) {
		return "it has none", true
	}
	cert, fault := p.certs.storedCertificate(p.m, v)
	if fault != "" {
		return fault, true
	}
	public := p.m.certificate(v)
	if why, urgent := tlsplan.Renewal(p.certs.authority, v, cert, public, p.events.now()); why != "" {
		return why, urgent
	}
	if p.mode.renewAll {
		return "to replace the former one", false
	}
	p.meta(v.Name, storeOf(v), p.m.metaFor(v, 0o600))
	return "", false
}

// storedCertificate returns the certificate in a server's key store of managed TLS. If the server cannot use it for
// another reason than its expiry, it returns that reason.
func (cf *certifier) storedCertificate(m *machine, v inventory.Server) (cert *x509.Certificate, fault string) {
	found := m.readStore(v, storeOf(v), "")
	cert = found.Leaf()
	switch {
	case found.fault != "":
		return nil, found.fault
	case !tlsplan.SignedBy(found.certificates(), cf.trusted()):
		return nil, "another authority has signed its certificate"
	case found.now.Before(cert.NotBefore):
		return nil, found.Outdated(found.now)
	}
	return cert, ""
}

// certificate returns the public copy of a server's certificate on its host, or nil if there is none. It does not read the key.
func (m *machine) certificate(v inventory.Server) *x509.Certificate {
	cert, _ := authority.ParseCert(m.read(path.Join(v.ManagedTLSDir(), authority.ServerCertFile))) // an invalid one is replaced
	return cert
}

// checkManaged refuses changes after which servers or clients would not trust each other.
func (p *planner) checkManaged(v inventory.Server) {
	h := p.state.found[v.Name]
	if !h.usesManaged() {
		if other := cmp.Or(h.conf.tls.Store, h.conf.tls.Clients); other != "" && h.runs {
			p.fail(&problem.Problem{Op: "create the certificates of", On: v.Name, Err: fmt.Errorf("it uses TLS with your own certificates (%s), and clients or other servers trust only those", other),
				Do: "first switch TLS off with your own settings (docs/security.md, TLS between the servers), then set tls.managed or tls.servers"})
			return
		}
		if h.runs && v.Ports.OnlySecure() {
			p.fail(&problem.Problem{Op: "close the port without TLS of", On: v.Name, Err: errors.New("it has no port with TLS yet, so its clients could not move"),
				Do: "remove ports.secureOnly, run zkctl install, move the clients, and then set it again"})
			return
		}
		return
	}
	if v.TLS.IsOwn() {
		return
	}
	p.certs.checkSameAuthority(v)
}

// checkSameAuthority fails if the directory on this machine is not that of the authority which a server trusts.
func (cf *certifier) checkSameAuthority(v inventory.Server) {
	text := cf.hosts.connectedTo(v).read(path.Join(cf.state.found[v.Name].current.ManagedTLSDir(), authority.CertFile))
	if text == nil {
		return
	}
	has := authority.ParseCerts(text)
	if cf.authority != nil && !cf.fromHost && cf.authority.Missed(has) {
		cf.fail(&problem.Problem{Op: "check the certificates of", On: v.Name, Err: fmt.Errorf("its authority was replaced with another copy of %s", cf.authority.Dir),
			Do: "copy that directory to this machine. If it is lost, move this one away, and run " + tlsplan.StepCommand(authority.Add)})
		return
	}
	if cf.shares(has) {
		return
	}
	if cf.ownsEnsemble() { // the file is damaged, and is written again
		return
	}
	cf.fail(&problem.Problem{Op: "check the certificates of", On: v.Name, Do: copyAuthority,
		Err: fmt.Errorf("it trusts another certificate authority than the one in %s", v.TLS.AuthorityDir())})
}

// shares reports whether a host trusts one of the authorities that it must trust.
func (cf *certifier) shares(has []*x509.Certificate) bool {
	return slices.ContainsFunc(has, func(c *x509.Certificate) bool { return tlsplan.Has(cf.trusted(), c) })
}

// ownsEnsemble reports whether the authority on this machine has signed the certificate of a server.
func (cf *certifier) ownsEnsemble() bool {
	if cf.authority == nil || cf.canSign() != nil {
		return false
	}
	for _, v := range cf.hosts.servers {
		h := cf.state.found[v.Name]
		if !h.usesManaged() {
			continue
		}
		cert := cf.hosts.connectedTo(v).certificate(h.current)
		if cert != nil && cert.CheckSignatureFrom(cf.authority.Cert) == nil {
			return true
		}
	}
	return false
}

// create lets a host create a key, and signs a certificate for it. The key does not leave the host.
func (cf *signer) create(ctx context.Context, m *machine, v inventory.Server) ([]byte, error) {
	request, err := m.serverFiles(ctx, v, "new-key", nil)
	if err != nil {
		return nil, err
	}
	var others []string
	for _, o := range cf.pr.hosts.servers {
		if o.Machine() != v.Machine() {
			others = append(others, tlsplan.Names(o)...)
		}
	}
	cert, err := cf.authority.Sign(request, v.Name, tlsplan.Names(v), others)
	if err != nil {
		return nil, &problem.Problem{Op: "sign the certificate of", On: v.Name, Err: err}
	}
	_, err = m.serverFiles(ctx, v, "new-certificate", cert)
	return cert, err
}

// certify gives a server a new key and certificate, checks them on its host, and waits until it uses them.
func (cf *signer) certify(ctx context.Context, m *machine, v inventory.Server, put certificateSource) error {
	cert, err := put(ctx, m, v)
	if err != nil {
		return err
	}
	var found foundStore
	if err := m.look(ctx, func(m *machine) { found = m.readStore(v, storeOf(v), "") }); err != nil {
		return err
	} else if fault := cmp.Or(found.fault, found.Outdated(found.now)); fault != "" {
		return &problem.Problem{Op: "create the certificate of", On: v.Name, Err: errors.New(fault), Do: "compare the clock of that host with the one here"}
	}
	if !cf.pr.state.found[v.Name].reloads(v) || cf.pr.state.runningLevel(v) == tlsplan.Off {
		return nil // it reads the files when it starts
	}
	return cf.waitCertificate(ctx, v, cert)
}

// serverFiles runs a `zkctl server` command for the directory of managed TLS as the server's account, and returns its
// output.
func (m *machine) serverFiles(ctx context.Context, v inventory.Server, verb string, input []byte) ([]byte, error) {
	argv := []string{v.Paths.Binary, "server", verb, v.ManagedTLSDir()}
	res, err := m.host.Run(ctx, transport.Command{Argv: m.as(v, argv), Dir: "/", Stdin: bytes.NewReader(input)})
	var exit *transport.ExitError
	if errors.As(err, &exit) {
		reason := error(exit)
		if line := driver.LastError(string(exit.Stderr)); line != "" {
			reason = errors.New(line)
		}
		err = &problem.Problem{Op: "create the certificate of", On: v.Name, Err: reason}
	}
	return res.Stdout, err
}

// waitCertificate waits until a running server shows its new certificate to clients. It does not wait if the port cannot
// be reached from here.
func (cf *signer) waitCertificate(ctx context.Context, v inventory.Server, text []byte) error {
	want, err := authority.ParseCert(text)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, reloadPatience)
	defer cancel()
	err = cf.pr.until(ctx, func() bool {
		shown, _ := handshake(ctx, v)
		return len(shown) == 0 || shown[0].Equal(want)
	})
	if err != nil {
		return &problem.Problem{Op: "renew the certificate of", On: v.Name, Err: fmt.Errorf("the server still uses the former one: %w", err),
			Do: "see " + driver.LogFile(v) + " on that host; zkctl restart -i hosts.yaml --only " + v.Name + " lets it read the new one"}
	}
	return nil
}

// handshake connects to a server as a client. It returns the server's certificates, and the names of the authorities that it
// accepts if it asks for a certificate.
func handshake(ctx context.Context, v inventory.Server) (chain []*x509.Certificate, accepted [][]byte) {
	conf, err := TLSFiles(v).Config()
	if err != nil {
		return nil, nil
	}
	conf.InsecureSkipVerify = true // the caller compares the certificate
	conf.VerifyConnection = func(state tls.ConnectionState) error {
		chain = state.PeerCertificates
		return nil
	}
	own := conf.GetClientCertificate
	conf.GetClientCertificate = func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if accepted = request.AcceptableCAs; own == nil {
			return &tls.Certificate{}, nil
		}
		return own(request)
	}
	ctx, cancel := context.WithTimeout(ctx, probe.Timeout)
	defer cancel()
	conn, err := fourletter.Client{TLS: conf}.Dial(ctx, secureEndpoint(v))
	if err == nil {
		_ = conn.Close()
	}
	return chain, accepted
}

// removeCertificate plans the removal of the files of managed TLS if the server does not use them.
func (p *planner) removeCertificate(v inventory.Server) {
	if p.usesCertificate(v) {
		if quorum, _ := v.Config.Get("sslQuorum"); strings.EqualFold(quorum, "true") {
			p.fail(&problem.Problem{Op: "change the certificates of", On: v.Name, Err: errors.New("the servers would refuse each other while some have certificates of zkctl and others have yours"),
				Do: "name your certificates with tls.servers instead. Or first remove sslQuorum from the inventory and run zkctl install, then switch TLS on with your own certificates (docs/security.md, TLS between the servers)"})
			return
		}
		return // the last stage of the plan does it
	}
	if p.m.anyExists(v.ManagedTLSDir()) {
		p.out.Changes = append(p.out.Changes, p.removal(v))
	}
}

func (p *planner) usesCertificate(v inventory.Server) bool {
	h := p.state.found[v.Name]
	return h.usesManaged() || h.runs && p.state.runningLevel(v) != tlsplan.Off
}

func (p *planner) removal(v inventory.Server) Change {
	dir := v.ManagedTLSDir()
	return Change{Server: v.Name, Step: certificateStep, What: "remove " + dir, apply: doRemoveAll(dir)}
}

// secureEndpoint returns the host:port for clients with TLS.
func secureEndpoint(v inventory.Server) string {
	return net.JoinHostPort(v.ClientAddress, strconv.Itoa(v.Ports.SecureClient))
}

// newCertifier returns a certifier that has not read the authority yet.
func newCertifier(in inputs) *certifier {
	return &certifier{inputs: in, signer: &signer{pr: in.prober}}
}

// A signer gives servers their keys and certificates.
type signer struct {
	pr        *prober
	authority *authority.Authority // for managed TLS; nil if it does not exist yet
}

// giving returns the change that gives a server a new key and certificate. next may have a program that waits for its turn.
func (cf *signer) giving(v inventory.Server, next *replacement, inUse bool, put certificateSource) applier {
	return func(ctx context.Context, m *machine) error {
		v := v
		v.Paths.Binary = next.newest(v.Paths.Binary) // the installed one may be too old for managed TLS
		if inUse {
			return cf.recertify(ctx, m, v, put)
		}
		return cf.certify(ctx, m, v, put)
	}
}

// trusting returns the change that writes the authorities of a server, as they are when it is made.
func (cf *signer) trusting(v inventory.Server, trusted func() []*x509.Certificate) applier {
	return func(ctx context.Context, m *machine) error {
		return cf.writeTrust(ctx, m, v, trusted(), m.metaFor(v, 0o644))
	}
}

// copying returns the source for the operator's own key store. It fails if a running server would refuse the certificate,
// because the run could not give that server a new authority.
func (cf *signer) copying(store []byte, chain []*x509.Certificate) certificateSource {
	return func(ctx context.Context, m *machine, v inventory.Server) ([]byte, error) {
		found := cf.pr.state.found
		for _, o := range cf.pr.hosts.servers {
			if !found[v.Name].reloads(v) || !found[o.Name].reloads(o) {
				continue
			}
			err := cf.pr.hosts.connectedTo(o).look(ctx, func(m *machine) {
				if tlsplan.Root(chain, m.trusted(o, found[o.Name]), m.events.now()) == nil {
					m.fail(&problem.Problem{Op: "change the certificate of", On: v.Name, Err: fmt.Errorf("%s does not trust its authority yet", o.Name), Do: "run the command again"})
				}
			})
			if err != nil {
				return nil, err
			}
		}
		public := authority.EncodeCerts(chain)
		return public, doAll(doWrite(storeOf(v), store, m.metaFor(v, 0o600)), doWrite(path.Join(v.ManagedTLSDir(), authority.ServerCertFile), public, m.metaFor(v, 0o644)))(ctx, m)
	}
}
