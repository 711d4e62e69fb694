package quorum

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"strings"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// The first message on a connection of the election port has one of these forms
// (QuorumCnxManager.java):
//
//	3.4   long sid
//	V1    long -65536 | long sid | int n | n bytes "host:port"
//	V2    long -65535 | long sid | int n | n bytes "host:port|host:port..."
//
// Then both sides send frames: int length | notification.
const (
	greetingV1 int64 = -65536
	greetingV2 int64 = -65535

	maxGreeting = 2048   // maximum size of the addresses in bytes
	maxFrame    = 524288 // maximum size of a notification in bytes
)

// anonymousSid is the sid that an observer without a number sends.
const anonymousSid = math.MaxInt64

// A greeting is the first message on a connection of the election port.
type greeting struct {
	sid       int64
	addresses []string // host:port at which the sender can be dialed; empty in the 3.4 form
}

// append appends the greeting to b. Without addresses it uses the 3.4 form, so that the
// receiver uses the address in its own configuration.
func (g greeting) append(b []byte) []byte {
	if len(g.addresses) == 0 {
		return jute.AppendLong(b, g.sid)
	}
	return jute.AppendString(jute.AppendLong(jute.AppendLong(b, greetingV1), g.sid), g.addresses[0])
}

// errWho means that a connection begins with the question of address.go.
var errWho = errors.New("it only asks which process this is")

// readGreeting reads a greeting in any form. It does not read beyond its end.
func readGreeting(r io.Reader) (greeting, error) {
	var b [20]byte
	if _, err := io.ReadFull(r, b[:8]); err != nil {
		return greeting{}, err
	}
	version := int64(binary.BigEndian.Uint64(b[:]))
	switch {
	case version >= 0:
		return greeting{sid: version}, nil
	case version == whoMark:
		return greeting{}, errWho
	case version != greetingV1 && version != greetingV2:
		return greeting{}, fmt.Errorf("%w: greeting of unknown version %d", errWire, version)
	}
	if _, err := io.ReadFull(r, b[8:]); err != nil {
		return greeting{}, noEOF(err)
	}
	g := greeting{sid: int64(binary.BigEndian.Uint64(b[8:]))}
	n := int32(binary.BigEndian.Uint32(b[16:]))
	if g.sid < 0 || n < 1 {
		return greeting{}, fmt.Errorf("%w: greeting of server %d with an address of %d bytes", errWire, g.sid, n)
	}
	text, err := readBytes(r, n, maxGreeting)
	if err != nil {
		return greeting{}, fmt.Errorf("greeting of server %d: %w", g.sid, err)
	}
	g.addresses = usableAddresses(strings.Split(string(text), "|"))
	return g, nil
}

// usableAddresses returns the addresses that can be dialed: those with a port and a host
// that is not a wildcard.
func usableAddresses(addresses []string) []string {
	var usable []string
	for _, a := range addresses {
		host, port, err := net.SplitHostPort(a)
		if err == nil && host != "" && port != "" && !isWildcard(host) {
			usable = append(usable, a)
		}
	}
	return usable
}

// isWildcard reports whether host means all addresses of a machine.
func isWildcard(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || ip != nil && ip.IsUnspecified()
}

// errUnknownState is returned for a notification whose sender is in an unknown state. Such
// notifications are ignored.
var errUnknownState = errors.New("unknown server state")

// appendNotification appends a notification to b (FastLeaderElection.java, buildMsg):
//
//	int state | long leader | long zxid | long electionEpoch | long peerEpoch | int version | int n | n bytes of configuration
//
// The data of appendDatabase and appendIdentity follows, and after an identity a seal.
func appendNotification(b []byte, p zab.Packet, text string) []byte {
	start := len(b)
	b = jute.AppendInt(b, int32(p.Role))
	b = jute.AppendLong(b, int64(p.Vote.Leader))
	b = jute.AppendLong(b, int64(p.Vote.Zxid))
	b = jute.AppendLong(b, p.Vote.Round)
	b = jute.AppendLong(b, p.Vote.PeerEpoch)
	b = jute.AppendInt(b, int32(p.Version))
	b = appendIdentity(appendDatabase(jute.AppendString(b, text), p.Database), p.Sender)
	if p.Sender == nil {
		return b
	}
	return append(b[:start], seal(nil, b[start:])...)
}

// isVote reports whether the sender of a notification is looking for a leader.
func isVote(b []byte) bool {
	return len(b) >= 4 && binary.BigEndian.Uint32(b) == uint32(zab.Looking)
}

// parseNotification parses a notification in any format that servers have ever sent: 28
// bytes (without peerEpoch), 40 bytes (3.4, whose version is ignored), or 44 bytes and
// more. It returns the configuration unparsed.
func parseNotification(b []byte) (p zab.Packet, text string, err error) {
	const short, medium = 28, 40
	if b, _, err = unseal(nil, b); err != nil {
		return zab.Packet{}, "", err
	}
	if len(b) < medium && len(b) != short {
		return zab.Packet{}, "", fmt.Errorf("%w: notification of %d bytes", errWire, len(b))
	}
	d := jute.NewDecoder(b)
	role := d.Int()
	p = zab.Packet{Kind: zab.Notification, Role: zab.Role(role)}
	p.Vote = zab.Vote{Leader: zab.Sid(d.Long()), Zxid: zab.Zxid(d.Long()), Round: d.Long()}
	p.Vote.PeerEpoch = p.Vote.Zxid.Epoch()
	if len(b) > short {
		p.Vote.PeerEpoch = d.Long()
	}
	if len(b) > medium {
		p.Version = int(d.Int())
	}
	if p.Version > 1 {
		n := d.Int()
		if n < 0 || int(n) > d.Len() {
			d.Fail("configuration of %d bytes, %d left", n, d.Len())
		} else {
			rest := d.Rest()
			text, p.Database, p.Sender = string(rest[:n]), databaseIn(rest[n:]), identityIn(afterDatabase(rest[n:]))
		}
	}
	if d.Err() != nil {
		return zab.Packet{}, "", fmt.Errorf("%w: notification: %w", errWire, d.Err())
	}
	if role < int32(zab.Looking) || role > int32(zab.Observing) {
		return zab.Packet{}, "", fmt.Errorf("%w %d", errUnknownState, role)
	}
	return p, text, nil
}
