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
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/probe"
	"github.com/zkctl/zkctl/pkg/install/internal/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// certificateStep is the name of the step that creates keys and certificates.
const certificateStep = "certificates"

// reloadPatience limits how long a server may take to use a new certificate.
const reloadPatience = 30 * time.Second

// certifier checks and creates the certificates of a session's servers. Each plan has its own, because a plan may create the
// authority.
type certifier struct {
	events    *eventSender
	hosts     *fleet
	state     *ensembleState
	prober    *prober
	authority *authority.Authority // for managed TLS; nil if it does not exist yet
	fromHost  bool                 // its directory is not on this machine
	step      *Change              // of its replacement, on this machine; may be nil
	adds      bool                 // that step creates an authority

	ownAuthorities []*x509.Certificate // for the operator's own certificates
	own            map[string]ownStore // of the chosen servers

	notes []string // for the plan
}

// copyAuthority is the advice if this machine lacks the authority that the servers trust.
const copyAuthority = "copy the directory of the servers' authority to this machine; it was created beside the inventory with which TLS was switched on. " +
	"If there is none, move any other away, and run zkctl tls rotate --authority"

// openAuthority reads the authority of managed TLS. If its directory is not on this machine, it reads the certificate on
// a host: this is enough unless a certificate must be signed. It returns no error if there is no authority yet.
func (cf *certifier) openAuthority(ctx context.Context) error {
	if !cf.hosts.servers[0].TLS.IsManaged() {
		return nil
	}
	dir := cf.hosts.servers[0].TLS.AuthorityDir()
	a, err := authority.Open(dir)
	if err == nil {
		cf.authority = a
		return nil
	}
	if _, statErr := os.Stat(dir); statErr == nil || !errors.Is(err, fs.ErrNotExist) {
		return &problem.Problem{Op: "read the certificate authority in", On: dir, Err: err, Do: "restore the directory from a backup. Without one, move it away; then zkctl tls rotate --authority gives installed servers a new authority"}
	}
	for _, v := range cf.hosts.servers {
		h := cf.state.found[v.Name]
		if !h.usesManaged() {
			continue
		}
		trusted, err := cf.trustedBy(ctx, v)
		if err != nil {
			return err
		}
		if len(trusted) > 0 {
			cf.authority, cf.fromHost = authority.Trusting(dir, trusted), true
			return nil
		}
	}
	return nil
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
func (cf *certifier) changesHere(edit *inventory.Edit, renewAll bool) ([]Change, error) {
	var out []Change
	if edit != nil {
		diff, added, removed := unifiedDiff(edit.Path, string(edit.Before), string(edit.After))
		out = append(out, Change{Step: "inventory", What: fmt.Sprintf("write %s (+%d -%d lines)", edit.Path, added, removed), Diff: diff,
			apply: func(context.Context) error { return edit.Write() }})
	}
	if !cf.hosts.servers[0].TLS.IsManaged() {
		return out, nil
	}
	if cf.step != nil {
		return append(out, *cf.step), nil
	}
	dir := cf.hosts.servers[0].TLS.AuthorityDir()
	if cf.authority == nil && len(cf.hosts.away) > 0 {
		return out, &problem.Problem{Op: "create the certificate authority in", On: dir, Err: errors.New("hosts that cannot be reached may have certificates of another one: " + cf.hosts.away[0].Error),
			Do: "run the command again when all hosts can be reached, or copy the directory from where TLS was switched on"}
	}
	if cf.authority == nil {
		return append(out, Change{Step: certificateStep, What: "create the certificate authority in " + dir + "; keep " + authority.KeyFile + " secret, and make a backup of it",
			apply: func(context.Context) (err error) {
				cf.authority, err = authority.Create(dir, cf.hosts.servers[0].Ensemble)
				return err
			}}), nil
	}
	cert, err := cf.authority.Operator()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return out, &problem.Problem{Op: "read", On: filepath.Join(dir, authority.OperatorFile), Err: err, Do: "remove the file; the next run creates a new one"}
	}
	if cf.canSign() == nil && (renewAll || err != nil || authority.Due(cert, cf.events.now())) {
		out = append(out, Change{Step: certificateStep, What: "create a new key and a certificate for zkctl in " + filepath.Join(dir, authority.OperatorFile),
			apply: func(context.Context) error { return cf.authority.RenewOperator() }})
	}
	return out, nil
}

