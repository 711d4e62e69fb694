package auth

import (
	"slices"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// HostOperator returns the identity of root and of the server's account on its host. It is a super user, and is served
// whatever schemes are enforced. No login on the client port gives it.
func HostOperator() proto.ID { return proto.ID{Scheme: "super", ID: "host operator"} }

// Verified reports whether the server has checked a password, a ticket, a certificate or its token for one of the
// identities. Anybody can have an identity of the schemes digest and ip.
func Verified(ids []proto.ID) bool {
	return slices.ContainsFunc(ids, func(id proto.ID) bool { return id.Scheme == "super" || id.Scheme == "sasl" || id.Scheme == "x509" })
}

// Granted returns the permissions that an ACL gives to the identities by name. Those of world:anyone do not count, nor
// does skipACL, with which anybody can write any ACL.
func (p *Policy) Granted(acl []proto.ACL, ids []proto.ID) (perms int32) {
	for _, e := range acl {
		if !p.cfg.SkipACL && p.matches(e.ID, ids) {
			perms |= e.Perms
		}
	}
	return perms
}
