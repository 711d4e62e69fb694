package health

import (
	"testing"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/internal/testutil"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

func TestJudgeTrees(t *testing.T) {
	leader := fourletter.HashAnswer{Digests: []fourletter.ZxidDigest{{Zxid: 0x80, Digest: 1}, {Zxid: 0x100, Digest: 2}}}
	for name, c := range map[string]struct {
		hash, mismatches string
		verdict          fourletter.Verdict
		notes            int
	}{
		"behind":                 {"80: 1\n", "0", fourletter.Healthy, 0},
		"asked later":            {"100: 2\n180: 3\n", "0", fourletter.Healthy, 0},
		"a false alarm":          {"80: 9\n100: 2\n", "1", fourletter.Healthy, 0},
		"another tree":           {"80: 1\n100: 9\n180: 3\n", "0", fourletter.Degraded, 0},
		"no digests":             {"", "0", fourletter.Healthy, 0},
		"no digests, but alarms": {"", "7", fourletter.Healthy, 1},
	} {
		hash, err := fourletter.ParseHash([]byte(c.hash))
		testutil.Must(t, err)
		s := Survey{Targets: make([]target.Target, 2), Ensemble: fourletter.Ensemble{Members: make([]fourletter.Member, 2)}}
		s.Members[1].Mntr.Pairs = []fourletter.Pair{{Key: mismatchesKey, Value: c.mismatches}}
		if s.judgeTrees([]fourletter.HashAnswer{leader, hash}); s.Verdict != c.verdict || len(s.moreNotes) != c.notes {
			t.Errorf("%s: %s, reasons %q, notes %q", name, s.Verdict, s.Reasons, s.moreNotes)
		}
	}
}