// certificate plans the key and the certificates of a server, whether zkctl creates them or copies the operator's.
func (p *planner) certificate(ctx context.Context, v inventory.Server) error {
	if !v.TLS.ByZkctl() {
		return p.removeCertificate(ctx, v)
	}
	if err := p.checkManaged(ctx, v); err != nil {
		return err
	}
	dir := v.ManagedTLSDir()
	user, group := p.m.owner(v)
	if err := p.directory(ctx, v, dir, transport.FileMeta{Mode: 0o700, Owner: user, Group: group}); err != nil {
		return err
	}
	if err := p.trust(ctx, v); err != nil || p.mode.authority == authority.Add {
		return err
	}
	if v.TLS.IsOwn() {
		return p.ownCertificate(ctx, v)
	}
	why, urgent, err := p.renewal(ctx, v)
	if err != nil || why == "" {
		return err
	}
	if err := p.certs.canSign(); err != nil && !urgent && !p.mode.rotates {
		p.events.report(Event{Phase: PhasePlan, Host: v.Name, Kind: Note, What: "a new certificate is needed soon (" + why + "): run " + renewCommand + " where the key of the authority is"})
		return nil
	} else if err != nil {
		return err
	}
	p.newCertificate(v, fmt.Sprintf("create a key and a certificate for server %s (%s)", v.Name, why), func(ctx context.Context, v inventory.Server) ([]byte, error) {
		return p.certs.create(ctx, p.m, v)
	})
	return nil
}

// A certificateSource puts a new key and certificate on the host of a server, and returns the certificate in PEM.
type certificateSource func(context.Context, inventory.Server) ([]byte, error)

// reloads reports whether a server runs with the files that zkctl installs for v.
func (h hostState) reloads(v inventory.Server) bool {
	return h.runs && h.usesManaged() && h.current.ManagedTLSDir() == v.ManagedTLSDir()
}

// newCertificate plans that a server gets a new key and certificate. Running servers get theirs one after another.
func (p *planner) newCertificate(v inventory.Server, what string, put certificateSource) {
	inUse := p.state.found[v.Name].reloads(v)
	p.out.files = append(p.out.files, storeOf(v), path.Join(v.ManagedTLSDir(), authority.ServerCertFile))
	p.out.Changes = append(p.out.Changes, Change{Server: v.Name, Step: p.step, late: inUse, alone: inUse, What: what,
		apply: func(ctx context.Context) error {
			v := v
			v.Paths.Binary = p.programs[v.Paths.Binary].newest(v.Paths.Binary) // the installed one may be too old for managed TLS
			if inUse {
				return p.certs.recertify(ctx, p.m, v, put)
			}
			return p.certs.certify(ctx, p.m, v, put)
		}})
}

// renewal returns why a server needs a new certificate, or "", and whether it cannot work without.
func (p *planner) renewal(ctx context.Context, v inventory.Server) (why string, urgent bool, err error) {
	store, err := p.stat(ctx, storeOf(v))
	if err != nil {
		return "", false, err
	}
	if store == nil {
		return "it has none", true, nil
	}
	cert, fault, err := p.certs.storedCertificate(ctx, p.m, v)
	if err != nil || fault != "" {
		return fault, true, err
	}
	public, err := p.m.certificate(ctx, v)
	if err != nil {
		return "", false, err
	}
	if why, urgent := tlsplan.Renewal(p.certs.authority, v, cert, public, p.events.now()); why != "" {
		return why, urgent, nil
	}
	if p.mode.renewAll {
		return "to replace the former one", false, nil
	}
	user, group := p.m.owner(v)
	p.meta(v.Name, storeOf(v), *store, transport.FileMeta{Mode: 0o600, Owner: user, Group: group})
	return "", false, nil
}

