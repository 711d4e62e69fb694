package probe

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/roll"
)

// CheckClients returns a [roll.ShutOutError] if clients cannot connect to a running server. It tries from this machine first.
// A firewall may allow only SSH from here, so it then tries the server's client address from its machine m, and from others.
func CheckClients(ctx context.Context, m *Host, others []*Host, v inventory.Server) error {
	if !m.Local && NamesLoopback(v.ClientAddress) { // it was asked where its clients connect
		return nil
	}
	status := Ask(ctx, DirectTimeout, v, clientEndpoint(v))
	var untrusted *tls.CertificateVerificationError
	switch {
	case status.State != fourletter.Unreachable:
		return nil
	case v.TLS.CA != "" && errors.As(status.Err, &untrusted):
		return &roll.ShutOutError{Endpoint: clientEndpoint(v), Why: untrusted.Err.Error(), Do: "give the server a valid certificate for " + v.ClientAddress + " that the authority in " + v.TLS.CA + " has signed"}
	}
	for range 2 { // one lost packet must not end a roll
		if openFromHosts(ctx, m, others, v) {
			return nil
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	key, bind := ClientBinding(v)
	if bind == "" {
		return &roll.ShutOutError{Endpoint: clientEndpoint(v), Why: "the server answers only on its own host",
			Do: "check clientAddress in the inventory, " + key + " in " + v.ConfigFile() + ", and the firewall"}
	}
	return &roll.ShutOutError{Endpoint: clientEndpoint(v), Why: fmt.Sprintf("with %s=%s, the server listens only there", key, bind),
		Do: fmt.Sprintf("remove %s from the inventory; if clients are meant to use %s, set the host's clientAddress to that", key, bind)}
}

// openFromHosts reports whether one of the hosts can connect to the client port of a server at its client address.
func openFromHosts(ctx context.Context, own *Host, others []*Host, v inventory.Server) bool {
	_, bind := ClientBinding(v)
	port, _ := v.ClientPort()
	addresses := []string{v.ClientAddress}
	if bind == "" && v.Address != v.ClientAddress && !NamesLoopback(v.Address) {
		addresses = append(addresses, v.Address) // behind NAT, only the clients may reach the client address
	}
	onlyLoopback := NamesLoopback(bind)
	if own.Resolve != nil { // Debian resolves a host's own name to 127.0.1.1
		onlyLoopback = onlyLoopback || own.Resolve(bind).IsLoopback()
	}
	if !onlyLoopback || NamesLoopback(v.ClientAddress) {
		if open, known := own.connects(ctx, addresses, port); open || !known {
			return true
		}
	}
	if NamesLoopback(v.ClientAddress) {
		return false
	}
	return slices.ContainsFunc(others[:min(len(others), 2)], func(m *Host) bool {
		open, _ := m.connects(ctx, addresses, port)
		return open
	})
}

// connects reports whether the machine can connect to a port at one of the addresses. known is false if the machine lacks
// the programs to try it.
func (m *Host) connects(ctx context.Context, addresses []string, port int) (open, known bool) {
	if m.Local {
		return slices.ContainsFunc(addresses, func(a string) bool {
			conn, err := (&net.Dialer{Timeout: Timeout}).DialContext(ctx, "tcp", net.JoinHostPort(a, strconv.Itoa(port)))
			if err == nil {
				conn.Close()
			}
			return err == nil
		}), true
	}
	argv := []string{"/bin/sh", "-c", Script, "sh"}
	for _, a := range addresses {
		argv = append(argv, a, strconv.Itoa(port))
	}
	out, _ := m.Output(ctx, argv...) // a host that does not answer has not connected
	return slices.Contains(strings.Fields(out), "open"), strings.TrimSpace(out) != "unable"
}

// Script tries to connect to each "host port" of its arguments, all in parallel. Both "open" and "refused" mean that the
// host can be reached.
const Script = `command -v bash >/dev/null && command -v timeout >/dev/null || { echo unable; exit 0; }
while [ $# -gt 1 ]; do
  ( out=$(timeout 3 bash -c 'exec 3<>"/dev/tcp/$0/$1"' "$1" "$2" 2>&1); s=$?
    case "$s $out" in
      "0 "*) r=open;; 124*) r="no answer within 3s";; *[Rr]"efused"*) r=refused;; *) r=${out##*: };;
    esac; printf '%s %s %s\n' "$1" "$2" "$(printf %s "$r" | tr '\n' ' ')" ) &
  shift 2
done; wait`
