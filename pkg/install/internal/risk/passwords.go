package risk

import (
	"fmt"
	"maps"
	"slices"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/pkg/install/internal/secure/authplan"
)

// A Password is one password of a user.
type Password struct{ User, Text string }

// A PasswordChange is what a plan does to the passwords of the users that stay.
type PasswordChange struct {
	Replaced []Password // main passwords that give way to others
	Set      []Password // the main passwords that take their place
	Accepted []Password // previous passwords that a server does not accept yet
}

// Passwords compares the users of all servers with the wanted ones.
func Passwords(have, wanted []authplan.User) (c PasswordChange) {
	add := func(to *[]Password, user, text string) {
		if p := (Password{user, text}); !slices.Contains(*to, p) {
			*to = append(*to, p)
		}
	}
	for _, w := range wanted {
		for _, h := range have {
			if h.Name != w.Name {
				continue
			}
			if h.Password != w.Password {
				add(&c.Replaced, h.Name, h.Password)
				add(&c.Set, w.Name, w.Password)
			}
			if w.Previous != "" && w.Previous != h.Password && w.Previous != h.Previous {
				add(&c.Accepted, w.Name, w.Previous)
			}
		}
	}
	return c
}

// Agreed returns a user with the passwords that all servers with this user have. It returns false if there are none.
func Agreed(have []authplan.User, name string) (authplan.User, bool) {
	found := slices.Compact(slices.DeleteFunc(slices.Clone(have), func(u authplan.User) bool { return u.Name != name }))
	if len(found) != 1 {
		return authplan.User{}, false
	}
	return found[0], true
}

// DifferentLogins describes each user who does not have the same password on all servers. users has them by server.
func DifferentLogins(users map[string][]authplan.User) (texts []string) {
	servers := slices.Sorted(maps.Keys(users))
	seen := make(map[string]bool)
	for _, first := range servers {
		for _, u := range users[first] {
			others := slices.DeleteFunc(slices.Clone(servers), func(server string) bool {
				return slices.ContainsFunc(users[server], func(o authplan.User) bool { return o.Name == u.Name && o.Password == u.Password })
			})
			if len(others) > 0 && !seen[u.Name] {
				seen[u.Name] = true
				texts = append(texts, fmt.Sprintf("the password of %s on %s is different or missing on %s", u.Name, first, humanize.List(others)))
			}
		}
	}
	return texts
}
