//go:build linux

package main

import (
	"errors"

	"golang.org/x/sys/unix"
)

// conn is a connection to a client or to another server.
type conn struct {
	fd      int
	peer    bool
	in, out []byte // an incomplete message, and what is not sent yet
	listed  bool   // in server.unsent
	full    bool   // the socket did not take all of out
	closing bool   // close it when out is sent
	closed  bool

	acked int64 // of a follower

	session int64
	waiting queue[request] // the first one is a write
}

// server is the state of the thread that serves the connections.
type server struct {
	config
	*poller
	log      *txnLog
	listener int
	conns    []*conn // by file descriptor
	peers    []*conn // the leader's followers, or a follower's leader
	unsent   []*conn // clients
	buf      []byte
	txn      []byte

	sessions                    int64
	proposed, synced, committed int64
	own                         queue[write] // of this server's clients, until they are committed
	valueSize                   int
}

// newServer returns when the servers are connected to each other.
func newServer(c config, log *txnLog) *server {
	s := &server{config: c, poller: newPoller(), log: log, buf: make([]byte, 256<<10)}
	switch {
	case c.servers == 0:
	case s.leads():
		l := listen(c.quorum)
		s.peers = []*conn{s.add(accept(l), true), s.add(accept(l), true)}
	default:
		s.peers = []*conn{s.add(dial(c.quorum), true)}
	}
	s.listener = listen(c.client)
	s.watch(s.listener, level)
	return s
}

func (s *server) leads() bool { return s.id == s.leader }

func (s *server) add(fd int, peer bool) *conn {
	for len(s.conns) <= fd {
		s.conns = append(s.conns, nil)
	}
	s.conns[fd] = &conn{fd: fd, peer: peer}
	s.watch(fd, level)
	return s.conns[fd]
}

// conn returns the connection with a file descriptor, or nil.
func (s *server) conn(fd int) *conn {
	if fd >= len(s.conns) {
		return nil
	}
	return s.conns[fd]
}

// serve reads from all connections that are ready, sends what follows from that, and then syncs the log once.
func (s *server) serve() {
	for {
		for _, e := range s.wait() {
			if fd := int(e.Fd); fd == s.listener {
				s.add(accept(fd), false)
			} else if c := s.conn(fd); c != nil {
				if e.Events&unix.EPOLLOUT != 0 {
					s.toSend(c)
				}
				if e.Events&^unix.EPOLLOUT != 0 {
					s.read(c)
				}
			}
		}
		s.advance()
		s.sendToPeers() // the followers sync while the leader does
		if s.log.threaded {
			s.log.start()
		}
		s.sendToClients()
		if s.log.start() {
			s.advance()
			s.sendToPeers()
			s.sendToClients()
		}
	}
}

// read handles the messages that have arrived on a connection.
func (s *server) read(c *conn) {
	n, ok := transfer(unix.SYS_RECVFROM, c.fd, s.buf)
	if !ok {
		s.close(c)
		return
	}
	b := s.buf[:n]
	if len(c.in) > 0 {
		c.in = append(c.in, b...)
		b = c.in
	}
	for used := 1; used > 0; b = b[used:] {
		if c.peer {
			used = s.packet(c, b)
		} else {
			used = s.request(c, b)
		}
	}
	if len(b) != len(c.in) {
		c.in = append(c.in[:0], b...)
	}
}

// toSend notes that a client has answers.
func (s *server) toSend(c *conn) {
	if !c.listed && !c.peer {
		c.listed, s.unsent = true, append(s.unsent, c)
	}
}

func (s *server) sendToPeers() {
	for _, c := range s.peers {
		s.send(c)
	}
}

func (s *server) sendToClients() {
	for _, c := range s.unsent {
		c.listed = false
		s.send(c)
	}
	s.unsent = s.unsent[:0]
}

func (s *server) send(c *conn) {
	if len(c.out) == 0 || c.closed {
		return
	}
	n, ok := transfer(unix.SYS_SENDTO, c.fd, c.out)
	c.out = c.out[:copy(c.out, c.out[n:])]
	switch full := len(c.out) > 0; {
	case !ok || c.closing && !full:
		s.close(c)
	case full && !c.full:
		c.full = true
		s.control(unix.EPOLL_CTL_MOD, c.fd, level|unix.EPOLLOUT)
	case !full && c.full:
		c.full = false
		s.control(unix.EPOLL_CTL_MOD, c.fd, level)
	}
}

func (s *server) close(c *conn) {
	if c.peer {
		check(errors.New("another server has ended"))
	}
	_ = unix.Close(c.fd)
	s.conns[c.fd], c.closed = nil, true
}

// queue is a list from which the oldest item is taken first. It reuses its memory.
type queue[T comparable] struct {
	items []T
	head  int
}

func (q *queue[T]) empty() bool { return q.head == len(q.items) }
func (q *queue[T]) first() T    { return q.items[q.head] }

func (q *queue[T]) push(item T) {
	if len(q.items) == cap(q.items) && q.head > len(q.items)/2 {
		q.items, q.head = q.items[:copy(q.items, q.items[q.head:])], 0
	}
	q.items = append(q.items, item)
}

func (q *queue[T]) pop() T {
	q.head++
	return q.items[q.head-1]
}
