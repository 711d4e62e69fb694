package server

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// threeVoters runs an ensemble with heartbeats, and returns its leader first.
func threeVoters(t *testing.T) []*running {
	t.Helper()
	text := "initLimit=10\nsyncLimit=5\n"
	for sid := 1; sid <= 3; sid++ {
		text += fmt.Sprintf("server.%d=127.0.0.1:%d:%d\n", sid, freePort(t), freePort(t))
	}
	var all []*running
	for sid := 1; sid <= 3; sid++ {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "myid"), fmt.Appendln(nil, sid), 0o600); err != nil {
			t.Fatal(err)
		}
		all = append(all, run(t, dir, freePort(t), text))
	}
	for i, r := range all {
		eventually(t, "all serve", r.pipeline.Serving)
		if r.peer.Status().Role == zab.Leading {
			all[0], all[i] = r, all[0]
		}
	}
	return all
}

// occupy holds the trees of servers until the result is called. To the rest of a server, that is
// what any costly read or transaction looks like.
func occupy(servers []*running) (release func()) {
	var held, ended sync.WaitGroup
	free := make(chan struct{})
	for _, r := range servers {
		held.Add(1)
		ended.Go(func() { r.pipeline.View(func(*tree.Tree) { held.Done(); <-free }) })
	}
	held.Wait()
	return func() { close(free); ended.Wait() }
}

// TestCostlyRequestCausesNoElection keeps servers from applying for longer than any of them bears
// silence or a stalled disk, while clients of all servers write.
func TestCostlyRequestCausesNoElection(t *testing.T) {
	for name, busy := range map[string][2]int{"leader": {0, 1}, "followers": {1, 3}, "all": {0, 3}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := threeVoters(t)
			var clients []*zk.Conn
			for _, r := range all {
				clients = append(clients, r.dial(t))
			}
			before := all[0].peer.Status().RoleChange

			release := occupy(all[busy[0]:busy[1]])
			var writes sync.WaitGroup
			for i := range 20 {
				writes.Go(func() {
					if _, err := clients[i%len(clients)].Set("/", nil, -1); err != nil {
						t.Errorf("write %d: %v", i, err)
					}
				})
				time.Sleep(heartbeat)
			}
			release()
			writes.Wait()

			if after := all[0].peer.Status().RoleChange; after != before {
				t.Errorf("the leader was %+v, and is %+v", before, after)
			}
		})
	}
}
