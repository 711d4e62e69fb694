// Package acl reads ACLs as users type them, and chooses the ACLs of the znodes that commands create.
package acl

import (
	"fmt"
	"strings"

	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/pkg/client"
)

// permissions are the letters of an ACL, in the order in which zkCli.sh prints them.
var permissions = []struct {
	letter byte
	bit    int32
}{{'c', client.PermCreate}, {'d', client.PermDelete}, {'r', client.PermRead}, {'w', client.PermWrite}, {'a', client.PermAdmin}}

// Letters returns permissions as they are typed.
func Letters(perms int32) string {
	var b strings.Builder
	for _, p := range permissions {
		if perms&p.bit != 0 {
			b.WriteByte(p.letter)
		}
	}
	return b.String()
}

// Perm returns the permission that a letter stands for, or 0.
func Perm(letter byte) int32 {
	for _, p := range permissions {
		if p.letter == letter {
			return p.bit
		}
	}
	return 0
}

// Texts returns each entry as it is typed: scheme:id:permissions. The result is not nil.
func Texts(list []client.ACL) []string {
	texts := make([]string, len(list))
	for i, a := range list {
		texts[i] = a.ID.Scheme + ":" + a.ID.ID + ":" + Letters(a.Perms)
	}
	return texts
}

// Parse reads scheme:id:permissions,... An id can have colons, and also commas, as in certificates' names.
// Empty entries are left out, as in zkCli.sh.
func Parse(text string) ([]client.ACL, error) {
	var acl []client.ACL
	entry := ""
	for piece := range strings.SplitSeq(text, ",") {
		if entry != "" {
			entry += ","
		}
		if entry += piece; strings.Count(entry, ":") < 2 {
			continue // the id goes on after the comma
		}
		scheme, rest, _ := strings.Cut(entry, ":")
		colon := strings.LastIndexByte(rest, ':')
		a := client.ACL{ID: client.ID{Scheme: scheme, ID: rest[:colon]}}
		for _, letter := range []byte(rest[colon+1:]) {
			bit := Perm(letter)
			if bit == 0 {
				shown := secret.Text(secret.Prose, entry) // it may be digest:USER:PASSWORD
				return nil, fmt.Errorf("ACL %s: the permissions are letters of cdrwa, not %q", shown, shown[strings.LastIndexByte(shown, ':')+1:])
			}
			a.Perms |= bit
		}
		acl, entry = append(acl, a), ""
	}
	if entry != "" || len(acl) == 0 {
		return nil, fmt.Errorf("ACL %q: write SCHEME:ID:PERMISSIONS, such as world:anyone:r", text)
	}
	return acl, nil
}
