package action

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/fileattr"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/gather/live"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/host/lock"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// ReloadPatience limits how long a server may take to use a new certificate.
const ReloadPatience = 30 * time.Second

// A CertificateSource puts a new key and certificate on the host of a server, and returns the certificate in PEM.
type CertificateSource func(context.Context, *gather.Machine, inventory.Server) ([]byte, error)

// A Signer gives servers their keys and certificates.
type Signer struct {
	Live      *live.Prober
	Authority *authority.Authority // for managed TLS; nil if it does not exist yet
}

// Create lets a host create a key, and signs a certificate for it. The key does not leave the host.
func (cf *Signer) Create(ctx context.Context, m *gather.Machine, v inventory.Server) ([]byte, error) {
	request, err := serverFiles(ctx, m, v, "new-key", nil)
	if err != nil {
		return nil, err
	}
	others := lists.Filter(cf.Live.Hosts.Servers, func(o inventory.Server) bool { return !m.Has(o) })
	cert, err := cf.Authority.Sign(request, v.Name, tlsplan.Names(v), lists.Flat(others, tlsplan.Names))
	if err != nil {
		return nil, &problem.Problem{Op: "sign the certificate of", On: v.Name, Err: err}
	}
	_, err = serverFiles(ctx, m, v, "new-certificate", cert)
	return cert, err
}

// certify gives a server a new key and certificate, checks them on its host, and waits until it uses them.
func (cf *Signer) certify(ctx context.Context, m *gather.Machine, v inventory.Server, put CertificateSource) error {
	cert, err := put(ctx, m, v)
	if err != nil {
		return err
	}
	var found gather.FoundStore
	if err := m.Look(ctx, func(m *gather.Machine) { found = m.ReadStore(v, spec.StoreOf(v), "") }); err != nil {
		return err
	} else if fault := cmp.Or(found.Fault, found.Outdated(found.Now)); fault != "" {
		return &problem.Problem{Op: "create the certificate of", On: v.Name, Err: errors.New(fault), Do: "compare the clock of that host with the one here"}
	}
	if !cf.Live.State.Found[v.Name].Reloads(v) || cf.Live.State.RunningLevel(v) == tlsplan.Off {
		return nil // it reads the files when it starts
	}
	return cf.waitCertificate(ctx, v, cert)
}

// waitCertificate waits until a running server shows its new certificate to clients. It does not wait if the port cannot
// be reached.
func (cf *Signer) waitCertificate(ctx context.Context, v inventory.Server, text []byte) error {
	want, err := authority.ParseCert(text)
	if err != nil {
		return err
	}
	err = cf.waitHandshake(ctx, v, func(shown []*x509.Certificate, _ [][]byte) bool { return len(shown) == 0 || shown[0].Equal(want) })
	if err != nil {
		return &problem.Problem{Op: "renew the certificate of", On: v.Name, Err: fmt.Errorf("the server still uses the former one: %w", err),
			Do: "see " + driver.LogFile(v) + " on that host; zkctl restart -i hosts.yaml --only " + v.Name + " lets it read the new one"}
	}
	return nil
}

// waitHandshake waits until the result of [live.Prober.Handshake] is as wanted.
func (cf *Signer) waitHandshake(ctx context.Context, v inventory.Server, wanted func([]*x509.Certificate, [][]byte) bool) error {
	return cf.Live.Until(ctx, ReloadPatience, func() bool { return wanted(cf.Live.Handshake(ctx, v)) && ctx.Err() == nil })
}

// Giving returns the change that gives a server a new key and certificate. next may have a program that waits for its turn.
func (cf *Signer) Giving(v inventory.Server, next *Replacement, inUse bool, put CertificateSource) Action {
	return func(ctx context.Context, m *gather.Machine) error {
		v := v
		v.Paths.Binary = next.Newest(v.Paths.Binary) // the installed one may be too old for managed TLS
		if inUse {
			return cf.recertify(ctx, m, v, put)
		}
		return cf.certify(ctx, m, v, put)
	}
}

