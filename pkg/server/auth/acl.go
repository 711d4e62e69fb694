package auth

import (
	"slices"
	"strings"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// Allowed reports whether a client with these identities has perm, or one of its bits, on a
// znode with this ACL. An empty ACL permits everything.
func (p *Policy) Allowed(acl []proto.ACL, perm int32, ids []proto.ID) bool {
	if p.cfg.SkipACL || len(acl) == 0 || isSuper(ids) {
		return true
	}
	for i := range acl {
		e := &acl[i]
		if e.Perms&perm != 0 && (isAnyone(e.ID) || p.matches(e.ID, ids)) {
			return true
		}
	}
	return false
}

// Check is Allowed with an error as its result: nil or [proto.ErrNoAuth].
func (p *Policy) Check(acl []proto.ACL, perm int32, ids []proto.ID) error {
	if p.Allowed(acl, perm, ids) {
		return nil
	}
	return proto.ErrNoAuth
}

// Unlimited reports whether a client with these identities is served, and no ACL applies to it.
func (p *Policy) Unlimited(ids []proto.ID) bool {
	return (p.cfg.SkipACL || isSuper(ids)) && p.Suffices(ids)
}

func isSuper(ids []proto.ID) bool {
	for i := range ids {
		if ids[i].Scheme == "super" {
			return true
		}
	}
	return false
}

func isAnyone(id proto.ID) bool { return id.Scheme == "world" && id.ID == "anyone" }

// matches reports whether an ACL's id matches one of ids. An id of an unavailable scheme
// matches no client.
func (p *Policy) matches(id proto.ID, ids []proto.ID) bool {
	s, ok := p.schemes[id.Scheme]
	if !ok {
		return false
	}
	for i := range ids {
		if ids[i].Scheme == id.Scheme && s.matches(ids[i].ID, id.ID) {
			return true
		}
	}
	return false
}

// maxEntries limits the entries of an ACL. Earlier releases cannot read a snapshot with more.
const maxEntries = 1 << 16

// Fix returns the ACL to store for the one in a create or setACL request. It removes
// duplicates, and then replaces "auth" by the client's own identities. It returns
// [proto.ErrInvalidACL] if an id is invalid for its scheme.
func (p *Policy) Fix(acl []proto.ACL, ids []proto.ID) ([]proto.ACL, error) {
	if len(acl) == 0 {
		return nil, proto.ErrInvalidACL
	}
	if len(acl) == 1 && isAnyone(acl[0].ID) {
		return acl, nil
	}
	out := make([]proto.ACL, 0, len(acl))
	seen := make(map[proto.ACL]bool)
	for _, e := range acl {
		if seen[e] {
			continue
		}
		seen[e] = true
		s, offered := p.schemes[e.ID.Scheme]
		switch {
		case isAnyone(e.ID), offered && s.valid(e.ID.ID):
			out = append(out, e)
		case e.ID.Scheme == "auth":
			n := len(out)
			if out = p.appendCreators(out, e.Perms, ids); n == len(out) {
				return nil, proto.ErrInvalidACL
			}
		default:
			return nil, proto.ErrInvalidACL
		}
		if len(out) > maxEntries {
			return nil, proto.ErrInvalidACL
		}
	}
	return out, nil
}

// appendCreators appends an entry for each identity whose scheme is a creator.
func (p *Policy) appendCreators(out []proto.ACL, perms int32, ids []proto.ID) []proto.ACL {
	for _, id := range ids {
		if p.schemes[id.Scheme].creator && !p.standsForUser(id, ids) {
			out = append(out, proto.ACL{Perms: perms, ID: id})
		}
	}
	return out
}

// Mask returns the ACL that getACL shows to a client without ADMIN: the hashes of digests
// are replaced by x (CVE-2019-0201).
func Mask(acl []proto.ACL) []proto.ACL {
	out := slices.Clone(acl)
	for i, e := range out {
		if user, _, ok := strings.Cut(e.ID.ID, ":"); ok && e.ID.Scheme == "digest" {
			out[i].ID.ID = user + ":x"
		}
	}
	return out
}
