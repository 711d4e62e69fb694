package quorum

import (
	"net"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

func TestIsElsewhere(t *testing.T) {
	const run, far = 77, "192.0.2.9"
	// runs starts the election port of server 3 at an address, as a process.
	runs := func(t *testing.T, m config.Server, run uint64) {
		cfg := Config{Self: 3, TickTime: patience, SyncLimit: 1, run: run}.withDefaults()
		e, err := openElection(t.Context(), cfg, newDirectory(3, []config.Server{m}), nil, nil, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(e.close)
	}
	// earlier plays a server that does not know the question.
	earlier := func(u *electionUnderTest) {
		l := u.listen(3)
		go accept(u.t.Context(), l, func(conn net.Conn) { _ = conn.Close() })
	}
	another := member(subnet(), 3, config.Participant)
	for name, tt := range map[string]struct {
		edit      func(u *electionUnderTest, p *zab.Packet)
		elsewhere bool
	}{
		"from the member's address": {func(u *electionUnderTest, p *zab.Packet) { p.Source = u.members[2].Addresses[0].Host }, false},
		"from another port there": {func(u *electionUnderTest, p *zab.Packet) {
			p.Source, p.Sender.Address = u.members[2].Addresses[0].Host, u.members[2].Addresses[0].Host+":1"
		}, true},
		"behind NAT":                        {func(u *electionUnderTest, _ *zab.Packet) { runs(u.t, u.members[2], run) }, false},
		"a clone while the member is down":  {func(*electionUnderTest, *zab.Packet) {}, true},
		"a clone while the member runs":     {func(u *electionUnderTest, _ *zab.Packet) { runs(u.t, u.members[2], run+1) }, true},
		"a clone of an earlier release":     {func(_ *electionUnderTest, p *zab.Packet) { p.Sender.Health = 0 }, true},
		"something else is at that address": {func(u *electionUnderTest, _ *zab.Packet) { earlier(u) }, true},
		"an earlier release behind NAT":     {func(u *electionUnderTest, p *zab.Packet) { earlier(u); p.Sender.Health = 0 }, false},
		"Apache ZooKeeper":                  {func(_ *electionUnderTest, p *zab.Packet) { p.Sender = nil }, false},
		"a server that joins":               {func(_ *electionUnderTest, p *zab.Packet) { p.From = 4 }, false},
		"without the setting":               {func(u *electionUnderTest, _ *zab.Packet) { u.election.cfg.CheckAddress = false }, false},
		"at its former address": {func(u *electionUnderTest, _ *zab.Packet) {
			u.election.cfg.Served = &config.Membership{Servers: []config.Server{another}}
			runs(u.t, another, run)
		}, false},
		"at its new address": {func(u *electionUnderTest, _ *zab.Packet) {
			u.election.cfg.NewAddress = func(int64) (config.Server, bool) { return another, true }
			runs(u.t, another, run)
		}, false},
		"at a new address that nobody has announced": {func(u *electionUnderTest, _ *zab.Packet) { runs(u.t, another, run) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			u := openElectionTest(t, 1, func(c *Config) { c.CheckAddress = true })
			p := zab.Packet{From: 3, Source: far, Sender: &zab.Identity{Run: run, Address: u.members[2].QuorumAddresses()[0], Health: zab.Answers}}
			tt.edit(u, &p)
			if got := u.election.isElsewhere(p); got != tt.elsewhere {
				t.Errorf("elsewhere is %v", got)
			}
		})
	}
}
