package install

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/tlsconf"
)

// An ownStore has the operator's own key and certificates for a server.
type ownStore struct {
	chain []*x509.Certificate
	text  []byte // of the key store on the host; secret
}

// readOwnAuthorities reads the file that tls.servers.authorities names.
func (cf *certifier) readOwnAuthorities() (err error) {
	if cf.ownAuthorities, err = (tlsconf.Files{CA: cf.hosts.servers[0].TLS.Servers.Authorities}).Authorities(); err != nil {
		return &problem.Problem{Op: "read the authorities of the servers", Err: err, Do: "name a PEM file on this machine with tls.servers.authorities"}
	}
	return nil
}

// readOwn reads and checks the files that tls.servers names for a server.
func (cf *certifier) readOwn(v inventory.Server) (ownStore, error) {
	files := v.TLS.Servers
	fail := func(err error) (ownStore, error) {
		return ownStore{}, &problem.Problem{Op: "read the certificate of", On: v.Name, Err: err, Do: "name PEM files on this machine with cert, key and keyPasswordFile under tls.servers"}
	}
	pair, err := tlsconf.Files{Cert: files.Cert, Key: files.Key, KeyPasswordFile: files.KeyPasswordFile}.Certificate()
	if err != nil {
		return fail(err)
	}
	chain, err := x509.ParseCertificates(slices.Concat(pair.Certificate...))
	if err != nil {
		return fail(err)
	}
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		return fail(err)
	}
	text := append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), authority.EncodeCerts(chain)...)
	return ownStore{chain, text}, tlsplan.CheckOwn(v, chain, cf.ownAuthorities, cf.events.now())
}

// prepareOwn is [certifier.prepare] for the operator's own certificates. It reads only those of the chosen servers.
func (cf *certifier) prepareOwn(ctx context.Context) error {
	if err := cf.readOwnAuthorities(); err != nil {
		return err
	}
	cf.own = make(map[string]ownStore)
	var errs []error
	now := cf.events.now()
	for _, v := range cf.hosts.servers {
		if !cf.hosts.chosen(v) {
			continue
		}
		store, err := cf.readOwn(v)
		if cf.own[v.Name], errs = store, append(errs, err); err == nil && authority.Due(store.chain[0], now) {
			cf.notes = append(cf.notes, fmt.Sprintf("%s expires on %s: put a new certificate there, and run zkctl tls rotate", v.TLS.Servers.Cert, tlsplan.Day(store.chain[0].NotAfter)))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	servers, err := cf.holders(ctx, true)
	if err != nil {
		return err
	}
	if err := tlsplan.CheckTrust(servers, cf.ownAuthorities, ownSteps(cf.hosts.servers[0].TLS), now); err != nil {
		return err
	}
	cf.noteClients(servers)
	return tlsplan.CheckAway(servers, cf.ownAuthorities, cf.awayServers(), now)
}

// isOn reports whether a server has this store on its host. It does not read the key from there.
func (o ownStore) isOn(ctx context.Context, m *machine, v inventory.Server) (bool, error) {
	if info, err := hostfile.Stat(ctx, m.host, storeOf(v)); err != nil || info == nil {
		return false, err
	}
	sum, err := m.host.SHA256(ctx, storeOf(v))
	if err != nil || sum != fmt.Sprintf("%x", sha256.Sum256(o.text)) {
		return false, err
	}
	public, err := m.certificate(ctx, v)
	return o.chain[0].Equal(public), err
}

// ownCertificate plans the copy of the operator's key and certificate to a server.
func (p *planner) ownCertificate(ctx context.Context, v inventory.Server) error {
	own := p.certs.own[v.Name]
	user, group := p.m.owner(v)
	secret := transport.FileMeta{Mode: 0o600, Owner: user, Group: group}
	there, err := own.isOn(ctx, p.m, v)
	if err != nil {
		return err
	}
	if there {
		info, err := p.stat(ctx, storeOf(v))
		if info != nil {
			p.meta(v.Name, storeOf(v), *info, secret)
		}
		return err
	}
	what := fmt.Sprintf("copy the certificate in %s and its key to %s (it expires on %s)", v.TLS.Servers.Cert, storeOf(v), tlsplan.Day(own.chain[0].NotAfter))
	p.newCertificate(v, what, func(ctx context.Context, v inventory.Server) ([]byte, error) {
		if err := p.certs.checkAccepted(ctx, v); err != nil {
			return nil, err
		}
		if err := p.m.host.WriteFile(ctx, storeOf(v), own.text, secret); err != nil {
			return nil, err
		}
		public := authority.EncodeCerts(own.chain)
		return public, p.m.host.WriteFile(ctx, path.Join(v.ManagedTLSDir(), authority.ServerCertFile), public, transport.FileMeta{Mode: 0o644, Owner: user, Group: group})
	})
	return nil
}

// checkAccepted returns an error if a running server would refuse the new certificate of another one that runs. This happens if
// the run has failed to give it a new authority.
func (cf *certifier) checkAccepted(ctx context.Context, v inventory.Server) error {
	if !cf.state.found[v.Name].reloads(v) {
		return nil
	}
	for _, o := range cf.hosts.servers {
		if !cf.state.found[o.Name].reloads(o) {
			continue
		}
		trusted, err := cf.trustedBy(ctx, o)
		if err != nil {
			return err
		}
		if tlsplan.Root(cf.own[v.Name].chain, trusted, cf.events.now()) == nil {
			return &problem.Problem{Op: "change the certificate of", On: v.Name, Err: fmt.Errorf("%s does not trust its authority yet", o.Name), Do: "run the command again"}
		}
	}
	return nil
}
