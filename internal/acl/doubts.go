package acl

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/pkg/client"
)

// HasHash reports whether an id of the scheme digest has the form NAME:HASH, with a hash of SHA-1, SHA-2 or SHA-3.
func HasHash(id string) bool {
	_, text, _ := strings.Cut(id, ":")
	hash, err := base64.StdEncoding.DecodeString(text)
	return err == nil && slices.Contains([]int{20, 28, 32, 48, 64}, len(hash))
}

// Doubts returns a warning for each entry of a typed ACL that no client can match. users are all users of the scheme sasl, or nil
// if they are unknown. The warnings contain no password.
func Doubts(list []client.ACL, users []string) (warnings []string) {
	for _, a := range list {
		switch name, _, named := strings.Cut(a.ID.ID, ":"); {
		case a.ID.Scheme == "digest" && named && !HasHash(a.ID.ID):
			warnings = append(warnings, fmt.Sprintf("the ACL has no hash after digest:%s, so no login matches it, and a password there is stored as it is; "+
				"log in as %[1]s and write auth::%s", name, Letters(a.Perms)))
		case a.ID.Scheme == "sasl" && users != nil && !slices.Contains(users, a.ID.ID):
			warnings = append(warnings, fmt.Sprintf("the ACL names sasl:%s, but auth.users has only %s", name, strings.Join(users, ", ")))
		}
	}
	return warnings
}
