package install

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/internal/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/problem"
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
func (cf *certifier) prepareOwn() {
	if cf.fail(cf.readOwnAuthorities()) {
		return
	}
	cf.own = make(map[string]ownStore)
	var errs []error
	now := cf.events.now()
	for _, v := range cf.hosts.servers {
		if !cf.hosts.chosen(v) {
			continue
		}
		store, unfit := cf.readOwn(v)
		if cf.own[v.Name], errs = store, append(errs, unfit); unfit == nil && authority.Due(store.chain[0], now) {
			cf.notes = append(cf.notes, fmt.Sprintf("%s expires on %s: put a new certificate there, and run zkctl tls rotate", v.TLS.Servers.Cert, tlsplan.Day(store.chain[0].NotAfter)))
		}
	}
	if cf.fail(errors.Join(errs...)) {
		return
	}
	servers := cf.holders(true)
	if cf.fail(tlsplan.CheckTrust(servers, cf.ownAuthorities, ownSteps(cf.hosts.servers[0].TLS), now)) {
		return
	}
	cf.noteClients(servers)
	cf.fail(tlsplan.CheckAway(servers, cf.ownAuthorities, cf.awayServers(), now))
}

// isOn reports whether a server has this store on its host. It does not read the key from there.
func (o ownStore) isOn(m *machine, v inventory.Server) bool {
	return m.anyExists(storeOf(v)) && m.sum(storeOf(v)) == digest(o.text) && o.chain[0].Equal(m.certificate(v))
}

// ownCertificate plans the copy of the operator's key and certificate to a server.
func (p *planner) ownCertificate(v inventory.Server) {
	own := p.certs.own[v.Name]
	if own.isOn(p.m, v) {
		p.meta(v.Name, storeOf(v), p.m.metaFor(v, 0o600))
		return
	}
	what := fmt.Sprintf("copy the certificate in %s and its key to %s (it expires on %s)", v.TLS.Servers.Cert, storeOf(v), tlsplan.Day(own.chain[0].NotAfter))
	p.newCertificate(v, what, p.certs.copying(own.text, own.chain))
}
