package interop

import (
	"fmt"
	"testing"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// Observers and voters of both kinds that require SASL from each other can
// connect. The test leaves out observers that 3.8 has to dial because their sid
// is smaller: 3.8 does not authenticate these connections, and its own
// observers have the same problem (ZOOKEEPER-4886).
func TestQuorumSASLObserver(t *testing.T) {
	for _, tc := range []struct {
		name     string
		of       []kind
		observer int
	}{
		{"zkctl observes Apache", []kind{apache, apache, ours}, 3},
		{"Apache observes zkctl, dialled", []kind{ours, apache, ours}, 2},
		{"zkctl observes zkctl, dialled", []kind{ours, ours, ours}, 2},
	} {
		t.Run(tc.name, func(t *testing.T) {
			_, e := prepared(t, saslKeys(t), tc.of...)
			replaceInAll(t, e, fmt.Sprintf(`(?m)^(server\.%d=[^;\n]*?)(:participant)?(;.*)?$`, tc.observer), "$1:observer$3")
			e.RestartAll()
			if st := e.Status(tc.observer); st.Role != fourletter.ModeObserver {
				t.Fatalf("server %d is %v", tc.observer, st.Role)
			}
			c := dial(t, e.Addr(tc.observer))
			c.create("/seen", "", 0)
			c.sync()
		})
	}
}