// storedCertificate returns the certificate in a server's key store of managed TLS. If the server cannot use it for
// another reason than its expiry, it returns that reason.
func (cf *certifier) storedCertificate(ctx context.Context, m *machine, v inventory.Server) (cert *x509.Certificate, fault string, err error) {
	found, err := m.readStore(ctx, v, storeOf(v), "")
	cert = found.Leaf()
	switch {
	case err != nil || found.fault != "":
		return nil, found.fault, err
	case !tlsplan.SignedBy(found.certificates(), cf.trusted()):
		return nil, "another authority has signed its certificate", nil
	case found.now.Before(cert.NotBefore):
		return nil, found.Outdated(found.now), nil
	}
	return cert, "", nil
}

// certificate returns the public copy of a server's certificate on its host, or nil if there is none. It does not read the key.
func (m *machine) certificate(ctx context.Context, v inventory.Server) (*x509.Certificate, error) {
	text, err := hostfile.Read(ctx, m.host, path.Join(v.ManagedTLSDir(), authority.ServerCertFile))
	if err != nil || text == nil {
		return nil, err
	}
	cert, err := authority.ParseCert(text)
	if err != nil {
		return nil, nil // it is replaced
	}
	return cert, nil
}

// checkManaged refuses changes after which servers or clients would not trust each other.
func (p *planner) checkManaged(ctx context.Context, v inventory.Server) error {
	h := p.state.found[v.Name]
	if !h.usesManaged() {
		if other := cmp.Or(h.conf.tls.Store, h.conf.tls.Clients); other != "" && h.runs {
			return &problem.Problem{Op: "create the certificates of", On: v.Name, Err: fmt.Errorf("it uses TLS with your own certificates (%s), and clients or other servers trust only those", other),
				Do: "first switch TLS off with your own settings (docs/security.md, TLS between the servers), then set tls.managed or tls.servers"}
		}
		if h.runs && v.Ports.OnlySecure() {
			return &problem.Problem{Op: "close the port without TLS of", On: v.Name, Err: errors.New("it has no port with TLS yet, so its clients could not move"),
				Do: "remove ports.secureOnly, run zkctl install, move the clients, and then set it again"}
		}
		return nil
	}
	if v.TLS.IsOwn() {
		return nil
	}
	return p.certs.checkSameAuthority(ctx, v)
}

// checkSameAuthority returns an error if the directory on this machine is not that of the authority which a server trusts.
func (cf *certifier) checkSameAuthority(ctx context.Context, v inventory.Server) error {
	text, err := hostfile.Read(ctx, cf.hosts.connectedTo(v).host, path.Join(cf.state.found[v.Name].current.ManagedTLSDir(), authority.CertFile))
	if err != nil || text == nil {
		return err
	}
	has := authority.ParseCerts(text)
	if cf.authority != nil && !cf.fromHost && cf.authority.Missed(has) {
		return &problem.Problem{Op: "check the certificates of", On: v.Name, Err: fmt.Errorf("its authority was replaced with another copy of %s", cf.authority.Dir),
			Do: "copy that directory to this machine. If it is lost, move this one away, and run " + tlsplan.StepCommand(authority.Add)}
	}
	if cf.shares(has) {
		return nil
	}
	if ours, err := cf.ownsEnsemble(ctx); ours || err != nil { // the file is damaged, and is written again
		return err
	}
	return &problem.Problem{Op: "check the certificates of", On: v.Name, Do: copyAuthority,
		Err: fmt.Errorf("it trusts another certificate authority than the one in %s", v.TLS.AuthorityDir())}
}

// shares reports whether a host trusts one of the authorities that it must trust.
func (cf *certifier) shares(has []*x509.Certificate) bool {
	return slices.ContainsFunc(has, func(c *x509.Certificate) bool { return tlsplan.Has(cf.trusted(), c) })
}

// ownsEnsemble reports whether the authority on this machine has signed the certificate of a server.
func (cf *certifier) ownsEnsemble(ctx context.Context) (bool, error) {
	if cf.authority == nil || cf.canSign() != nil {
		return false, nil
	}
	for _, v := range cf.hosts.servers {
		h := cf.state.found[v.Name]
		if !h.usesManaged() {
			continue
		}
		cert, err := cf.hosts.connectedTo(v).certificate(ctx, h.current)
		if err != nil || cert != nil && cert.CheckSignatureFrom(cf.authority.Cert) == nil {
			return err == nil, err
		}
	}
	return false, nil
}

