package live

import (
	"testing"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
)

// A single server has no other one to follow or to lead, but that must not end the wait for it.
func TestSingleServerIsNotCutOff(t *testing.T) {
	v, pr := inventory.Server{Name: "zk1", ID: 1}, &Prober{}
	pr.Hosts = &gather.Fleet{}
	pr.Hosts.Servers = []inventory.Server{v}
	if pr.watch(nil).cutOff(v, "") {
		t.Error("it is cut off although no port is closed")
	}
}
