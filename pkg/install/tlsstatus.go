package install

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/readiness"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/internal/tlsplan"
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

// renewCommand is the advice for certificates that expire.
const renewCommand = "zkctl tls rotate --due"

// TLS reads the TLS settings and the certificates of the servers.
func (s *Session) TLS(ctx context.Context) (TLSStatus, error) {
	defer s.events.quietly(PhasePlan, "", "read the certificates")()
	defer s.hosts.prefetch(ctx)()
	var out TLSStatus
	err := s.hosts.decide(ctx, s.state.readHosts)
	if err == nil {
		err = s.hosts.decide(ctx, func() { out = tlsStatus(s.inputs()) })
	}
	return out, err
}

// tlsStatus describes the TLS settings and the certificates of the servers.
func tlsStatus(in inputs) TLSStatus {
	out := TLSStatus{Managed: in.hosts.servers[0].TLS.IsManaged(), Authorities: in.hosts.servers[0].TLS.Servers.Authorities, Servers: []ServerTLS{}, Warnings: []string{}}
	certs := newCertifier(in)
	certs.openAuthority()
	if a := certs.authority; a != nil {
		out.Authority, out.Expires = a.Dir, &a.Cert.NotAfter
		certs.checkAuthority(&out)
	}
	if out.Authorities != "" {
		if err := certs.readOwnAuthorities(); err != nil {
			out.warn("%v", err)
		}
	}
	installs := in.hosts.managedTLS()
	for _, v := range in.hosts.servers {
		if _, ok := in.state.found[v.Name]; !ok {
			out.warn("%s cannot be reached", v.Name)
			continue
		}
		row := in.state.tlsOf(v)
		if !installs && in.state.found[v.Name].usesManaged() || installs && row.Between != "TLS" && len(in.hosts.servers) > 1 {
			out.warn("%s is not as the inventory says: zkctl install", v.Name)
		}
		check := certs.checkOwnFiles
		if out.Managed {
			check = certs.checkManagedFiles
		} else if installs {
			check = certs.checkCopiedFiles
		}
		warnings := len(out.Warnings)
		check(&out, &row, v)
		if len(out.Warnings) == warnings && row.Expires != nil && in.prober.usesInvalidCertificate(v) {
			out.warn("%s still uses a certificate that is not valid: zkctl status says which", v.Name)
		}
		out.Servers = append(out.Servers, row)
	}
	certs.checkReplacement(&out)
	return out
}

// checkReplacement adds the stage of a replacement of the authority, and what to do next.
func (cf *certifier) checkReplacement(out *TLSStatus) {
	a := cf.authority
	if a == nil || a.Stage() == 0 {
		return
	}
	if cf.fromHost {
		out.warn("the servers trust %d authorities; if a replacement has begun, finish it where %s is", len(a.Trusted()), a.Dir)
		return
	}
	out.Replacement = map[authority.Step]string{authority.Add: "added", authority.Switch: "switched"}[a.Stage()]
	servers := cf.holders(true)
	state, next := "is done", afterStep(a.Stage(), a.Dir)
	if len(cf.hosts.away) > 0 {
		state, next = "may not be finished", "run zkctl tls status again when all hosts can be reached"
	}
	for _, s := range servers {
		if why := tlsplan.Behind(a, s); why != "" {
			out.warn("%s", why)
			state, next = "is not finished", tlsplan.StepCommand(a.Stage())
		}
	}
	out.warn("the authority is being replaced, and step %d of 3 %s: %s", a.Stage(), state, next)
}

// checkCopiedFiles checks the operator's own certificate on the host of a server, and compares it with the files here.
func (cf *certifier) checkCopiedFiles(out *TLSStatus, row *ServerTLS, v inventory.Server) {
	if !cf.state.found[v.Name].usesManaged() {
		out.warn("%s has no certificate: zkctl install", v.Name)
		return
	}
	if cf.checkOwnFiles(out, row, v); cf.ownAuthorities == nil {
		return
	}
	own, unfit := cf.readOwn(v)
	if unfit != nil {
		out.warn("%v", unfit)
		return
	}
	there := own.isOn(cf.hosts.machineOf(v.Name), v)
	trusted := cf.trustedBy(v)
	switch cert := own.chain[0]; {
	case !there:
		out.warn("%s does not have the certificate in %s: zkctl tls rotate", v.Name, v.TLS.Servers.Cert)
	case !slices.EqualFunc(trusted, cf.ownAuthorities, (*x509.Certificate).Equal):
		out.warn("%s does not have the authorities in %s: zkctl tls rotate", v.Name, out.Authorities)
	case authority.Due(cert, cf.events.now()):
		out.warn("the certificate of %s expires on %s: put a new one into %s, and run zkctl tls rotate", v.Name, tlsplan.Day(cert.NotAfter), v.TLS.Servers.Cert)
	}
}

func (t *TLSStatus) warn(format string, args ...any) {
	t.Warnings = append(t.Warnings, fmt.Sprintf(format, args...))
}

