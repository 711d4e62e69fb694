package quorum

import (
	"bytes"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/zab"
)

// TestHealthOnTheWire: the flags follow an identity of the earlier releases, which ignore them.
func TestHealthOnTheWire(t *testing.T) {
	earlier := appendIdentity(nil, &zab.Identity{Run: 7})
	for _, health := range []zab.Health{0, zab.Heartbeats, zab.Heartbeats | zab.Suspects} {
		b := appendIdentity(nil, &zab.Identity{Run: 7, Health: health})
		if got := identityIn(b); got == nil || got.Health != health || !bytes.HasPrefix(b, earlier) {
			t.Errorf("health %d is %x, and is read as %+v", health, b, got)
		}
	}
}
