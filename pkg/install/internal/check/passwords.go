package check

import (
	"slices"

	"github.com/zkctl/zkctl/pkg/install/internal/authplan"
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
