// This program was written for commit 82bbaf7, and compiles with it. Do not adapt it to later versions.
//
// It takes pairs of a quorum and an election address, and runs a peer for each pair. The last peer is
// an observer. The peers commit one transaction, and the program prints what they know.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/pkg/server/membership"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

func main() {
	var members []quorum.Member
	var text strings.Builder
	for a := os.Args[1:]; len(a) >= 2; a = a[2:] {
		m := quorum.Member{Sid: zab.Sid(len(members) + 1), Quorum: a[:1], Election: a[1:2], Observer: len(a) == 2}
		role := map[bool]string{false: "participant", true: "observer"}[m.Observer]
		_, port, _ := strings.Cut(a[1], ":")
		fmt.Fprintf(&text, "server.%d=%s:%s:%s;127.0.0.1:%d\n", m.Sid, a[0], port, role, 2180+m.Sid)
		members = append(members, m)
	}
	text.WriteString("group.1=1:2:3\nweight.1=5\nweight.2=1\nweight.3=1\nversion=0")

	committed, leading := make(chan string, len(members)), make(chan func(), len(members))
	var peers []*quorum.Peer
	for _, m := range members {
		s := &server{committed: committed, leading: leading}
		peer, err := quorum.NewPeer(quorum.Config{
			Self: m.Sid, Members: members, Text: text.String(),
			Groups: map[zab.Sid]int64{1: 1, 2: 1, 3: 1}, Weights: map[zab.Sid]int64{1: 5},
			TickTime: 2 * time.Second, InitLimit: 10, SyncLimit: 10,
			Reconfig: &quorum.Reconfig{
				Version: 7, Self: m, Parse: membership.Parse,
				Seen:     func(quorum.Membership) {},
				Activate: func(quorum.Membership) error { return nil },
			},
		}, s, s)
		if err != nil {
			log.Fatal(err)
		}
		s.order, peers = peer, append(peers, peer)
	}
	run := func(p *quorum.Peer) { log.Fatal(p.Run(context.Background())) }

	// With its weight, the first peer is a quorum by itself.
	go run(peers[0])
	propose := <-leading
	for _, p := range peers[1:] {
		go run(p)
	}
	for peers[0].Status().SyncedFollowers < 2 || peers[0].Status().SyncedObservers < 1 {
		time.Sleep(10 * time.Millisecond)
	}
	propose()
	for range peers {
		fmt.Println("committed", <-committed)
	}
	in := peers[0].Status().Members
	fmt.Println("voters", in.Voters, "observers", in.Observers, "version", int64(in.Version))
	fmt.Println("client address", strings.Contains(in.Text, ";127.0.0.1:2183\n"))
	parsed, err := membership.Parse(text.String())
	if err != nil {
		log.Fatal(err)
	}
	last := parsed.Members[len(parsed.Members)-1]
	fmt.Println("parsed", last.Sid, last.Observer, last.Quorum[0] == members[3].Quorum[0], last.Election[0] == members[3].Election[0])
}

// server is a log that stores nothing, and a machine without a state.
type server struct {
	order     quorum.Order
	committed chan<- string
	leading   chan<- func() // gets a function that proposes a transaction
	last      atomic.Int64
}

func (s *server) Commit(all []zab.Proposal) {
	for _, p := range all {
		s.last.Store(int64(p.Zxid))
		s.committed <- strings.TrimSpace(string(p.Data))
	}
}

func (s *server) Term(t quorum.Term) {
	if t.Next != 0 {
		s.leading <- func() {
			s.order.Propose(int64(t.Epoch), []zab.Proposal{{Zxid: t.Next, Data: fmt.Appendf(nil, "%-40s", "hello")}})
		}
	}
}

func (s *server) Snapshot() (quorum.Snapshot, error)       { return s, nil }
func (s *server) Zxid() int64                              { return s.last.Load() }
func (s *server) WriteTo(io.Writer) (int64, error)         { return 0, nil }
func (s *server) Receive(io.Reader) (quorum.Staged, error) { return s, nil }
func (s *server) MembersIn(quorum.Staged) string           { return "" }
func (s *server) Install(quorum.Staged, zab.Zxid) error    { return nil }
func (s *server) Truncate(zab.Zxid) error                  { return errors.ErrUnsupported }
func (s *server) CanTruncate(zab.Zxid) bool                { return false }
func (s *server) Request(zab.Sid, quorum.Request)          {}
func (s *server) Revalidate(zab.Sid, int64, int32) bool    { return false }
func (s *server) Touch(zab.Sid, []quorum.Touch)            {}
func (s *server) Touched() []quorum.Touch                  { return nil }
func (s *server) Revalidated(int64, bool)                  {}
func (s *server) Synced()                                  {}
func (s *server) Append([]zab.Proposal) error              { return nil }
func (s *server) Sync() error                              { return nil }
func (s *server) WriteEpochs(zab.Epochs) error             { return nil }