// Copying returns the source for the operator's own key store. It fails if a running server would refuse the certificate,
// because the run could not give that server a new authority.
func (cf *Signer) Copying(store []byte, chain []*x509.Certificate) CertificateSource {
	return func(ctx context.Context, m *gather.Machine, v inventory.Server) ([]byte, error) {
		found := cf.Live.State.Found
		for _, o := range cf.Live.Hosts.Servers {
			if !found[v.Name].Reloads(v) || !found[o.Name].Reloads(o) {
				continue
			}
			err := cf.Live.Hosts.ConnectedTo(o).Look(ctx, func(m *gather.Machine) {
				if tlsplan.Root(chain, m.Trusted(o, found[o.Name]), m.Events.Now()) == nil {
					m.Fail(&problem.Problem{Op: "change the certificate of", On: v.Name, Err: fmt.Errorf("%s does not trust its authority yet", o.Name), Do: "run the command again"})
				}
			})
			if err != nil {
				return nil, err
			}
		}
		public := authority.EncodeCerts(chain)
		return public, All(Write(spec.StoreOf(v), store, m.MetaFor(v, 0o600)), Write(path.Join(v.ManagedTLSDir(), authority.ServerCertFile), public, m.MetaFor(v, 0o644)))(ctx, m)
	}
}

// recertify gives a running server a new key and certificate. If it cannot use them, it gets the former ones back.
func (cf *Signer) recertify(ctx context.Context, m *gather.Machine, v inventory.Server, put CertificateSource) error {
	former := func(ctx context.Context, do string) error {
		return m.Run(ctx, transport.Script("save or restore the former certificate", formerStoreScript, do, transport.TemporaryTag+"former", spec.StoreOf(v), path.Join(v.ManagedTLSDir(), authority.ServerCertFile))...)
	}
	if err := former(ctx, "keep"); err != nil {
		return err
	}
	err := cf.certify(ctx, m, v, put)
	cancelled := ctx.Err() != nil
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lock.Grace)
	defer cancel()
	if err == nil || cancelled {
		return errors.Join(err, former(ctx, "remove"))
	}
	if backErr := former(ctx, "back"); backErr != nil {
		return errors.Join(err, backErr)
	}
	return fmt.Errorf("%w\n%s: its former key and certificate were put back", err, v.Name)
}

// writeTrust writes the authorities of a server, and waits until it uses them. It does not wait if the port cannot be reached
// from here, or if the server asks clients for no certificate.
func (cf *Signer) writeTrust(ctx context.Context, m *gather.Machine, v inventory.Server, trusted []*x509.Certificate) error {
	err := m.Host.WriteFile(ctx, path.Join(v.ManagedTLSDir(), authority.CertFile), authority.EncodeCerts(trusted), m.MetaFor(v, 0o644))
	if err != nil || !cf.Live.State.Found[v.Name].Reloads(v) {
		return err
	}
	set := func(names [][]byte) [][]byte {
		return slices.CompactFunc(slices.SortedFunc(slices.Values(names), bytes.Compare), bytes.Equal)
	}
	want := set(lists.Map(trusted, func(c *x509.Certificate) []byte { return c.RawSubject }))
	err = cf.waitHandshake(ctx, v, func(_ []*x509.Certificate, got [][]byte) bool {
		return len(got) == 0 || slices.EqualFunc(set(got), want, bytes.Equal)
	})
	if err != nil {
		return &problem.Problem{Op: "change the authorities of", On: v.Name, Err: fmt.Errorf("the server still uses the former ones: %w", err),
			Do: "see " + driver.LogFile(v) + " on that host; zkctl tls rotate --due repairs its key and certificate"}
	}
	return nil
}

// serverFiles runs a `zkctl server` command for the directory of managed TLS as the server's account, and returns its
// output.
func serverFiles(ctx context.Context, m *gather.Machine, v inventory.Server, verb string, input []byte) ([]byte, error) {
	argv := []string{v.Paths.Binary, "server", verb, v.ManagedTLSDir()}
	res, err := m.Host.Run(ctx, transport.Command{Argv: m.As(v, argv), Dir: "/", Stdin: bytes.NewReader(input)})
	return res.Stdout, m.Zkctl(v).Failed("create the certificate of", err)
}

// formerStoreScript keeps copies of the files in its arguments after $2, puts them back, or removes them, as $1 says. $2
// ends the names of the copies.
const formerStoreScript = fileattr.Script + `do=$1 tag=$2; shift 2
for f; do
  kept=${f%/*}/.${f##*/}$tag
  case $do in
    keep) [ ! -f "$f" ] || cp -p "$f" "$kept" ;;
    back) [ ! -f "$kept" ] || replace "$kept" "$f" ;;
    *) rm -f "$kept" ;;
  esac || exit 1
done`

// Trusting returns the change that writes the authorities of a server, as they are when it is made.
func (cf *Signer) Trusting(v inventory.Server, trusted func() []*x509.Certificate) Action {
	return func(ctx context.Context, m *gather.Machine) error { return cf.writeTrust(ctx, m, v, trusted()) }
}
