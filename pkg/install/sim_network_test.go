package install

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"syscall"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// dial connects to the client port of a server in memory. The port with TLS is behind a firewall.
func (w simWorld) dial(_ context.Context, address string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(address)
	h := w.machines[simNumber(host)-1]
	if port != fmt.Sprint(simPort) || !h.runs() {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	return simConnect(h), nil
}

// A simServer answers words and requests. An empty reply closes the connection.
type simServer interface {
	answer(word string) string
	reply(request []byte) string
}

func simConnect(s simServer) net.Conn {
	near, far := net.Pipe()
	go func() {
		_ = simServe(s, far) // the client reports a failure
		_ = far.Close()
	}()
	return near
}

// simServe answers a four-letter word, or the requests of a session.
func simServe(s simServer, conn net.Conn) error {
	for first := true; ; first = false {
		head := make([]byte, 4)
		if _, err := io.ReadFull(conn, head); err != nil {
			return err
		}
		if head[0] != 0 {
			_, err := io.WriteString(conn, s.answer(string(head)))
			return err
		}
		request := make([]byte, binary.BigEndian.Uint32(head))
		if _, err := io.ReadFull(conn, request); err != nil || first && s.answer(fourletter.Srvr) == fourletter.NotServingAnswer {
			return err
		}
		reply := "\x00\x00\x00\x00" + "\x00\x00\x75\x30" + "session1" + simFramed("password of this") // version, 30 s, id
		if !first {
			if reply = s.reply(request); reply == "" {
				return nil
			}
		}
		if _, err := io.WriteString(conn, simFramed(reply)); err != nil {
			return err
		}
	}
}

func (h *simHost) reply(request []byte) string {
	m := h.model()
	return simReply(request, m.zxid, m.zxid>>32<<32, m.memberList())
}

// simReply answers the requests for a member list. It returns "" for others: the model has no znodes.
func simReply(request []byte, zxid, version int64, members string) string {
	const getData, sync, ping, reconfig, closeSession, statSize = 4, 9, 11, 16, -11, 68
	head := string(request[:4]) + string(binary.BigEndian.AppendUint64(nil, uint64(zxid))) + "\x00\x00\x00\x00"
	switch int32(binary.BigEndian.Uint32(request[4:])) {
	case getData, reconfig:
		return head + simFramed(members+fmt.Sprintf("version=%x", version)) + string(make([]byte, statSize))
	case sync, ping, closeSession:
		return head + string(request[8:])
	}
	return ""
}

func simRefusal(request []byte, code proto.Code) string {
	return string(request[:4]) + string(binary.BigEndian.AppendUint32(make([]byte, 8), uint32(code)))
}

func simFramed(text string) string {
	return string(binary.BigEndian.AppendUint32(nil, uint32(len(text)))) + text
}

func (h *simHost) memberList() (text string) {
	for _, id := range h.voters {
		text += fmt.Sprintf("server.%d=127.0.0.%[1]d:2888:3888:participant\n", id)
	}
	return text
}
