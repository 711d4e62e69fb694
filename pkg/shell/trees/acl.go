package trees

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/acl"
	"github.com/zkctl/zkctl/pkg/client"
)

// parsePerms returns the permissions for letters of cdrwa, and false if there is another one.
func parsePerms(s string) (perms int32, ok bool) {
	for i := range len(s) {
		perm := acl.Perm(s[i])
		if perm&^perms == 0 { // unknown, or repeated
			return 0, false
		}
		perms |= perm
	}
	return perms, true
}

// parseACL reads what aclText wrote.
func parseACL(texts []string) ([]client.ACL, error) {
	list := make([]client.ACL, 0, len(texts))
	for _, s := range texts {
		scheme, rest, ok := strings.Cut(s, ":")
		i := strings.LastIndexByte(rest, ':')
		if !ok || scheme == "" || i < 0 {
			return nil, fmt.Errorf("%q is no entry of an ACL; want SCHEME:ID:PERMISSIONS, such as world:anyone:cdrwa", s)
		}
		perms, ok := parsePerms(rest[i+1:])
		if !ok {
			return nil, fmt.Errorf("%q has wrong permissions; want some of the letters cdrwa, each once", s)
		}
		list = append(list, client.ACL{Perms: perms, ID: client.ID{Scheme: scheme, ID: rest[:i]}})
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("an ACL needs at least one entry, such as world:anyone:cdrwa")
	}
	return list, nil
}

// sameACL reports whether two ACLs permit the same. The order of the entries has no meaning.
func sameACL(a, b []client.ACL) bool {
	return slices.Equal(sorted(a), sorted(b))
}

func sorted(list []client.ACL) []client.ACL {
	return slices.SortedFunc(slices.Values(list), func(a, b client.ACL) int {
		return cmp.Or(cmp.Compare(a.ID.Scheme, b.ID.Scheme), cmp.Compare(a.ID.ID, b.ID.ID), cmp.Compare(a.Perms, b.Perms))
	})
}

// hasIdentity reports whether an ACL has an entry for what a user typed: a scheme and an identity, such as world:anyone or
// digest:bob, and perhaps permissions that the entry must have, such as world:anyone:w.
func hasIdentity(list []client.ACL, typed string) bool {
	return slices.ContainsFunc(list, func(a client.ACL) bool {
		id := a.ID.Scheme + ":" + a.ID.ID
		if id == typed || strings.HasPrefix(id, typed+":") {
			return true
		}
		i := strings.LastIndexByte(typed, ':')
		perms, ok := parsePerms(typed[i+1:])
		typed := typed[:max(i, 0)]
		return ok && perms != 0 && perms&a.Perms == perms && strings.Contains(typed, ":") && (id == typed || strings.HasPrefix(id, typed+":"))
	})
}
