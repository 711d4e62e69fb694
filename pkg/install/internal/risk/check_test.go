package risk

import (
	"fmt"
	"testing"

	"github.com/zkctl/zkctl/pkg/install/internal/secure/authplan"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

func TestGivenUp(t *testing.T) {
	for _, tc := range []struct {
		name          string
		other         safety.Server
		dropped, safe bool
	}{
		{"lost before a recovery", safety.Server{Data: safety.Held, History: 1, Zxid: 5}, true, false},
		{"lost before its first write", safety.Server{Data: safety.Fresh, History: 1}, true, false},
		{"removed, with the same history", safety.Server{Data: safety.Held, History: 2, Zxid: 5}, true, true},
		{"set aside", safety.Server{Data: safety.None}, true, true},
		{"newer than the server that dropped it", safety.Server{Data: safety.Held, History: 3, Zxid: 20}, true, true},
		{"still a member", safety.Server{Data: safety.Held, History: 1, Zxid: 5}, false, true},
	} {
		facts := []safety.Server{tc.other, {Name: "a", ID: 1, Data: safety.Held, History: 2, Zxid: 10}}
		if got := GivenUp(facts, func(server string, _ int) bool { return tc.dropped && server == "a" }); got.Safe() != tc.safe {
			t.Errorf("%s: %+v", tc.name, got)
		}
	}
}

func TestPasswords(t *testing.T) {
	type users = []authplan.User
	old, both, fresh := authplan.User{Name: "u", Password: "old"}, authplan.User{Name: "u", Password: "new", Previous: "old"}, authplan.User{Name: "u", Password: "new"}
	for _, tc := range []struct {
		have, wanted users
		want         string
		agreed       bool
	}{
		{nil, users{old}, "{[] [] []}", false},
		{users{old, old}, users{both}, "{[{u old}] [{u new}] []}", true},
		{users{both, old}, users{both}, "{[{u old}] [{u new}] []}", false},
		{users{both}, users{fresh}, "{[] [] []}", true},
		{users{both}, users{old}, "{[{u new}] [{u old}] []}", true},
		{users{fresh}, users{both}, "{[] [] [{u old}]}", true},
	} {
		_, agreed := Agreed(tc.have, "u")
		if got := fmt.Sprint(Passwords(tc.have, tc.wanted)); got != tc.want || agreed != tc.agreed {
			t.Errorf("%+v: got %s, agreed: %t", tc, got, agreed)
		}
	}
}

func TestDifferentLogins(t *testing.T) {
	app, other, ann := authplan.User{Name: "app", Password: "1"}, authplan.User{Name: "app", Password: "2"}, authplan.User{Name: "ann", Password: "1"}
	for want, users := range map[string]map[string][]authplan.User{
		"[]": {"a": {app, ann}, "b": {ann, app}},
		"[the password of app on a is different or missing on c]": {"a": {app}, "b": {app}, "c": {other}},
		"[the password of ann on b is different or missing on a]": {"a": {app}, "b": {app, ann}},
	} {
		if got := fmt.Sprint(DifferentLogins(users)); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
