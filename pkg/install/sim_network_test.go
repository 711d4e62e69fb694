package install

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"syscall"
)

// dial connects to the client port of a server in memory. The port with TLS is behind a firewall.
func (w simWorld) dial(_ context.Context, address string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(address)
	h := w.machines[simNumber(host)-1]
	if port != fmt.Sprint(simPort) || !h.runs() {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	near, far := net.Pipe()
	go func() {
		_ = h.serve(far) // the client reports a failure
		_ = far.Close()
	}()
	return near, nil
}

// serve answers a four-letter word, or the requests of a session.
func (h *simHost) serve(conn net.Conn) error {
	for first := true; ; first = false {
		head := make([]byte, 4)
		if _, err := io.ReadFull(conn, head); err != nil {
			return err
		}
		if head[0] != 0 {
			_, err := io.WriteString(conn, h.answer(string(head)))
			return err
		}
		request := make([]byte, binary.BigEndian.Uint32(head))
		m := h.model()
		if _, err := io.ReadFull(conn, request); err != nil || m.role == "" {
			return err
		}
		reply := "\x00\x00\x00\x00" + "\x00\x00\x75\x30" + "session1" + simFramed("password of this") // version, 30 s, id
		if !first {
			if reply = m.reply(request); reply == "" {
				return nil
			}
		}
		if _, err := io.WriteString(conn, simFramed(reply)); err != nil {
			return err
		}
	}
}

// reply answers the requests that read the member list. It returns "" for others: the model has no znodes.
func (h *simHost) reply(request []byte) string {
	const getData, sync, ping, closeSession, statSize = 4, 9, 11, -11, 68
	head := string(request[:4]) + string(binary.BigEndian.AppendUint64(nil, uint64(h.zxid))) + "\x00\x00\x00\x00"
	switch int32(binary.BigEndian.Uint32(request[4:])) {
	case getData:
		return head + simFramed(h.memberList()+fmt.Sprintf("version=%x", h.zxid>>32<<32)) + string(make([]byte, statSize))
	case sync, ping, closeSession:
		return head + string(request[8:])
	}
	return ""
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
