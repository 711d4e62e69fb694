package quorum

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/zab"
)

func TestPace(t *testing.T) {
	// P is a proposal, L a large one, C the commit of the oldest one, and I a ping. In want, "."
	// marks the packets that wait.
	for _, c := range []struct {
		name, packets, want string
		far                 bool
	}{
		{name: "a lone client never waits", packets: "PCPCP", want: "PCPCP"},
		{name: "proposals travel with the commit", packets: "PPPCPCCP", want: "P..C.CC."},
		{name: "nothing is under way any more", packets: "PPCCP", want: "P.CCP"},
		{name: "other packets do not wait", packets: "PPI", want: "P.I"},
		{name: "large proposals do not wait", packets: "PPLP", want: "P.L."},
		{name: "a distant follower", packets: "PPPC", want: "PPPC", far: true},
	} {
		p := pace{on: !c.far}
		var proposed, committed zab.Zxid
		var got strings.Builder
		for _, kind := range c.packets {
			out := packet{kind: typePing}
			switch kind {
			case 'P', 'L':
				proposed++
				out = packet{kind: typeProposal, zxid: int64(proposed)}
			case 'C':
				committed++
				out = packet{kind: typeCommit, zxid: int64(committed)}
			}
			if kind == 'L' {
				out.data = make([]byte, maxDelayed)
			}
			if p.delays(&out, committed) {
				kind = '.'
			} else {
				p.flushed()
			}
			got.WriteRune(kind)
		}
		if got.String() != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got.String(), c.want)
		}
	}
}
