package install

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/authority"
	"github.com/zkctl/zkctl/pkg/install/internal/tlsplan"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// renewInTurn renews the certificates of running servers, which read them without a restart. It does so for one server
// after another, and stops at the first that fails. It comes before all restarts, which need valid certificates.
func (r *roller) renewInTurn(ctx context.Context, plan Plan) {
	var renewed []string
	for i, h := range plan.Hosts {
		for _, c := range h.Changes {
			if !c.alone || r.results[i].err != nil {
				continue
			}
			if err := r.changeOne(ctx, r.hosts.machines[i], c); err != nil {
				r.results[i].fail(err)
				return
			}
			r.results[i].done(c.What)
			renewed = append(renewed, c.Server)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, reloadPatience)
	defer cancel()
	for _, v := range r.hosts.servers {
		if slices.Contains(renewed, v.Name) { // if it keeps reporting an invalid one, the next check says so
			_ = r.prober.until(ctx, func() bool { return !tlsplan.HasInvalidCertificate(r.prober.status(ctx, v)) })
		}
	}
}

// formerStoreScript keeps copies of the files in its arguments after $2, puts them back, or removes them, as $1 says. $2
// ends the names of the copies.
const formerStoreScript = `do=$1 tag=$2; shift 2
for f; do
  kept=${f%/*}/.${f##*/}$tag
  case $do in
    keep) [ ! -f "$f" ] || cp -p "$f" "$kept" ;;
    back) [ ! -f "$kept" ] || mv -f "$kept" "$f" ;;
    *) rm -f "$kept" ;;
  esac || exit 1
done`

// recertify gives a running server a new key and certificate. If it cannot use them, it gets the former ones back.
func (cf *signer) recertify(ctx context.Context, m *machine, v inventory.Server, put certificateSource) error {
	former := func(ctx context.Context, do string) error {
		return m.run(ctx, "/bin/sh", "-c", formerStoreScript, "sh", do, transport.TemporaryTag+"former", storeOf(v), path.Join(v.ManagedTLSDir(), authority.ServerCertFile))
	}
	if err := former(ctx, "keep"); err != nil {
		return err
	}
	err := cf.certify(ctx, m, v, put)
	cancelled := ctx.Err() != nil
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lockGrace)
	defer cancel()
	if err == nil || cancelled {
		return errors.Join(err, former(ctx, "remove"))
	}
	if backErr := former(ctx, "back"); backErr != nil {
		return errors.Join(err, backErr)
	}
	return fmt.Errorf("%w\n%s: its former key and certificate were put back", err, v.Name)
}