// checkAuthority warns about the files of the authority.
func (cf *certifier) checkAuthority(out *TLSStatus) {
	a, now := cf.authority, cf.events.now()
	if a.Stage() == authority.Add { // the former authority is not needed any more
		return
	}
	if authority.Due(a.Cert, now) && now.Before(a.Cert.NotAfter) {
		out.warn("the certificate authority expires on %s, and all certificates with it: %s", tlsplan.Day(a.Cert.NotAfter), tlsplan.StepCommand(authority.Add))
	}
	if now.After(a.Cert.NotAfter) {
		out.warn("the certificate authority expired on %s: %s", tlsplan.Day(a.Cert.NotAfter), tlsplan.StepCommand(authority.Add))
	} else if cf.canSign() != nil {
		out.warn("%s is not in %s, so certificates cannot be renewed from here; if it is lost: %s", authority.KeyFile, a.Dir, tlsplan.StepCommand(authority.Add))
	} else if cert, err := a.Operator(); err != nil || authority.Due(cert, now) {
		out.warn("the certificate of zkctl itself must be renewed: %s", renewCommand)
	}
}

// tlsOf describes how a server runs.
func (es *ensembleState) tlsOf(v inventory.Server) ServerTLS {
	h := es.found[v.Name]
	level := h.conf.tls.Level
	if h.usesManaged() {
		level = es.runningLevel(v)
	}
	row := ServerTLS{Server: v.Name, Between: "both"}
	switch level {
	case tlsplan.Off:
		row.Between = "plain"
	case tlsplan.Required:
		row.Between = "TLS"
	}
	port, _ := h.conf.tls.Settings.Get("secureClientPort")
	row.Port, _ = strconv.Atoi(port)
	return row
}

// checkManagedFiles checks the files of managed TLS on the host of a server.
func (cf *certifier) checkManagedFiles(out *TLSStatus, row *ServerTLS, v inventory.Server) {
	m := cf.hosts.machineOf(v.Name)
	if store := m.stat(storeOf(v)); store == nil {
		if cf.state.found[v.Name].usesManaged() {
			row.Fault = storeOf(v) + " is missing"
		}
		out.warn("%s has no certificate: zkctl install", v.Name)
		return
	}
	cert, fault := cf.storedCertificate(m, v)
	file := path.Join(v.ManagedTLSDir(), authority.CertFile)
	trusted := m.read(file)
	has := authority.ParseCerts(trusted)
	if cf.shares(has) && !cf.fromHost {
		if cf.authority.Missed(has) {
			out.warn("the authority of %s was replaced with another copy of %s: copy that directory here", v.Name, cf.authority.Dir)
		} else if cf.authority.Stage() == 0 && cf.drops(has) {
			out.warn("%s still trusts another authority: %s", v.Name, renewCommand)
		}
	}
	switch {
	case cf.authority != nil && !cf.shares(has):
		fault = file + " is not the certificate of the authority in " + cf.authority.Dir
	case fault == "" && tlsplan.Uncovered(v, cert):
		fault = "it is not valid for " + strings.Join(tlsplan.Names(v), " and ")
	case fault == "" && cf.state.found[v.Name].usesManaged(): // the server's account must be able to read them
		c := candidate{v: v, program: v.Paths.Binary}
		m.readReadiness(&c)
		if c.report.TLS && cf.events.now().Before(cert.NotAfter) {
			fault = c.report.Fault
		}
	}
	if row.Fault = fault; fault != "" {
		out.warn("the certificate of %s cannot be used (%s): %s", v.Name, fault, renewCommand)
		return
	}
	cf.checkExpiry(out, row, cert)
}

// checkOwnFiles checks the keys and certificates of a server that zkctl did not create.
func (cf *certifier) checkOwnFiles(out *TLSStatus, row *ServerTLS, v inventory.Server) {
	if found := cf.state.found[v.Name].conf.tls; found.Store == "" && found.Clients == "" {
		return
	}
	c := candidate{v: v, program: v.Paths.Binary}
	cf.hosts.machineOf(v.Name).readReadiness(&c)
	if c.report.TLS {
		row.Fault = c.report.Fault
	}
	for _, store := range []*readiness.Store{c.report.Servers, c.report.Clients} {
		if store == nil || store.Leaf() == nil {
			continue
		}
		row.Fault = cmp.Or(row.Fault, store.Outdated(c.report.Now))
		if end := store.Leaf().NotAfter; row.Expires == nil || end.Before(*row.Expires) {
			row.Expires = &end
		}
	}
	if row.Fault != "" {
		row.Expires = nil
		do := "replace the file on that host"
		if v.TLS.IsOwn() {
			do = "check the files of tls.servers, and run zkctl tls rotate"
		}
		out.warn("the certificate of %s cannot be used (%s): %s", v.Name, row.Fault, do)
	}
}

// checkExpiry adds the expiry date of a server's certificate, and warns if it must be renewed.
func (cf *certifier) checkExpiry(out *TLSStatus, row *ServerTLS, cert *x509.Certificate) {
	row.Expires = &cert.NotAfter
	switch left := cert.NotAfter.Sub(cf.events.now()); {
	case left <= 0:
		out.warn("the certificate of %s expired on %s: %s", row.Server, tlsplan.Day(cert.NotAfter), renewCommand)
	case authority.Due(cert, cf.events.now()):
		out.warn("the certificate of %s expires in %s: %s", row.Server, humanize.Count(int(left.Hours()/24), "day"), renewCommand)
	}
}

// PlanCertificates plans new keys and certificates for all servers, or only for those with less than a third of their
// life left. The servers use them without a restart. Of the operator's own certificates, it plans those that have changed.
func (s *Session) PlanCertificates(ctx context.Context, onlyDue bool) (Plan, error) {
	if !s.hosts.managedTLS() {
		return Plan{}, errNotManaged("renew the certificates")
	}
	return s.plan(ctx, certificateJob(mode{renewAll: !onlyDue}))
}
