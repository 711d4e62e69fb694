package front

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// A gatedLog finishes no sync while it is locked.
type gatedLog struct {
	memory
	sync.Mutex
}

func (l *gatedLog) Sync() error {
	l.Lock()
	defer l.Unlock()
	return nil
}

// TestDrainQueue: a client gets and deletes each znode without waiting, and reads no answer before its
// output is full. It receives every value, on the same connection.
func TestDrainQueue(t *testing.T) {
	const znodes, size = 900, 7000
	for _, op := range []proto.Op{proto.OpGetData, proto.OpMultiRead} {
		disk := new(gatedLog)
		s, p := startWith(t, disk, nil)
		owner, c := session(t, s, 60000), session(t, s, 60000).narrow(s)
		var requests []byte
		for n := range znodes {
			path := fmt.Sprint("/n", n)
			owner.create(path, filled(n, size))
			body := getData(path)
			if op == proto.OpMultiRead {
				body = multiRead(proto.OpGetData, path)
			}
			requests = append(requests, c.request(op, body)...)
			requests = append(requests, c.request(proto.OpDelete, proto.PathVersion{Path: path, Version: -1}.Append(nil))...)
		}
		disk.Lock()
		go func() { _, _ = c.Write(requests) }() // after an error, answers are missing
		eventually(t, "many requests wait", func() bool { return p.Stats().Outstanding() > znodes })
		disk.Unlock()
		eventually(t, "the server waits for the client", func() bool {
			return len(holdersOf(s, func(c *conn) bool { return c.stalled() > 100*time.Millisecond })) > 0
		})
		for n := range int32(znodes) {
			got, d := c.reply(2*n + 1)
			if deleted, _ := c.reply(2*n + 2); got != proto.OK || d.Len() < size || deleted != proto.OK {
				t.Fatalf("%v of znode %d: %v with %d bytes, and the delete: %v", op, n, got, d.Len(), deleted)
			}
		}
	}
}