// create lets a host create a key, and signs a certificate for it. The key does not leave the host.
func (cf *certifier) create(ctx context.Context, m *machine, v inventory.Server) ([]byte, error) {
	request, err := m.serverFiles(ctx, v, "new-key", nil)
	if err != nil {
		return nil, err
	}
	var others []string
	for _, o := range cf.hosts.servers {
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
func (cf *certifier) certify(ctx context.Context, m *machine, v inventory.Server, put certificateSource) error {
	cert, err := put(ctx, v)
	if err != nil {
		return err
	}
	if found, err := m.readStore(ctx, v, storeOf(v), ""); err != nil {
		return err
	} else if fault := cmp.Or(found.fault, found.Outdated(found.now)); fault != "" {
		return &problem.Problem{Op: "create the certificate of", On: v.Name, Err: errors.New(fault), Do: "compare the clock of that host with the one here"}
	}
	if !cf.state.found[v.Name].reloads(v) || cf.state.runningLevel(v) == tlsplan.Off {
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
func (cf *certifier) waitCertificate(ctx context.Context, v inventory.Server, text []byte) error {
	want, err := authority.ParseCert(text)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, reloadPatience)
	defer cancel()
	reached := true
	err = cf.prober.until(ctx, func() bool {
		var shown *x509.Certificate
		shown, reached = shownCertificate(ctx, v)
		return !reached || shown != nil && shown.Equal(want)
	})
	if err != nil {
		return &problem.Problem{Op: "renew the certificate of", On: v.Name, Err: fmt.Errorf("the server still uses the former one: %w", err),
			Do: "see " + driver.LogFile(v) + " on that host; zkctl restart -i hosts.yaml --only " + v.Name + " lets it read the new one"}
	}
	return nil
}

// shownCertificate returns the certificate that a server shows to clients, and whether its port can be reached.
func shownCertificate(ctx context.Context, v inventory.Server) (cert *x509.Certificate, reached bool) {
	if chain := shownChain(ctx, v); len(chain) > 0 {
		return chain[0], true
	}
	return nil, false
}

// shownChain returns the certificates that a server shows to clients, or nil if its port cannot be reached.
func shownChain(ctx context.Context, v inventory.Server) []*x509.Certificate {
	chain, _ := handshake(ctx, v)
	return chain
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
func (p *planner) removeCertificate(ctx context.Context, v inventory.Server) error {
	if p.usesCertificate(v) {
		if quorum, _ := v.Config.Get("sslQuorum"); strings.EqualFold(quorum, "true") {
			return &problem.Problem{Op: "change the certificates of", On: v.Name, Err: errors.New("the servers would refuse each other while some have certificates of zkctl and others have yours"),
				Do: "name your certificates with tls.servers instead. Or first remove sslQuorum from the inventory and run zkctl install, then switch TLS on with your own certificates (docs/security.md, TLS between the servers)"}
		}
		return nil // the last stage of the plan does it
	}
	info, err := p.stat(ctx, v.ManagedTLSDir())
	if err != nil || info == nil {
		return err
	}
	p.out.Changes = append(p.out.Changes, p.removal(v))
	return nil
}

func (p *planner) usesCertificate(v inventory.Server) bool {
	h := p.state.found[v.Name]
	return h.usesManaged() || h.runs && p.state.runningLevel(v) != tlsplan.Off
}

func (p *planner) removal(v inventory.Server) Change {
	dir := v.ManagedTLSDir()
	return Change{Server: v.Name, Step: certificateStep, What: "remove " + dir, apply: func(ctx context.Context) error { return p.m.host.RemoveAll(ctx, dir) }}
}

// secureEndpoint returns the host:port for clients with TLS.
func secureEndpoint(v inventory.Server) string {
	return net.JoinHostPort(v.ClientAddress, strconv.Itoa(v.Ports.SecureClient))
}
