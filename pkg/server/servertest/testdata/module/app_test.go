package app

import (
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/zkctl/zkctl/pkg/server/servertest"
)

func TestFailover(t *testing.T) {
	e := servertest.New(t, 3)
	e.Stop(e.Leader())
	conn, _, err := zk.Connect([]string{e.Addrs()[e.Leader()]}, 10*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Create("/app", nil, 0, zk.WorldACL(zk.PermAll)); err != nil {
		t.Fatal(err)
	}
}
