package install

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/readiness"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// A TLSStatus describes the TLS settings and the certificates of an ensemble.
type TLSStatus struct {
	Managed   bool        `json:"managed"`             // zkctl creates the certificates
	Authority string      `json:"authority,omitempty"` // its directory on this machine
	Expires   *time.Time  `json:"expires,omitempty"`   // of the authority
	Servers   []ServerTLS `json:"servers"`             // in inventory order; without those on hosts that cannot be reached
	Warnings  []string    `json:"warnings"`            // what needs attention, and the command for it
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

// certifier returns a certifier that has not read the authority yet.
func (s *Session) certifier() *certifier {
	return &certifier{events: s.events, hosts: s.hosts, state: s.state, prober: s.prober}
}

// TLS reads the TLS settings and the certificates of the servers.
func (s *Session) TLS(ctx context.Context) (TLSStatus, error) {
	defer s.events.quietly(PhasePlan, "", "read the certificates")()
	defer s.hosts.prefetch(ctx)()
	out := TLSStatus{Managed: s.hosts.managedTLS(), Servers: []ServerTLS{}, Warnings: []string{}}
	certs := s.certifier()
	if err := cmp.Or(s.state.readHosts(ctx), certs.openAuthority(ctx)); err != nil {
		return out, err
	}
	if a := certs.authority; a != nil {
		out.Authority, out.Expires = a.Dir, &a.Cert.NotAfter
		certs.checkAuthority(&out)
	}
	for _, v := range s.hosts.servers {
		if _, ok := s.state.found[v.Name]; !ok {
			out.warn("%s cannot be reached", v.Name)
			continue
		}
		row := s.state.tlsOf(v)
		if !out.Managed && s.state.found[v.Name].usesManaged() || out.Managed && row.Between != "TLS" && len(s.hosts.servers) > 1 {
			out.warn("%s is not as the inventory says: zkctl install", v.Name)
		}
		check := certs.checkOwnFiles
		if out.Managed {
			check = certs.checkManagedFiles
		}
		warnings := len(out.Warnings)
		if err := check(ctx, &out, &row, v); err != nil {
			return out, err
		}
		if len(out.Warnings) == warnings && row.Expires != nil && tlsplan.HasInvalidCertificate(s.prober.status(ctx, v)) {
			out.warn("%s still uses a certificate that is not valid: zkctl status says which", v.Name)
		}
		out.Servers = append(out.Servers, row)
	}
	return out, nil
}

func (t *TLSStatus) warn(format string, args ...any) {
	t.Warnings = append(t.Warnings, fmt.Sprintf(format, args...))
}

// checkAuthority warns about the files of the authority.
func (cf *certifier) checkAuthority(out *TLSStatus) {
	a, now := cf.authority, cf.events.now()
	if authority.Due(a.Cert, now) {
		out.warn("the certificate authority expires on %s, and all certificates with it", tlsplan.Day(a.Cert.NotAfter))
	}
	if now.After(a.Cert.NotAfter) {
		out.warn("%s", newAuthority)
	} else if cf.canSign() != nil {
		out.warn("%s is not in %s, so certificates cannot be renewed from here", authority.KeyFile, a.Dir)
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
func (cf *certifier) checkManagedFiles(ctx context.Context, out *TLSStatus, row *ServerTLS, v inventory.Server) error {
	m := cf.hosts.machineOf(v.Name)
	if store, err := hostfile.Stat(ctx, m.host, storeOf(v)); err != nil || store == nil {
		if cf.state.found[v.Name].usesManaged() {
			row.Fault = storeOf(v) + " is missing"
		}
		out.warn("%s has no certificate: zkctl install", v.Name)
		return err
	}
	cert, fault, err := cf.storedCertificate(ctx, m, v)
	if err != nil {
		return err
	}
	file := path.Join(v.ManagedTLSDir(), authority.CertFile)
	trusted, err := hostfile.Read(ctx, m.host, file)
	switch {
	case err != nil:
		return err
	case cf.authority != nil && !bytes.Equal(trusted, cf.authority.CertPEM()):
		fault = file + " is not the certificate of the authority in " + cf.authority.Dir
	case fault == "" && !cf.authority.ValidFor(cert, tlsplan.Names(v)):
		fault = "it is not valid for " + strings.Join(tlsplan.Names(v), " and ")
	case fault == "" && cf.state.found[v.Name].usesManaged(): // the server's account must be able to read them
		c := candidate{v: v, program: v.Paths.Binary}
		if err := m.readReadiness(ctx, &c); err != nil {
			return err
		}
		if c.report.TLS && cf.events.now().Before(cert.NotAfter) {
			fault = c.report.Fault
		}
	}
	if row.Fault = fault; fault != "" {
		out.warn("the certificate of %s cannot be used (%s): %s", v.Name, fault, renewCommand)
		return nil
	}
	cf.checkExpiry(out, row, cert)
	return nil
}

// checkOwnFiles checks the keys and certificates of a server that zkctl did not create.
func (cf *certifier) checkOwnFiles(ctx context.Context, out *TLSStatus, row *ServerTLS, v inventory.Server) error {
	if found := cf.state.found[v.Name].conf.tls; found.Store == "" && found.Clients == "" {
		return nil
	}
	c := candidate{v: v, program: v.Paths.Binary}
	if err := cf.hosts.machineOf(v.Name).readReadiness(ctx, &c); err != nil {
		return err
	}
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
		out.warn("the certificate of %s cannot be used (%s): replace the file on that host", v.Name, row.Fault)
	}
	return nil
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
// life left. The servers use them without a restart.
func (s *Session) PlanCertificates(ctx context.Context, onlyDue bool) (Plan, error) {
	if !s.hosts.managedTLS() {
		return Plan{}, &problem.Problem{Op: "renew the certificates", Err: errors.New("zkctl does not manage them: the inventory does not set tls.managed"), Do: "zkctl tls enable"}
	}
	return s.plan(ctx, job{steps: []step{{certificateStep, eachServer((*planner).certificate)}}, mode: mode{rotates: true, renewAll: !onlyDue}})
}
