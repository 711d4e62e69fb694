package main

import (
	"errors"
	"slices"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/zkctl/zkctl/internal/testutil/gozk"
	"github.com/zkctl/zkctl/pkg/server/inspect"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// connected returns a client that is connected to one server.
func connected(ts *testscript.TestScript, address string) *zk.Conn {
	c, _, err := zk.Connect([]string{address}, 10*time.Second, zk.WithLogInfo(false), zk.WithLogger(gozk.Quiet()))
	ts.Check(err)
	return c
}

func createNodes(ts *testscript.TestScript, _ bool, args []string) {
	c := connected(ts, args[0])
	defer c.Close()
	for _, path := range args[1:] {
		_, err := c.Create(path, []byte(path), 0, zk.WorldACL(zk.PermAll))
		ts.Check(err)
	}
}

func hasNodes(ts *testscript.TestScript, neg bool, args []string) {
	c := connected(ts, args[0])
	defer c.Close()
	for _, path := range args[1:] {
		found, _, err := c.Exists(path)
		ts.Check(err)
		if found == neg {
			ts.Fatalf("%s at %s: found %t", path, args[0], found)
		}
	}
}

// keepSession connects a client, which keeps its locks, znodes and watches until the script ends.
func keepSession(ts *testscript.TestScript, _ bool, args []string) {
	c := connected(ts, args[0])
	ts.Defer(c.Close)
	for pair := range slices.Chunk(args[1:], 2) {
		path := pair[1]
		for i := 1; i < len(path); i++ {
			if path[i] == '/' {
				if _, err := c.Create(path[:i], nil, 0, zk.WorldACL(zk.PermAll)); err != nil && !errors.Is(err, zk.ErrNodeExists) {
					ts.Check(err)
				}
			}
		}
		switch pair[0] {
		case "lock":
			ts.Check(zk.NewLock(c, path, zk.WorldACL(zk.PermAll)).Lock())
		case "wait": // what Lock does before it waits
			_, err := c.CreateProtectedEphemeralSequential(path+"/lock-", nil, zk.WorldACL(zk.PermAll))
			ts.Check(err)
		case "own":
			_, err := c.Create(path, nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll))
			ts.Check(err)
		case "watch":
			_, _, _, err := c.ExistsW(path)
			ts.Check(err)
		default:
			ts.Fatalf("session: %q", pair[0])
		}
	}
}

func newestAside(ts *testscript.TestScript, _ bool, args []string) {
	list, err := inspect.ListReplaced(disk.OS{}, ts.MkAbs(args[1]))
	ts.Check(err)
	if len(list) == 0 {
		ts.Fatalf("nothing was set aside in %s", args[1])
	}
	ts.Setenv(args[0], list[len(list)-1].Name)
}
