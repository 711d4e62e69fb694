// Package openfiles keeps clients from using the file descriptors that a server needs for its log,
// its snapshots and the other servers. Like the limit, the count belongs to the process.
package openfiles

import (
	"io"
	"math"
	"net"
	"slices"
	"sync"
	"syscall"
)

// Code is the condition of a server that refuses new clients from all addresses, because it has reached maxCnxns or its limit of open files.
const Code = "connections-full"

// A Place is the share of one connection.
type Place struct {
	// Spare means that the regular places were taken. The connection may ask a short question, such
	// as a four-letter word. It is closed when newer ones need its place.
	Spare bool
	conn  io.Closer // nil after Release
}

var taken struct {
	sync.Mutex
	regular int
	spare   []*Place // oldest first
}

// places returns how many places there are. The limit can change while the process runs.
func places() (regular, spare int) {
	var l syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l) != nil {
		return math.MaxInt, 0
	}
	limit := int(min(l.Cur, math.MaxInt32))
	reserve := Reserve(limit)
	return limit - reserve, max(reserve/6, 1)
}

// Reserve returns how many file descriptors of a limit the server keeps for itself. An idle server of three has about 22 open.
func Reserve(limit int) int { return min(max(limit/8, 56), 512, limit/8*5) }

// Take gives a new connection a place.
func Take(conn io.Closer) *Place {
	regular, spare := places()
	var oldest io.Closer
	taken.Lock()
	p := &Place{Spare: taken.regular >= regular, conn: conn}
	if !p.Spare {
		taken.regular++
	} else if taken.spare = append(taken.spare, p); len(taken.spare) > spare {
		oldest = taken.spare[0].conn
		taken.spare = slices.Delete(taken.spare, 0, 1)
	}
	taken.Unlock()
	if oldest != nil {
		_ = oldest.Close()
	}
	return p
}

// Release frees the place of a closed connection. Further calls do nothing.
func (p *Place) Release() {
	taken.Lock()
	defer taken.Unlock()
	if p.Spare {
		taken.spare = slices.DeleteFunc(taken.spare, func(o *Place) bool { return o == p })
	} else if p.conn != nil {
		taken.regular--
	}
	p.conn = nil
}

// A Listener gives each TCP connection a place until it is closed.
type Listener struct{ net.Listener }

// Accept implements [net.Listener].
func (l Listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if tcp, ok := conn.(*net.TCPConn); ok {
		return &placedConn{tcp, Take(tcp)}, nil
	}
	return conn, err
}

type placedConn struct {
	*net.TCPConn
	place *Place
}

func (c *placedConn) Close() error {
	defer c.place.Release()
	return c.TCPConn.Close()
}
