package install

import (
	"slices"
	"testing"

	"github.com/zkctl/zkctl/pkg/install/internal/gather/live"
	"github.com/zkctl/zkctl/test/sample"
)

func TestMovedSince(t *testing.T) {
	servers := mustResolve(t, localInventory(t, "/x", 3, []int{1, 2, 3, 4, 5, 6, 7, 8, 9}, ""))
	const same = "clientPort=1\nserverId=1\nmembership: \nserver.1=127.0.0.9:2:3:participant\nserver.2=127.0.0.1:5:6:participant\n"
	for conf, want := range map[string][]string{
		"": nil, "conf is not executed because it is not in the whitelist.\n": nil, same: nil,
		same + "server.3=127.0.0.1:8:9:participant\nserver.4=x:1:2\nversion=0": nil,
		same + "server.3=127.0.0.9:8:9:participant\n":                          {"zk3"},
		same + "server.3=127.0.0.9:8:9|127.0.0.1:8:9:participant\n":            nil,
	} {
		if got := live.MovedSince(conf, servers[0], servers); !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", conf, got, want)
		}
	}
}

// A server gets another address in the inventory. It cannot join until the others have restarted, so that no restart may
// wait for it.
func TestAddressChanges(t *testing.T) {
	sample.Omit(t)
	inv, _, _ := installLocal(t, 3)
	other := *inv
	other.Hosts = slices.Clone(inv.Hosts)
	other.Hosts[0].Address, other.Hosts[0].ClientAddress = "127.0.0.2", "127.0.0.1" // see clientPortAddress
	install(t, &other, nil)
	mustBeHealthy(t, &other)
}
