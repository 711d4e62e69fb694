package interop

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/rawconn"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/test/ensemble"
)

// A protection is a limit of the server and its effect on clients.
type protection struct {
	name   string
	config map[string]string
	play   func(t *testing.T, address string) string
}

func protections() []protection {
	return []protection{
		{"connections of an address", map[string]string{"maxClientCnxns": "2"}, tooMany},
		{"connections in all", map[string]string{"maxCnxns": "2"}, tooMany},
		{"silence", map[string]string{"nio.sessionlessCnxnTimeout": "500"}, func(t *testing.T, a string) string {
			r := dialRaw(t, a)
			return ended(r.conn)
		}},
		{"sessions in a time", map[string]string{"connection_throttle_tokens": "2", "connection_throttle_fill_time": "100000000"},
			func(t *testing.T, a string) string {
				openRaw(t, a, 20*time.Second)
				openRaw(t, a, 20*time.Second)
				r := dialRaw(t, a)
				r.write(rawconn.Hello{Timeout: 20 * time.Second, Old: true}.Bytes())
				return ended(r.conn)
			}},
		{"weighed sessions in a time", map[string]string{
			"connection_throttle_tokens": "2", "connection_throttle_fill_time": "100000000", "connection_throttle_weight_enabled": "true",
		}, func(t *testing.T, a string) string { // 6 tokens: a new session takes 3, a reconnecting one 2
			first := openRaw(t, a, 20*time.Second)
			again := dialRaw(t, a)
			again.write(rawconn.Hello{Timeout: 20 * time.Second, Session: first.session, Password: first.password, Old: true}.Bytes())
			out := fmt.Sprintln(again.readHandshake() == nil)
			r := dialRaw(t, a)
			r.write(rawconn.Hello{Timeout: 20 * time.Second, Old: true}.Bytes())
			return out + ended(r.conn)
		}},
		{"large requests", map[string]string{"largeRequestThreshold": "1000", "largeRequestMaxBytes": "5000"}, largeRequests},
		{"a request's length", nil, func(t *testing.T, a string) string {
			r := openRaw(t, a, 20*time.Second)
			_, err := r.conn.Write(binary.BigEndian.AppendUint32(nil, 0x100000))
			testutil.Must(t, err)
			return ended(r.conn)
		}},
	}
}

// TestProtection exceeds each limit, with zkctl and with Apache's server.
func TestProtection(t *testing.T) {
	for _, p := range protections() {
		t.Run(strings.ReplaceAll(p.name, " ", "_"), func(t *testing.T) {
			setup{config: p.config}.likeApache(t, 1, func(t *testing.T, e *ensemble.Ensemble) string { return p.play(t, e.Addr(1)) })
		})
	}
}

// ended returns what the server sends before it closes the connection.
func ended(c net.Conn) string {
	var b bytes.Buffer
	_ = c.SetReadDeadline(time.Now().Add(rawPatience))
	_, err := b.ReadFrom(c)
	if ne, ok := err.(net.Error); ok && ne.Timeout() {
		return fmt.Sprintf("%x, and it stays open\n", b.Bytes())
	}
	return fmt.Sprintf("%x, and it ends\n", b.Bytes())
}

// tooMany connects until a connection is refused. Only an upper limit is
// checked, because the connections of the four-letter words that found the
// server serving may still be open. If the server closes a connection
// immediately, dial, write or read may return the error.
func tooMany(t *testing.T, address string) string {
	var open int
	for open < 5 {
		nc, err := net.DialTimeout("tcp", address, rawPatience)
		if err != nil {
			break
		}
		t.Cleanup(func() { _ = nc.Close() })
		r := &raw{t: t, conn: nc}
		if _, err := nc.Write(rawconn.Hello{Timeout: 20 * time.Second, Old: true}.Bytes()); err != nil {
			break
		}
		if err := r.readHandshake(); err != nil {
			break
		}
		open++
	}
	return fmt.Sprintf("refused after at most two: %t\n", open <= 2)
}

func largeRequests(t *testing.T, address string) string {
	r := openRaw(t, address, 20*time.Second)
	var b strings.Builder
	for i, size := range []int{500, 3000, 4500, 3000, 6000} {
		create := proto.CreateRequest{Path: fmt.Sprintf("/n%d", i), Data: make([]byte, size), ACL: proto.WorldAnyone()}
		r.write(append(proto.RequestHeader{Xid: int32(i + 1), Op: proto.OpCreate}.Append(nil), create.Append(nil, proto.OpCreate)...))
		answer, err := r.read()
		if err != nil {
			fmt.Fprintf(&b, "%d bytes: the connection ends\n", size)
			break
		}
		fmt.Fprintf(&b, "%d bytes: %x %x\n", size, answer[:4], answer[12:])
	}
	return b.String()
}
