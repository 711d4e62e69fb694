// Package treeconn lets a client read znodes that are in the memory of this process. Commands that were written for a
// server can so read an earlier state of it. There is no socket, and ACLs do not apply.
package treeconn

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"math"
	"net"
	"time"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// A Znode is what a client can read of one, except for its children.
type Znode struct {
	Data []byte
	ACL  []proto.ACL
	Stat proto.Stat
}

// A Tree is a state that does not change.
type Tree struct {
	Zxid int64
	// Find returns the znode at a path, and whether it exists.
	Find func(path string) (Znode, bool)
	// Children returns the names of the children of a znode.
	Children func(path string) []string
}

// sessionTimeout is so long that a process that is stopped or swapped out does not lose the connection.
const sessionTimeout = 24 * time.Hour

// Open returns a client that reads a tree. Its writes fail. The caller closes it.
func Open(ctx context.Context, t Tree, chroot string) (*client.Client, error) {
	return client.Open(ctx, client.Config{
		Servers: []string{"history"}, Chroot: chroot, Timeout: sessionTimeout, MaxReply: math.MaxInt32,
		Dial: func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			go t.serve(far)
			return near, nil
		},
	})
}

// serve answers requests until the client closes the connection.
func (t Tree) serve(conn net.Conn) {
	defer conn.Close()
	r, w := bufio.NewReaderSize(conn, 64<<10), bufio.NewWriterSize(conn, 64<<10)
	var reply []byte
	for first := true; ; first = false {
		request, err := readFrame(r)
		if err != nil {
			return
		}
		reply = append(reply[:0], 0, 0, 0, 0)
		if first {
			reply = proto.ConnectResponse{Timeout: int32(sessionTimeout.Milliseconds()), SessionID: 1, Password: make([]byte, proto.PasswordSize)}.Append(reply)
		} else {
			reply = t.answer(reply, jute.NewDecoder(request))
		}
		binary.BigEndian.PutUint32(reply, uint32(len(reply)-4))
		if _, err = w.Write(reply); err == nil && r.Buffered() == 0 {
			err = w.Flush()
		}
		if err != nil {
			return
		}
	}
}

func readFrame(r io.Reader) ([]byte, error) {
	var size [4]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return nil, err
	}
	frame := make([]byte, binary.BigEndian.Uint32(size[:]))
	_, err := io.ReadFull(r, frame)
	return frame, err
}

// answer appends the reply to a request.
func (t Tree) answer(b []byte, d *jute.Decoder) []byte {
	var h proto.RequestHeader
	h.Decode(d)
	head := proto.ReplyHeader{Xid: h.Xid, Zxid: t.Zxid}
	switch h.Op {
	case proto.OpPing, proto.OpCloseSession:
		return head.Append(b)
	case proto.OpExists, proto.OpGetData, proto.OpGetChildren2, proto.OpGetACL:
	default:
		head.Err = client.ErrNotReadOnly
		return head.Append(b)
	}
	path := d.String()
	z, ok := t.Find(path)
	if !ok {
		head.Err = client.ErrNoNode
		return head.Append(b)
	}
	switch b = head.Append(b); h.Op {
	case proto.OpGetData:
		b = jute.AppendBuffer(b, z.Data)
	case proto.OpGetChildren2:
		b = jute.AppendStrings(b, t.Children(path))
	case proto.OpGetACL:
		b = proto.AppendACLs(b, z.ACL)
	default:
	}
	return z.Stat.Append(b)
}
