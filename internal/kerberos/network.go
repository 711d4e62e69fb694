package kerberos

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/messages"

	"github.com/zkctl/zkctl/internal/lists"
)

// ErrUnreachable means that no KDC answered. A later attempt may succeed.
var ErrUnreachable = errors.New("no KDC answers")

const (
	kdcTimeout = 5 * time.Second        // for all KDCs of a realm together
	kdcStagger = 300 * time.Millisecond // after this time, the next KDC is asked too
	maxAnswer  = 1 << 20
)

// A route is a way to a KDC.
type route struct{ network, address string }

// routes returns the KDCs of a realm, first over TCP, then over UDP.
func (c *Config) routes(ctx context.Context, realm string) ([]route, error) {
	addresses := lists.Flat(c.values["realms "+realm+" kdc"], strings.Fields)
	if len(addresses) == 0 && c.usesDNS() {
		_, records, err := net.DefaultResolver.LookupSRV(ctx, "kerberos", "tcp", realm+".")
		if failure, ok := errors.AsType[*net.DNSError](err); ok && !failure.IsNotFound {
			return nil, fmt.Errorf("%w for the realm %s: %s lists none, and %w", ErrUnreachable, realm, c.name, err)
		}
		for _, r := range records {
			addresses = append(addresses, net.JoinHostPort(r.Target, strconv.Itoa(int(r.Port))))
		}
	}
	var routes []route
	for _, network := range []string{"tcp", "udp"} {
		for _, a := range addresses {
			if a = strings.TrimPrefix(a, network+"/"); strings.Contains(a, "/") {
				continue // for the other network, or the URL of a proxy
			}
			if _, _, err := net.SplitHostPort(a); err != nil {
				a = net.JoinHostPort(strings.Trim(a, "[]"), "88")
			}
			routes = append(routes, route{network, a})
		}
	}
	if len(routes) == 0 {
		return nil, fmt.Errorf("no KDC is known for the realm %s: add kdc = HOST for it to [realms] in %s", realm, c.name)
	}
	return routes, nil
}

// ask returns the first answer of a KDC of the realm. If that is an error, it is a [*refusal].
func (c *Config) ask(ctx context.Context, realm string, request []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, kdcTimeout)
	defer cancel()
	routes, err := c.routes(ctx, realm)
	if err != nil {
		return nil, err
	}
	type result struct {
		answer []byte
		err    error
	}
	results := make(chan result, len(routes))
	var first error
	for started, failed := 0, 0; failed < len(routes); {
		var next <-chan time.Time
		if started < len(routes) {
			go func(r route) {
				answer, err := r.ask(ctx, request)
				results <- result{answer, err}
			}(routes[started])
			started++
			next = time.After(kdcStagger)
		}
		select {
		case <-next:
		case r := <-results:
			if _, refused := errors.AsType[*refusal](r.err); refused || r.err == nil {
				return r.answer, r.err
			}
			if failed++; first == nil {
				first = r.err
			}
		}
	}
	return nil, fmt.Errorf("%w for the realm %s: %w", ErrUnreachable, realm, first)
}

func (r route) ask(ctx context.Context, request []byte) (answer []byte, err error) {
	defer contain(&err, "the answer of "+r.address)
	conn, err := new(net.Dialer).DialContext(ctx, r.network, r.address)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	if r.network == "udp" {
		answer, err = askDatagram(conn, request)
	} else {
		answer, err = askStream(conn, request)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", r.address, err)
	}
	var e messages.KRBError
	switch {
	case e.Unmarshal(answer) != nil:
		return answer, nil
	case e.ErrorCode == errorcode.KRB_ERR_RESPONSE_TOO_BIG || e.ErrorCode == errorcode.KDC_ERR_SVC_UNAVAILABLE:
		return nil, fmt.Errorf("%s: %s", r.address, errorcode.Lookup(e.ErrorCode))
	}
	return nil, &refusal{e.ErrorCode, e.EData}
}

func askDatagram(conn net.Conn, request []byte) ([]byte, error) {
	if _, err := conn.Write(request); err != nil {
		return nil, err
	}
	answer := make([]byte, 64<<10)
	n, err := conn.Read(answer)
	return answer[:n], err
}

func askStream(conn net.Conn, request []byte) ([]byte, error) {
	if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(request))), request...)); err != nil {
		return nil, err
	}
	var head [4]byte
	if _, err := io.ReadFull(conn, head[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(head[:])
	if size > maxAnswer {
		return nil, errors.New("the answer is not that of a KDC")
	}
	answer := make([]byte, size)
	_, err := io.ReadFull(conn, answer)
	return answer, err
}

// A refusal is an error that a KDC has sent.
type refusal struct {
	code int32
	data []byte
}

func (r *refusal) Error() string {
	switch r.code {
	case errorcode.KDC_ERR_C_PRINCIPAL_UNKNOWN:
		return "the KDC does not know this principal: check its spelling, and the case of its letters"
	case errorcode.KDC_ERR_S_PRINCIPAL_UNKNOWN:
		return "the KDC does not know this service: address the server by the host name in its principal, or name the principal"
	case errorcode.KDC_ERR_PREAUTH_FAILED:
		return errWrongKey.Error()
	case errorcode.KRB_AP_ERR_SKEW:
		return "clock skew: the clocks of this machine and the KDC differ too much: synchronize them"
	case errorcode.KRB_AP_ERR_TKT_EXPIRED:
		return "the KDC says that the ticket has expired: run kinit"
	}
	return "the KDC refuses: " + errorcode.Lookup(r.code)
}
