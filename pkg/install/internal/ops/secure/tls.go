// Package secure plans the certificates, the logins and the ACLs.
package secure

import (
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/internal/ops"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/certs"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/server/certname"
)

// CertificateJob returns the operation that only changes certificates.
func CertificateJob(wish certs.Wish) ops.Job {
	wish.Due = true
	return ops.Job{Steps: []ops.Step{{Name: spec.CertificateStep, Plan: ops.EachServer(Certificate)}}, Certs: wish}
}

// Certificate plans the key and the certificates of a server, whether zkctl creates them or copies the operator's.
func Certificate(p *ops.Planner, v inventory.Server) {
	if !v.TLS.ByZkctl() {
		removeCertificate(p, v)
		return
	}
	checkManaged(p, v)
	p.Directory(v, v.ManagedTLSDir(), p.Machine.MetaFor(v, 0o700))
	if trust(p, v); p.Certs.Step == authority.Add {
		return
	}
	if v.TLS.IsOwn() {
		ownCertificate(p, v)
		return
	}
	why, urgent := renewal(p, v)
	if why == "" {
		return
	}
	cannot := p.Certs.CanSign()
	if cannot != nil && !urgent && !p.Certs.Due {
		p.Note(v.Name, "a new certificate is needed soon ("+why+"): run "+certs.RenewCommand+" where the key of the authority is")
		return
	}
	signer := p.Certs.Signer
	if p.Mode.Repairs && errors.Is(cannot, fs.ErrNotExist) {
		signer, cannot = p.Certs.NextSigner(v)
		p.Note(v.Name, "the new authority signs its certificate, so clients with TLS cannot use this server until they have "+v.TLS.CA)
	}
	p.Fail(cannot)
	newCertificate(p, v, fmt.Sprintf("create a key and a certificate for server %s (%s)", v.Name, why), signer.Create)
}

// newCertificate plans that a server gets a new key and certificate. Running servers get theirs one after another.
func newCertificate(p *ops.Planner, v inventory.Server, what string, put action.CertificateSource) {
	inUse := p.State.Found[v.Name].Reloads(v)
	p.Out.Files = append(p.Out.Files, spec.StoreOf(v), path.Join(v.ManagedTLSDir(), authority.ServerCertFile))
	p.Out.Changes = append(p.Out.Changes, plan.Change{Server: v.Name, Step: p.Step, Late: inUse, Alone: inUse, What: what,
		Apply: p.Certs.Giving(v, p.Programs[v.Paths.Binary], inUse, put)})
}

// renewal returns why a server needs a new certificate, or "", and whether it cannot work without.
func renewal(p *ops.Planner, v inventory.Server) (why string, urgent bool) {
	if !p.Machine.AnyExists(spec.StoreOf(v)) {
		return "it has none", true
	}
	cert, fault := p.Certs.StoredCertificate(p.Machine, v)
	if fault != "" {
		return fault, true
	}
	public := p.Machine.Certificate(v)
	if why, urgent := tlsplan.Renewal(p.Certs.Authority, v, cert, public, p.Events.Now()); why != "" {
		return why, urgent
	}
	if p.Certs.All {
		return "to replace the former one", false
	}
	p.Meta(v.Name, spec.StoreOf(v), p.Machine.MetaFor(v, 0o600))
	return "", false
}

// checkManaged refuses changes after which servers or clients would not trust each other.
func checkManaged(p *ops.Planner, v inventory.Server) {
	h := p.State.Found[v.Name]
	switch other := cmp.Or(h.Conf.TLS.Store, h.Conf.TLS.Clients); {
	case h.UsesManaged() && !v.TLS.IsOwn():
		p.Fail(p.Certs.CheckSameAuthority(v))
	case h.UsesManaged() || !h.Runs:
	case other != "":
		p.Refuse("create the certificates of", v, "it uses TLS with your own certificates ("+other+"), and clients or other servers trust only those",
			"first switch TLS off with your own settings (docs/security.md, TLS between the servers), then set tls.managed or tls.servers")
	case v.Ports.OnlySecure():
		p.Refuse("close the port without TLS of", v, "it has no port with TLS yet, so its clients could not move",
			"remove ports.secureOnly, run zkctl install, move the clients, and then set it again")
	}
}

// removeCertificate plans the removal of the files of managed TLS if the server does not use them.
func removeCertificate(p *ops.Planner, v inventory.Server) {
	switch used := UsesCertificate(p, v); {
	case used && v.Config.Is("sslQuorum", "true"):
		p.Refuse("change the certificates of", v, "the servers would refuse each other while some have certificates of zkctl and others have yours",
			"name your certificates with tls.servers instead. Or first remove sslQuorum from the inventory and run zkctl install, then switch TLS on with your own certificates (docs/security.md, TLS between the servers)")
	case used: // the last stage of the plan does it
	case p.Machine.AnyExists(v.ManagedTLSDir()):
		p.Out.Changes = append(p.Out.Changes, Removal(v))
	}
}

// UsesCertificate reports whether a server still needs the files of managed TLS.
func UsesCertificate(p *ops.Planner, v inventory.Server) bool {
	h := p.State.Found[v.Name]
	return h.UsesManaged() || h.Runs && p.State.RunningLevel(v) != tlsplan.Off
}

// Removal returns the change that removes these files.
func Removal(v inventory.Server) plan.Change {
	dir := v.ManagedTLSDir()
	return plan.Change{Server: v.Name, Step: spec.CertificateStep, What: "remove " + dir, Apply: action.RemoveAll(dir)}
}

// trust plans the certificates of the authorities on the host.
func trust(p *ops.Planner, v inventory.Server) {
	file := path.Join(v.ManagedTLSDir(), authority.CertFile)
	has := p.Certs.TrustedBy(v)
	trusted := p.Certs.Trusted()
	if trusted == nil || p.Certs.Adds {
		p.Out.Files = append(p.Out.Files, file)
		p.Add(v.Name, "write "+file+map[bool]string{false: ", the certificate of the authority", true: " with the new authority too"}[p.Certs.Adds], p.Certs.Trusting(v, p.Certs.Trusted))
		return
	}
	if p.Certs.FromHost && tlsplan.Has(has, trusted[0]) { // only the directory tells which host is ahead in a replacement
		trusted = has
	}
	if !p.File(v.Name, file, authority.EncodeCerts(trusted), p.Machine.MetaFor(v, 0o644)) {
		return
	}
	c := p.Last()
	c.What = "write " + file + " with " + humanize.Count(len(trusted), "certificate")
	c.Diff, _, _ = plan.UnifiedDiff(file, describeAuthorities(has), describeAuthorities(trusted))
	c.Apply = p.Certs.Trusting(v, func() []*x509.Certificate { return trusted })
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

// ownCertificate plans the copy of the operator's key and certificate to a server.
func ownCertificate(p *ops.Planner, v inventory.Server) {
	own := p.Certs.Own[v.Name]
	if own.IsOn(p.Machine, v) {
		p.Meta(v.Name, spec.StoreOf(v), p.Machine.MetaFor(v, 0o600))
		return
	}
	what := fmt.Sprintf("copy the certificate in %s and its key to %s (it expires on %s)", v.TLS.Servers.Cert, spec.StoreOf(v), tlsplan.Day(own.Chain[0].NotAfter))
	newCertificate(p, v, what, p.Certs.Copying(own.Text, own.Chain))
}
