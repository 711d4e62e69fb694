package quorum

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/internal/names"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// This file ties the id of a member to its address in the member list, with [Config.CheckAddress]. A clone has all files of
// its original, so only its place tells the two apart.
//
// Mostly a connection comes from the member's address. Behind NAT, or from a second network, it does not. We then ask the
// election port at the member's address whether that is the same process:
//
//	question  long "zkwho" | long sid | long run
//	answer    byte 1 for yes, or 0
//
// The question takes the place of a greeting. Apache's servers and earlier releases close the connection.
const whoMark int64 = -0x7a6b77686f

// isElsewhere reports whether the sender of a packet is not at the address of the member whose id it has. It may wait for the
// network.
func (e *election) isElsewhere(p zab.Packet) bool {
	listed := e.member(p.From)
	if !e.cfg.CheckAddress || listed == nil || p.Sender == nil {
		return false
	}
	e.mu.Lock()
	known := e.placed[p.From] == p.Sender.Run
	e.mu.Unlock()
	if known {
		return false
	}
	places := e.placesOf(*listed)
	if !slices.ContainsFunc(places, func(m config.Server) bool { return comesFrom(e.ctx, p, m) }) &&
		!slices.ContainsFunc(places, func(m config.Server) bool { return e.answersAt(p, m) }) {
		return true
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.placed[p.From] = p.Sender.Run
	return false
}

// placesOf returns a member with each address at which it may be. While a roll changes the member lists, these include the one
// with which the ensemble last served, and the new one.
func (e *election) placesOf(listed config.Server) (places []config.Server) {
	add := func(m config.Server, ok bool) {
		if ok && !slices.Equal(m.Addresses, listed.Addresses) {
			places = append(places, m)
		}
	}
	if e.cfg.NewAddress != nil { // first, because the former machine may be dead, and a question to it takes long
		add(e.cfg.NewAddress(listed.ID))
	}
	places = append(places, listed)
	if e.cfg.Served != nil {
		add(e.cfg.Served.Server(listed.ID))
	}
	return places
}

// comesFrom reports whether a packet comes from a host of a member, and its sender claims no other port there.
func comesFrom(ctx context.Context, p zab.Packet, m config.Server) bool {
	if p.Sender.Address != strings.Join(m.QuorumAddresses(), "|") {
		return false
	}
	source := net.ParseIP(p.Source)
	return slices.ContainsFunc(m.Addresses, func(a config.Address) bool {
		ips, _ := names.Addresses(ctx, a.Host) // without them, the question decides
		return slices.ContainsFunc(ips, func(ip string) bool { return source != nil && source.Equal(net.ParseIP(ip)) })
	})
}

// answersAt reports whether the sender of a packet is the process at the election port of a member.
func (e *election) answersAt(p zab.Packet, m config.Server) bool {
	conn, err := dialAny(e.ctx, e.cfg.CnxTimeout, m.ElectionAddresses(), e.cfg.TLS, nil)
	if err != nil {
		e.log.Log(e.ctx, e.complaints.level(p.Source), "a server has the id of a member, and nothing answers at the member's address", "sid", p.From, "from", p.Source, "err", err)
		return false
	}
	defer closeWith(e.ctx, conn)()
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(e.cfg.CnxTimeout))
	var answer [1]byte
	if _, err = conn.Write(jute.AppendLong(jute.AppendLong(jute.AppendLong(nil, whoMark), int64(p.From)), int64(p.Sender.Run))); err == nil {
		_, err = io.ReadFull(conn, answer[:])
	}
	return answer[0] == 1 || err != nil && p.Sender.Health&zab.Answers == 0 // it may be an earlier release
}

// answerWho reads the rest of a question, and answers it. The asking server notices a failure.
func (e *election) answerWho(conn net.Conn) {
	var b [16]byte
	if _, err := io.ReadFull(conn, b[:]); err == nil {
		sid, run := zab.Sid(binary.BigEndian.Uint64(b[:])), binary.BigEndian.Uint64(b[8:])
		_, _ = conn.Write(jute.AppendBool(nil, sid == e.cfg.Self && run == e.cfg.run))
	}
}
