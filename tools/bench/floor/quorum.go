//go:build linux

package main

import (
	"encoding/binary"

	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// The types of packets between servers (Leader.java).
const (
	typeRequest = 1 + iota
	typeProposal
	typeAck
	typeCommit
)

// Sizes in bytes.
const (
	packetHead  = 16 // type, zxid and the length of the data
	forwardHead = 16 // session, xid and operation
	txnHead     = 32
	txnDigest   = 12
)

// The identities at the end of a packet: those of the client in a forwarded request, and none in the others.
var (
	clientIDs = proto.AppendIDs(nil, []proto.ID{{Scheme: "ip", ID: "127.0.0.1"}})
	noIDs     = proto.AppendIDs(nil, nil)
)

// write is a transaction of one of this server's clients.
type write struct{ zxid, session int64 }

func int32At(b []byte, at int) int32 { return int32(binary.BigEndian.Uint32(b[at:])) }
func int64At(b []byte, at int) int64 { return int64(binary.BigEndian.Uint64(b[at:])) }

func appendHead(b []byte, kind int32, zxid int64, size int) []byte {
	return jute.AppendInt(jute.AppendLong(jute.AppendInt(b, kind), zxid), int32(size))
}

// packet handles the first packet in b, and returns its length. That is 0 if it is incomplete.
func (s *server) packet(c *conn, b []byte) int {
	if len(b) < packetHead {
		return 0
	}
	kind, zxid, end := int32At(b, 0), int64At(b, 4), packetHead+max(int(int32At(b, 12)), 0)
	length := end + len(noIDs)
	if kind == typeRequest {
		length = end + len(clientIDs)
	}
	if len(b) < length {
		return 0
	}
	switch data := b[packetHead:end]; kind {
	case typeRequest:
		s.submit(int64At(data, 0), int32At(data, 8), proto.Op(int32At(data, 12)), data[forwardHead:])
	case typeProposal:
		s.record(zxid, data)
	case typeAck:
		c.acked = zxid
	case typeCommit:
		s.commit(zxid)
	}
	return length
}

// submit proposes a write, or forwards it to the leader.
func (s *server) submit(session int64, xid int32, op proto.Op, body []byte) {
	if !s.leads() {
		c := s.peers[0]
		c.out = appendHead(c.out, typeRequest, -1, forwardHead+len(body))
		c.out = jute.AppendInt(jute.AppendInt(jute.AppendLong(c.out, session), xid), int32(op))
		c.out = append(append(c.out, body...), clientIDs...)
		return
	}
	s.proposed++
	s.txn = append(txn.Header{ClientID: session, Cxid: xid, Zxid: s.proposed, Type: op}.Append(s.txn[:0]), body...)
	if op == proto.OpCreate || op == proto.OpCreate2 {
		s.txn = append(s.txn, 0) // the transaction of a set is as long as its request, and that of a create is a byte longer
	}
	s.txn = appendZeros(s.txn, txnDigest)
	for _, c := range s.peers {
		c.out = append(append(appendHead(c.out, typeProposal, s.proposed, len(s.txn)), s.txn...), noIDs...)
	}
	s.record(s.proposed, s.txn)
}

// record adds a proposal to the log.
func (s *server) record(zxid int64, t []byte) {
	s.log.add(zxid, t)
	if session := int64At(t, 0); serverOf(session) == s.id {
		s.own.push(write{zxid, session})
	}
	if size := valueSize(proto.Op(int32At(t, txnHead-4)), t[txnHead:]); size > 0 {
		s.valueSize = size
	}
}

// advance acknowledges what has become durable. A leader commits what a majority has.
func (s *server) advance() {
	durable := s.log.durable.Load()
	if !s.leads() {
		for c := s.peers[0]; s.synced < durable; s.synced++ {
			c.out = append(appendHead(c.out, typeAck, s.synced+1, -1), noIDs...)
		}
		return
	}
	if len(s.peers) > 0 { // the second highest of three
		a, b := s.peers[0].acked, s.peers[1].acked
		durable = max(min(a, b), min(max(a, b), durable))
	}
	for s.committed < durable {
		s.commit(s.committed + 1)
		for _, c := range s.peers {
			c.out = append(appendHead(c.out, typeCommit, s.committed, -1), noIDs...)
		}
	}
}

// commit answers a write if it is from a client of this server, and the reads that have waited for it.
func (s *server) commit(zxid int64) {
	s.committed = zxid
	if s.own.empty() || s.own.first().zxid != zxid {
		return
	}
	session := s.own.pop().session
	c := s.conn(fdOf(session))
	if c == nil || c.session != session {
		return
	}
	s.answer(c, c.waiting.pop())
	for !c.waiting.empty() && !c.waiting.first().write {
		s.answer(c, c.waiting.pop())
	}
}
