package snapshot

import (
	"testing"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

func TestSourceRank(t *testing.T) {
	for _, tc := range []struct {
		name             string
		leader, follower fourletter.Zxid
		fromFollower     bool
	}{
		{"level", 0x200000005, 0x200000005, true},
		{"a little behind", 0x200000005, 0x100000009, true},
		{"no write in this epoch", 0x200000000, 0x200000000, true},
		{"no write in this epoch, Apache", 0x200000000, 0x100000009, false},
		{"given up by a recovery", 0x3be8bc000000004, 0x200000004, false},
		{"no write at all, Apache", 0x100000000, 0, false},
	} {
		all := []fourletter.Status{{Role: fourletter.ModeLeader, Zxid: tc.leader}, {Role: fourletter.ModeFollower, Zxid: tc.follower}}
		if got := sourceRank(all[1], all) < sourceRank(all[0], all); got != tc.fromFollower {
			t.Errorf("%s: the follower comes first: %t", tc.name, got)
		}
	}
}

func TestNewestFollower(t *testing.T) {
	serves := func(role string, zxid fourletter.Zxid) fourletter.Status {
		return fourletter.Status{State: fourletter.Serving, Role: role, Zxid: zxid}
	}
	follower := func(zxid fourletter.Zxid) fourletter.Status { return serves(fourletter.ModeFollower, zxid) }
	for _, tc := range []struct {
		name          string
		source, other fourletter.Status
		want          bool
	}{
		{"never written to", follower(0), follower(0), true},
		{"only the other one has a write", follower(0), follower(0x100000001), false},
		{"the silent one may have a write", follower(0), fourletter.Status{}, false},
		{"idle since the election", follower(0x100000009), follower(0x100000009), true},
		{"follows a former leader", follower(0x100000007), follower(0x100000009), false},
		{"the other one is silent", follower(0x100000007), fourletter.Status{}, false},
		{"an observer", serves(fourletter.ModeObserver, 0x100000007), serves(fourletter.ModeObserver, 0x100000007), false},
	} {
		all := []fourletter.Status{serves(fourletter.ModeLeader, 0x200000000), tc.source, tc.other}
		if got := isNewestFollower(tc.source, all); got != tc.want {
			t.Errorf("%s: %t", tc.name, got)
		}
		if got := neverWritten(all); got != (tc.name == "never written to") {
			t.Errorf("%s: never written to: %t", tc.name, got)
		}
	}
}
