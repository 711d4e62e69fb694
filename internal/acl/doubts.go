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

// ParseTyped is [Parse] for an ACL of a command line. It refuses a digest without a hash: no login matches that, and the servers
// would store a password there as it is.
func ParseTyped(text string) ([]client.ACL, error) {
	list, err := Parse(text)
	for _, a := range list {
		if name, _, named := strings.Cut(a.ID.ID, ":"); a.ID.Scheme == "digest" && named && !HasHash(a.ID.ID) {
			return nil, fmt.Errorf("the ACL has no hash after digest:%s, so no login would match it; log in as %[1]s and write auth::%s", name, Letters(a.Perms))
		}
	}
	return list, err
}

// Doubts returns a warning for each entry of a typed ACL that no client can match yet. users are all users of the scheme sasl, or
// nil if they are unknown.
func Doubts(list []client.ACL, users []string) (warnings []string) {
	for _, a := range list {
		if a.ID.Scheme == "sasl" && users != nil && !slices.Contains(users, a.ID.ID) {
			name, _, _ := strings.Cut(a.ID.ID, ":") // a password may follow
			warnings = append(warnings, fmt.Sprintf("the ACL names sasl:%s, but auth.users has only %s", name, strings.Join(users, ", ")))
		}
	}
	return warnings
}
