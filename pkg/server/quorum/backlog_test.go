package quorum

import (
	"testing"

	"github.com/zkctl/zkctl/pkg/server/zab"
)

type progress struct{ zxid, replaced int64 }

func (p *progress) Applied() (zxid, replaced int64) { return p.zxid, p.replaced }

func TestBacklog(t *testing.T) {
	machine, last := &progress{}, zab.Zxid(0)
	b := &backlog{machine: machine, limit: 100_000}
	commit := func(n int) {
		for range n {
			last++
			b.add([]zab.Proposal{{Zxid: last, Data: make([]byte, 1000-proposalOverhead)}})
		}
	}
	for _, step := range []struct {
		what string
		do   func()
		full bool
	}{
		{"up to the limit", func() { commit(100) }, false},
		{"beyond it", func() { commit(50) }, true},
		{"too few are applied", func() { machine.zxid = 40 }, true},
		{"enough are applied", func() { machine.zxid = 60 }, false},
		{"many that are applied at once", func() { commit(1000); machine.zxid = int64(last) }, false},
		{"many that are not", func() { commit(1000) }, true},
		{"the log is truncated", func() { machine.zxid, machine.replaced = 7, 1 }, false},
	} {
		if step.do(); b.full() != step.full {
			t.Errorf("%s: full is %t", step.what, !step.full)
		}
	}
}
