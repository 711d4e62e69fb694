package spec

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net/netip"
	"time"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/server/tlsconf"
)

// Timeout limits a request to a server. DirectTimeout is used instead if there is no connection to its host.
const (
	Timeout       = 3 * time.Second
	DirectTimeout = time.Second
)

// LocalEndpoint returns the host:port at which a server is reached from its own machine.
func LocalEndpoint(v inventory.Server) string {
	port, _ := v.ClientPort()
	return route.OnHost(v, port)
}

// ClientBinding returns the key of zoo.cfg that binds the server's client port to an address, and that address. The
// address is "" if the inventory lets the server listen on all.
func ClientBinding(v inventory.Server) (key, address string) { return route.ClientBinding(v) }

// IsLoopback reports whether an address is one of the loopback interface.
func IsLoopback(address string) bool {
	a, err := netip.ParseAddr(address)
	return err == nil && a.IsLoopback()
}

// TLSFiles returns the TLS settings for requests to a server. The server's certificate must be valid for the address
// that clients use, even if the request comes from the server's own machine.
func TLSFiles(v inventory.Server) tlsconf.Files {
	t := v.TLS
	return tlsconf.Files{
		CA: t.CA, Cert: t.Cert, Key: t.Key, KeyPasswordFile: t.KeyPasswordFile, ServerName: cmp.Or(t.ServerName, v.ClientAddress), Insecure: t.Insecure(),
	}
}

// ClientTLS returns the TLS configuration for requests to a server, or nil if they do not use TLS.
func ClientTLS(v inventory.Server) (*tls.Config, error) {
	if _, secure := v.ClientPort(); !secure {
		return nil, nil
	}
	return TLSFiles(v).Config()
}

// Until is the one way to wait. It calls is at every interval until that returns true, ctx ends, or limit has passed; 0 is no limit.
// The limit never cuts a call short, so after a timeout the caller still has a real answer.
func Until(ctx context.Context, limit, interval time.Duration, is func() bool) error {
	began, tick := time.Now(), time.NewTicker(interval)
	defer tick.Stop()
	for !is() {
		if limit > 0 && time.Since(began) >= limit {
			return errors.New("timed out")
		}
		select {
		case <-ctx.Done():
			if err := context.Cause(ctx); !errors.Is(err, context.DeadlineExceeded) {
				return err
			}
			return errors.New("timed out")
		case <-tick.C:
		}
	}
	return nil
}

// NoAnswer is the result that [Script] prints for an attempt that ran out of time.
const NoAnswer = "no answer within 3s"

// Script tries to connect to each "host port" of its arguments, at each address of the host as a server does, all in parallel.
// It prints "host port result", the address, and the output of route_to for it, with tabs between the three.
const Script = hostfact.Addresses + hostfact.Route + `export LC_ALL=C
command -v timeout >/dev/null || { echo unable; exit 0; }
if command -v bash >/dev/null; then
  connect() { timeout 3 bash -c 'exec 3<>"/dev/tcp/$0/$1"' "$1" "$2"; }
elif busybox nc --help 2>&1 | grep -q -e '-e PROG'; then
  connect() { timeout 3 busybox nc "$1" "$2" -e true; } # some builds do not report a refusal
else
  echo unable; exit 0
fi
knock() {
  out=$(connect "$3" "$2" 2>&1 </dev/null)
  case "$? $out" in
    "0 "*) r=open ;; 124*|143*) r="` + NoAnswer + `" ;; "1 "|*[Rr]efused*) r=refused ;; *) r=${out##*: } ;;
  esac
  printf '%s %s %s\t%s\t%s\n' "$1" "$2" "$(printf %s "$r" | tr '\n' ' ')" "$3" "$([ "$r" = open ] || route_to "$3")"
}
while [ $# -gt 1 ]; do
  ( all=$(addresses "$1"); for a in ${all:-"$1"}; do knock "$1" "$2" "$a" & done; wait ) &
  shift 2
done; wait`
