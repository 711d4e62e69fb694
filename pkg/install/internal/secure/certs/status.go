package certs

import (
	"cmp"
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
	"github.com/zkctl/zkctl/pkg/install/internal/facts"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
)

// TLSStatus has the fields of [install.TLSStatus], which describes them.
type TLSStatus struct {
	Managed                  bool
	Authority                string
	Expires                  *time.Time
	Servers                  []ServerTLS
	Warnings                 []string
	Authorities, Replacement string
}

// ServerTLS has the fields of [install.ServerTLS], which describes them.
type ServerTLS struct {
	Server, Between string
	Port            int
	Expires         *time.Time
	Fault           string
}

// RenewCommand is the advice for certificates that expire.
const RenewCommand = "zkctl tls rotate --due"

// checkReplacement adds the stage of a replacement of the authority, and what to do next.
func (cf *Certifier) checkReplacement(out *TLSStatus) {
	a := cf.Authority
	if a == nil || a.Stage() == 0 {
		return
	}
	if cf.FromHost {
		out.warn("the servers trust %d authorities; if a replacement has begun, finish it where %s is", len(a.Trusted()), a.Dir)
		return
	}
	out.Replacement = map[authority.Step]string{authority.Add: "added", authority.Switch: "switched"}[a.Stage()]
	servers := cf.holders(true)
	state, next := "is done", AfterStep(a.Stage(), a.Dir)
	if len(cf.Hosts.Away) > 0 {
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
func (cf *Certifier) checkCopiedFiles(out *TLSStatus, row *ServerTLS, v inventory.Server) {
	if !cf.State.Found[v.Name].UsesManaged() {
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
	there := own.IsOn(cf.Hosts.MachineOf(v.Name), v)
	trusted := cf.TrustedBy(v)
	switch cert := own.Chain[0]; {
	case !there:
		out.warn("%s does not have the certificate in %s: zkctl tls rotate", v.Name, v.TLS.Servers.Cert)
	case !slices.EqualFunc(trusted, cf.ownAuthorities, (*x509.Certificate).Equal):
		out.warn("%s does not have the authorities in %s: zkctl tls rotate", v.Name, out.Authorities)
	case authority.Due(cert, cf.Events.Now()):
		out.warn("the certificate of %s expires on %s: put a new one into %s, and run zkctl tls rotate", v.Name, tlsplan.Day(cert.NotAfter), v.TLS.Servers.Cert)
	}
}

func (t *TLSStatus) warn(format string, args ...any) {
	t.Warnings = append(t.Warnings, fmt.Sprintf(format, args...))
}

// checkAuthority warns about the files of the authority.
func (cf *Certifier) checkAuthority(out *TLSStatus) {
	a, now := cf.Authority, cf.Events.Now()
	if a.Stage() == authority.Add { // the former authority is not needed any more
		return
	}
	if authority.Due(a.Cert, now) && now.Before(a.Cert.NotAfter) {
		out.warn("the certificate authority expires on %s, and all certificates with it: %s", tlsplan.Day(a.Cert.NotAfter), tlsplan.StepCommand(authority.Add))
	}
	if now.After(a.Cert.NotAfter) {
		out.warn("the certificate authority expired on %s: %s", tlsplan.Day(a.Cert.NotAfter), tlsplan.StepCommand(authority.Add))
	} else if cf.CanSign() != nil {
		out.warn("%s is not in %s, so certificates cannot be renewed from here; if it is lost: %s", authority.KeyFile, a.Dir, tlsplan.StepCommand(authority.Add))
	} else if cert, err := a.Operator(); err != nil || authority.Due(cert, now) {
		out.warn("the certificate of zkctl itself must be renewed: %s", RenewCommand)
	}
}

// checkManagedFiles checks the files of managed TLS on the host of a server.
func (cf *Certifier) checkManagedFiles(out *TLSStatus, row *ServerTLS, v inventory.Server) {
	m := cf.Hosts.MachineOf(v.Name)
	if store := m.Stat(spec.StoreOf(v)); store == nil {
		if cf.State.Found[v.Name].UsesManaged() {
			row.Fault = spec.StoreOf(v) + " is missing"
		}
		out.warn("%s has no certificate: zkctl install", v.Name)
		return
	}
	cert, fault := cf.StoredCertificate(m, v)
	file := path.Join(v.ManagedTLSDir(), authority.CertFile)
	has := authority.ParseCerts(m.Read(file))
	if cf.shares(has) && !cf.FromHost {
		if cf.Authority.Missed(has) {
			out.warn("the authority of %s was replaced with another copy of %s: copy that directory here", v.Name, cf.Authority.Dir)
		} else if cf.Authority.Stage() == 0 && cf.drops(has) {
			out.warn("%s still trusts another authority: %s", v.Name, RenewCommand)
		}
	}
	switch {
	case cf.Authority != nil && !cf.shares(has):
		fault = file + " is not the certificate of the authority in " + cf.Authority.Dir
	case fault == "" && tlsplan.Uncovered(v, cert):
		fault = "it is not valid for " + strings.Join(tlsplan.Names(v), " and ")
	case fault == "" && cf.State.Found[v.Name].UsesManaged(): // the server's account must be able to read them
		c := gather.Candidate{Server: v, Program: v.Paths.Binary}
		m.ReadReadiness(&c)
		if c.Report.TLS && cf.Events.Now().Before(cert.NotAfter) {
			fault = c.Report.Fault
		}
	}
	if row.Fault = fault; fault != "" {
		out.warn("the certificate of %s cannot be used (%s): %s", v.Name, fault, RenewCommand)
		return
	}
	cf.checkExpiry(out, row, cert)
}

// checkOwnFiles checks the keys and certificates of a server that zkctl did not create.
func (cf *Certifier) checkOwnFiles(out *TLSStatus, row *ServerTLS, v inventory.Server) {
	if found := cf.State.Found[v.Name].Conf.TLS; found.Store == "" && found.Clients == "" {
		return
	}
	c := gather.Candidate{Server: v, Program: v.Paths.Binary}
	cf.Hosts.MachineOf(v.Name).ReadReadiness(&c)
	if c.Report.TLS {
		row.Fault = c.Report.Fault
	}
	for _, store := range []*readiness.Store{c.Report.Servers, c.Report.Clients} {
		if store == nil || store.Leaf() == nil {
			continue
		}
		row.Fault = cmp.Or(row.Fault, store.Outdated(c.Report.Now))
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
func (cf *Certifier) checkExpiry(out *TLSStatus, row *ServerTLS, cert *x509.Certificate) {
	row.Expires = &cert.NotAfter
	switch left := cert.NotAfter.Sub(cf.Events.Now()); {
	case left <= 0:
		out.warn("the certificate of %s expired on %s: %s", row.Server, tlsplan.Day(cert.NotAfter), RenewCommand)
	case authority.Due(cert, cf.Events.Now()):
		out.warn("the certificate of %s expires in %s: %s", row.Server, humanize.Count(int(left.Hours()/24), "day"), RenewCommand)
	}
}

// Status describes the TLS settings and the certificates of the servers.
func Status(in plan.Inputs) TLSStatus {
	out := TLSStatus{Managed: in.Hosts.Servers[0].TLS.IsManaged(), Authorities: in.Hosts.Servers[0].TLS.Servers.Authorities, Servers: []ServerTLS{}, Warnings: []string{}}
	certs := NewCertifier(in)
	certs.openAuthority()
	if a := certs.Authority; a != nil {
		out.Authority, out.Expires = a.Dir, &a.Cert.NotAfter
		certs.checkAuthority(&out)
	}
	if out.Authorities != "" {
		if err := certs.readOwnAuthorities(); err != nil {
			out.warn("%v", err)
		}
	}
	installs := in.Hosts.ManagedTLS()
	for _, v := range in.Hosts.Servers {
		if _, ok := in.State.Found[v.Name]; !ok {
			out.warn("%s cannot be reached", v.Name)
			continue
		}
		row := tlsOf(in.State, v)
		if !installs && in.State.Found[v.Name].UsesManaged() || installs && row.Between != "TLS" && len(in.Hosts.Servers) > 1 {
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
		if len(out.Warnings) == warnings && row.Expires != nil && in.Prober.UsesInvalidCertificate(v) {
			out.warn("%s still uses a certificate that is not valid: zkctl status says which", v.Name)
		}
		out.Servers = append(out.Servers, row)
	}
	certs.checkReplacement(&out)
	return out
}

// tlsOf describes how a server runs.
func tlsOf(es *facts.Ensemble, v inventory.Server) ServerTLS {
	h := es.Found[v.Name]
	level := h.Conf.TLS.Level
	if h.UsesManaged() {
		level = es.RunningLevel(v)
	}
	row := ServerTLS{Server: v.Name, Between: "both"}
	switch level {
	case tlsplan.Off:
		row.Between = "plain"
	case tlsplan.Required:
		row.Between = "TLS"
	}
	row.Port, _ = strconv.Atoi(h.Conf.TLS.Settings.Value("secureClientPort"))
	return row
}
