package quorum

import (
	"github.com/zkctl/zkctl/pkg/server/jute"
)

// A leader tells a learner of zkctl where its latest epochs have ended, in the data of the SNAP packet:
// int "zkee" | long zxid ... With that, the learner can keep the committed part of its log. Earlier releases ignore it.
const (
	epochEndsMark = 0x7a6b6565
	mostEpochEnds = 64
)

// An epochEnder is a [History] that knows the last zxids of earlier epochs. It returns them in ascending order.
type epochEnder interface{ EpochEnds() []int64 }

// An epochEndsTaker is a [Staged] snapshot that wants to know them.
type epochEndsTaker interface{ TakeEpochEnds([]int64) }

func appendEpochEnds(b []byte, ends []int64) []byte {
	b = jute.AppendInt(b, epochEndsMark)
	for _, zxid := range ends[max(len(ends)-mostEpochEnds, 0):] {
		b = jute.AppendLong(b, zxid)
	}
	return b
}

// epochEndsIn returns nil only if the leader has told nothing.
func epochEndsIn(data []byte) []int64 {
	d := jute.NewDecoder(data)
	if d.Int() != epochEndsMark {
		return nil
	}
	ends := []int64{}
	for zxid := d.Long(); d.Err() == nil && len(ends) < mostEpochEnds; zxid = d.Long() {
		ends = append(ends, zxid)
	}
	return ends
}
