package recipes_test

import (
	"testing"

	"github.com/zkctl/zkctl/pkg/server/servertest"
)

// TestMain runs a server for the tests and examples.
func TestMain(m *testing.M) {
	e := servertest.New(nil, 1, "tickTime=100", "maxSessionTimeout=10000")
	defer e.Close()
	servers = e.Addrs()
	m.Run()
}
