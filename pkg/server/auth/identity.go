package auth

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"unicode/utf16"

	"github.com/zkctl/zkctl/internal/hostname"
	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// A Peer is a client as the network identifies it.
type Peer struct {
	// IP is its address.
	IP string
	// Certificates is its verified certificate chain, leaf first; nil without a
	// certificate.
	Certificates []*x509.Certificate
}

// ErrOtherEnsemble means that a client expects another ensemble. It gets no answer, so that
// it tries another server (EnsembleAuthenticationProvider.java).
var ErrOtherEnsemble = errors.New("the client expects an ensemble with another name")

// Identify returns the first identities of a connection: the address, and the subject of
// the client's certificate. If the subject cannot be decoded, it returns an error, and the
// client must not be served.
func (p *Policy) Identify(peer Peer) ([]proto.ID, error) {
	ids := []proto.ID{{Scheme: "ip", ID: address(peer.IP)}}
	if len(peer.Certificates) == 0 {
		return ids, nil
	}
	more, err := p.certificateIDs(peer)
	return Add(ids, more...), err
}

// SchemeEnsemble is the scheme with which clients send the name of the ensemble that they
// expect.
const SchemeEnsemble = "ensemble"

// HasEnsembleName reports whether the configuration has names of the ensemble.
func (p *Policy) HasEnsembleName() bool { return p.cfg.EnsembleNames != nil }

// Authenticate returns the identities for an auth packet. Its error is [ErrOtherEnsemble],
// or wraps [proto.ErrAuthFailed].
func (p *Policy) Authenticate(scheme string, data []byte, peer Peer) ([]proto.ID, error) {
	if !p.Offers(scheme) {
		return nil, fmt.Errorf("%w: unknown scheme %q; available: %s", proto.ErrAuthFailed, secret.Scheme(scheme), p.names())
	}
	switch {
	case scheme == "ip":
		return []proto.ID{{Scheme: "ip", ID: address(peer.IP)}}, nil
	case scheme == "digest" && data != nil:
		return p.digestIDs(data), nil
	case scheme == "x509" && len(peer.Certificates) > 0:
		return p.certificateIDs(peer)
	case scheme == SchemeEnsemble:
		if len(data) > 0 && p.cfg.EnsembleNames != nil && !slices.Contains(p.cfg.EnsembleNames, string(data)) {
			return nil, ErrOtherEnsemble
		}
		return nil, nil
	}
	return nil, proto.ErrAuthFailed // sasl has a separate request
}

// certificateIDs returns the identities of a client with a certificate
// (X509AuthenticationProvider.java).
func (p *Policy) certificateIDs(peer Peer) ([]proto.ID, error) {
	name, err := DistinguishedName(peer.Certificates[0].RawSubject)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", proto.ErrAuthFailed, err)
	}
	id := proto.ID{Scheme: "x509", ID: name}
	if name == p.cfg.X509SuperUser && name != "" {
		return []proto.ID{{Scheme: "super", ID: name}, id}, nil
	}
	return []proto.ID{id}, nil
}

// User returns the name of an identity for whoAmI. It never contains the hash of a
// password, and is empty for schemes that are not available (AuthUtil.java).
func (p *Policy) User(id proto.ID) string {
	switch {
	case !p.Offers(id.Scheme):
		return ""
	case id.Scheme == "digest":
		user, _, _ := strings.Cut(id.ID, ":")
		return user
	}
	return id.ID
}

// Add returns ids with more identities, without duplicates. The order is that of Apache's
// server, which is visible in whoAmI and when "auth" is expanded: the order of a hash
// table, see [bucket]. It is correct for up to eleven identities. The slice ids is not
// changed.
func Add(ids []proto.ID, more ...proto.ID) []proto.ID {
	out := slices.Clone(ids)
	for _, id := range more {
		if !slices.Contains(out, id) {
			out = append(out, id)
		}
	}
	size := int32(16)
	for len(out) > int(size)/4*3-1 {
		size *= 2
	}
	slices.SortStableFunc(out, func(a, b proto.ID) int { return cmp.Compare(bucket(a, size), bucket(b, size)) })
	return out
}

// bucket returns the index of id in Java's ConcurrentHashMap with size buckets.
//
// Source: the documentation of ConcurrentHashMap, String.hashCode, and the hashCode that
// jute generates (Id.java).
func bucket(id proto.ID, size int32) int32 {
	h := (17*37+javaHash(id.Scheme))*37 + javaHash(id.ID)
	return (h ^ int32(uint32(h)>>16)) & (size - 1)
}

func javaHash(s string) int32 {
	var h int32
	for _, unit := range utf16.Encode([]rune(s)) {
		h = 31*h + int32(unit)
	}
	return h
}

// address formats an IP address like Java: IPv6 with all eight groups, without leading
// zeros.
func address(ip string) string {
	a, err := netip.ParseAddr(ip)
	if err != nil || a.Unmap().Is4() {
		return ip
	}
	return hostname.JavaIPv6(a)
}
