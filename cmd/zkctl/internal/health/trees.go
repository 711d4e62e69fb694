package health

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// mismatchesKey is in the mntr of every server that computes digests.
const mismatchesKey = "digest_mismatches_count"

// CompareTrees degrades the verdict if the digest of a server's tree is not that of the leader. A server of Apache
// ZooKeeper goes on serving such a tree.
func (s *Survey) CompareTrees(ctx context.Context, timeout time.Duration) {
	if s.Leader < 0 {
		return
	}
	digests := make([]fourletter.HashAnswer, len(s.Targets))
	target.Each(s.Targets, func(i int, t target.Target) {
		if _, ok := s.Members[i].Mntr.Int(mismatchesKey); !ok {
			return // before 3.6, hash is logged as a malformed request
		}
		if answer, err := t.Ask(ctx, timeout, fourletter.Hash); err == nil {
			digests[i], _ = fourletter.ParseHash(answer) // the lines before an error are valid
		}
	})
	s.judgeTrees(digests)
}

func (s *Survey) judgeTrees(digests []fourletter.HashAnswer) {
	for i, m := range s.Members {
		at, same := compareDigests(digests[i], digests[s.Leader])
		mismatches, _ := m.Mntr.Int(mismatchesKey)
		switch {
		case at != 0 && !same:
			s.Verdict = max(s.Verdict, fourletter.Degraded)
			s.Reasons = append(s.Reasons, fmt.Sprintf("%s has another tree than the leader: their digests differ after transaction %s", m.Address, at))
			s.treeTry = append(s.treeTry, "compare the znodes of these servers; stop the one that is wrong, move its version-2 directories away, and start it again")
		case at == 0 && mismatches > 0 && !strings.Contains(m.Version, zkctlMark): // Apache also counts false alarms, at its start
			s.moreNotes = append(s.moreNotes, fmt.Sprintf("%s may have another tree: its %s is %d; to compare the trees, status needs hash in 4lw.commands.whitelist and 128 writes",
				s.Targets[i].Name, mismatchesKey, mismatches))
		}
	}
}

// compareDigests compares the digests after the last transaction for which both servers have one; at is 0 if there is
// none. Earlier ones may be from the replay of a snapshot that was taken during writes.
func compareDigests(a, b fourletter.HashAnswer) (at fourletter.Zxid, same bool) {
	other := make(map[fourletter.Zxid]uint64, len(b.Digests))
	for _, d := range b.Digests {
		other[d.Zxid] = d.Digest
	}
	for _, d := range slices.Backward(a.Digests) {
		if digest, ok := other[d.Zxid]; ok {
			return d.Zxid, digest == d.Digest
		}
	}
	return 0, false
}
