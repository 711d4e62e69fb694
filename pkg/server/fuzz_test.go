package server

import (
	"io"
	"net"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil/rawconn"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// FuzzClientPort sends arbitrary bytes to the client port of a whole server, at first or
// after a handshake. The server answers, closes the connection or waits for more, and
// serves other clients.
func FuzzClientPort(f *testing.F) {
	r := run(f, f.TempDir(), freePort(f), "enforceQuota=true\nextendedTypesEnabled=true\n")
	for _, word := range []string{"ruok", "srvr", "stat", "mntr", "cons", "dump", "wchs", "wchc", "wchp", "conf", "envi", "dirs", "isro", "crst", "srst", "gtmk", "stmk", "hash"} {
		f.Add(false, []byte(word))
	}
	f.Add(false, []byte("GET / HTTP/1.1\r\n\r\n"))
	f.Add(false, []byte{0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3})
	hello := proto.ConnectRequest{Timeout: 1000, Password: make([]byte, 16), HasReadOnly: true}.Append(nil)
	f.Add(false, rawconn.Frame(hello))
	f.Add(false, rawconn.Frame(proto.ConnectRequest{Timeout: 1000, SessionID: 7, Password: make([]byte, 16)}.Append(nil)))
	f.Add(true, rawconn.Frame(append(proto.RequestHeader{Xid: 1, Op: proto.OpGetData}.Append(nil), proto.PathWatch{Path: "/"}.Append(nil)...)))
	f.Add(true, rawconn.Frame(append(proto.RequestHeader{Xid: 1, Op: proto.OpMulti}.Append(nil), proto.AppendMulti(nil, []proto.MultiOp{
		{Op: proto.OpCreate, Body: &proto.CreateRequest{Path: "/a", ACL: proto.WorldAnyone()}}, {Op: proto.OpDelete, Body: &proto.PathVersion{Path: "/a"}}})...)))
	f.Fuzz(func(t *testing.T, shaken bool, b []byte) {
		if shaken {
			b = append(rawconn.Frame(hello), b...)
		}
		exchange(t, r.address, b)
		if answer := exchange(t, r.address, []byte("ruok")); string(answer) != "imok" {
			t.Fatalf("ruok: %q", answer)
		}
	})
}

// exchange sends b, closes the sending side, and returns the answer.
func exchange(t *testing.T, address string, b []byte) []byte {
	t.Helper()
	nc := rawconn.Dial(t, address, patience)
	defer nc.Close()
	_, _ = nc.Write(b) // the server may have closed the connection
	_ = nc.(*net.TCPConn).CloseWrite()
	answer, err := io.ReadAll(nc)
	if ne, ok := err.(net.Error); ok && ne.Timeout() {
		t.Fatalf("%x is neither answered nor refused", b)
	}
	return answer
}
