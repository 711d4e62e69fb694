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
			return ended(dialRaw(t, a).conn)
		}},
		{"sessions in a time", map[string]string{"connection_throttle_tokens": "2", "connection_throttle_fill_time": "100000000"},
			func(t *testing.T, a string) string {
				openRaw(t, a, rawTimeout)
				openRaw(t, a, rawTimeout)
				r := dialRaw(t, a)
				r.write(oldHello(rawTimeout).Bytes())
				return ended(r.conn)
			}},
		{"weighed sessions in a time", map[string]string{
			"connection_throttle_tokens": "2", "connection_throttle_fill_time": "100000000", "connection_throttle_weight_enabled": "true",
		}, func(t *testing.T, a string) string { // 6 tokens: a new session takes 3, a reconnecting one 2
			_, err := openRaw(t, a, rawTimeout).resume(a, rawTimeout)
			out := fmt.Sprintln(err == nil)
			r := dialRaw(t, a)
			r.write(oldHello(rawTimeout).Bytes())
			return out + ended(r.conn)
		}},
		{"large requests", map[string]string{"largeRequestThreshold": "1000", "largeRequestMaxBytes": "5000"}, largeRequests},
		{"a request's length", nil, func(t *testing.T, a string) string {
			r := openRaw(t, a, rawTimeout)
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
// server serving may still be open.
func tooMany(t *testing.T, address string) string {
	var open int
	for ; open < 5; open++ {
		if _, err := greet(t, address, oldHello(rawTimeout)); err != nil {
			break
		}
	}
	return fmt.Sprintf("refused after at most two: %t\n", open <= 2)
}

func largeRequests(t *testing.T, address string) string {
	r := openRaw(t, address, rawTimeout)
	var b strings.Builder
	for i, size := range []int{500, 3000, 4500, 3000, 6000} {
		answer, err := r.exchange(proto.OpCreate, createBody(fmt.Sprintf("/n%d", i), make([]byte, size), 0))
		if err != nil {
			fmt.Fprintf(&b, "%d bytes: the connection ends\n", size)
			break
		}
		fmt.Fprintf(&b, "%d bytes: %x %x\n", size, answer[:4], answer[12:])
	}
	return b.String()
}
