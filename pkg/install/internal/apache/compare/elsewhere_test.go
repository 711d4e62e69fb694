package compare

import (
	"testing"

	"github.com/zkctl/zkctl/pkg/server/config"
)

func TestListensElsewhere(t *testing.T) {
	var c comparison
	c.Server.Address = "127.0.0.5"
	for host, want := range map[string]bool{"": false, "0.0.0.0": false, "127.0.0.1": false, "127.0.0.5": false, "zk.example": false, "127.0.0.6": true} {
		var old Config
		old.Properties = []config.Property{{Key: "clientPortAddress", Value: host}}
		if got := c.listensElsewhere(old); got != want {
			t.Errorf("clientPortAddress=%s: %t, want %t", host, got, want)
		}
	}
}
