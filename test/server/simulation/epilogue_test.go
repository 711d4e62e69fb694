package simulation

import (
	"fmt"
	"slices"
	"time"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// epilogue lets some seeds go on with a healthy ensemble, to check promises
// that hold only if packets and disks are prompt and no process is paused.
func (w *world) epilogue(seed int64) {
	serving := slices.DeleteFunc(w.members(), func(s *server) bool { return s.peer == nil })
	if len(serving) < 2 || len(serving) != len(w.members()) {
		return
	}
	switch seed % 8 {
	case 1, 6:
		w.contendForLock(serving)
	case 2, 5:
		w.handOverUnderLoad(serving)
	}
}

// promptly lets a tick pass, in which all packets arrive.
func (w *world) promptly() {
	w.ticks()
	w.settle()
}

// begin gives a client a new session on a server, and reports whether that
// has worked.
func (c *client) begin(s *server, timeout time.Duration) bool {
	c.leave()
	c.session, c.secret, c.timeout, c.stays = 0, nil, timeout, true
	c.connect(s)
	c.settle()
	c.listen()
	return c.connected()
}

// handOverUnderLoad moves the leader while the clients send requests. No client
// may lose its connection or wait in vain, unless its server had to replace
// its tree, or has no memory for the answers that it holds.
func (w *world) handOverUnderLoad(serving []*server) {
	clients := w.clients[:3]
	conns := make([]*connection, len(clients))
	for i, c := range clients {
		if !c.begin(serving[w.rnd.Intn(len(serving))], 100*tick) {
			return
		}
		conns[i] = c.conn
	}
	leader := w.server(serving[0].place.Leader)
	epoch, rebased := leader.place.Epoch, w.rebased()
	w.load(clients, 20)
	if w.hold == 0 || leader.peer == nil || leader.peer.HandOver(zab.None, false) != nil {
		return
	}
	w.trace("a handover under load")
	leader.collect()
	w.load(clients, 100)
	for _, c := range clients {
		for range c.depth { // each write may wait until the client has read
			w.settle()
			c.listen()
		}
	}
	w.settle()
	if !w.leaderStays() || leader.place.Epoch != epoch+1 || w.rebased() != rebased {
		return
	}
	for i, c := range clients {
		if c.listen(); c.conn != conns[i] {
			if conns[i].at.narrow {
				return
			}
			w.fault("client %d loses its connection to %d in a handover", c.id, conns[i].at.host)
		} else if len(c.conn.waiting()) > 0 {
			w.fault("after a handover, client %d still waits for %v", c.id, c.conn.waiting())
		}
	}
	w.saw("kept: all, in a handover under load")
}

// rebased returns how often a tree was replaced or cut back.
func (w *world) rebased() int {
	return w.reached["disk: log truncated"] + w.reached["disk: snapshot installed"]
}

// load makes random moves of clients, disks and the network, while no time
// passes.
func (w *world) load(clients []*client, moves int) {
	for range moves {
		switch k := w.rnd.Intn(8); {
		case k == 0:
			clients[w.rnd.Intn(len(clients))].act()
		case k <= 2:
			w.anyMachine().work(4)
		default:
			if moves := w.moves(); len(moves) > 0 {
				moves[w.rnd.Intn(len(moves))].do()
			}
		}
	}
}

// lockTimeout is the session timeout of the holder of the lock. A server that
// closes its connections when it loses its leader does so in time for it:
// SyncLimit and the time between two pings are less than two thirds of it.
const lockTimeout = 36 * tick

// contendForLock cuts off the server of a client that holds a lock, while a
// rival tries to get it. Like a LeaderLatch, the holder relies on its lock as
// long as it has its connection.
func (w *world) contendForLock(serving []*server) {
	w.rnd.Shuffle(len(serving), func(i, j int) { serving[i], serving[j] = serving[j], serving[i] })
	holder, rival, home := w.clients[0], w.clients[1], serving[0]
	if !rival.begin(serving[1], 100*tick) || !holder.begin(home, lockTimeout) {
		return
	}
	taken, held := holder.tryLock(), holder.conn
	w.settle()
	if holder.listen(); !taken.succeeded() {
		return
	}
	for range w.rnd.Intn(int(lockTimeout / 3 / tick)) { // so that its pings come at any time
		w.promptly()
	}
	outage := outage{world: w, home: home, client: held, deaf: w.rnd.Intn(4) > 0, flaps: w.rnd.Intn(3) > 0}
	w.delays = outage.flaps // so that the server returns as soon as the network heals
	outage.begin(outage.flaps || w.rnd.Intn(2) == 0)
	var try *exchange
	for range 2 * lockTimeout / tick {
		outage.tick()
		holder.listen()
		w.sawIf(holder.conn == held && held.latest.term > held.began.term, "lock: kept through a loss of the leader")
		rival.listen()
		switch {
		case w.over():
			return
		case holder.conn != held && outage.flaps: // its session may still expire, but it does not rely on the lock
			return
		case try != nil && try.succeeded():
			w.saw("lock: taken from a holder that is cut off")
			w.demand(checkLock(holder.conn == held, time.Since(held.heard), lockTimeout))
			return
		case rival.conn == nil:
			rival.connect(serving[1])
		case rival.mayAsk() && !hasLock(rival.conn.at):
			try = rival.tryLock()
		}
	}
}

// checkLock judges the old holder of a lock when another client has got it.
func checkLock(connected bool, silence, timeout time.Duration) error {
	if connected && silence < timeout*2/3 {
		return fmt.Errorf("two clients hold the lock: the first is still connected, and heard its server %v ago", silence)
	}
	return nil
}

const lockPath = "/lock"

func (c *client) tryLock() *exchange {
	x := &exchange{op: proto.OpCreate, tag: c.nextTag()}
	c.submit(x, create(lockPath, x.tag, proto.ModeEphemeral))
	return x
}

// hasLock stands for the rival's watch: it reports whether a server's tree has
// the znode of the lock.
func hasLock(s *server) (found bool) {
	s.pipe.View(func(t *tree.Tree) { _, found = t.Get(lockPath) })
	return found
}

// An outage keeps a server from reaching the others.
type outage struct {
	*world
	home    *server
	client  *connection   // to that server
	deaf    bool          // the server does not hear the others either
	flaps   bool          // the network heals shortly before the client gives up, but only until the server serves again
	silence time.Duration // it heals when the client has heard nothing for so long
	term    int           // of the server when it was cut off
}

// begin cuts the server off. Unless its links break, it takes a while to notice.
func (o *outage) begin(breaks bool) {
	o.trace("%d is cut off", o.home.host)
	for _, s := range o.machines() {
		if s != o.home {
			o.cut(o.home.host, s.host)
		}
		if s != o.home && o.deaf {
			o.cut(s.host, o.home.host)
		}
	}
	for _, l := range slices.Clone(o.links) {
		if breaks && (l.learner == o.home.host || l.leader == o.home.host) {
			o.breakLink(l)
		}
	}
	o.silence, o.term = lockTimeout*2/3-time.Duration(1+o.rnd.Intn(8))*tick, o.home.now().term
}

// tick lets a tick pass, in which all packets arrive that are not cut off.
func (o *outage) tick() {
	o.ticks()
	if o.flaps && len(o.cuts) > 0 && time.Since(o.client.heard) >= o.silence {
		o.trace("the network heals")
		clear(o.cuts)
	}
	back := func() bool { return len(o.cuts) == 0 && o.home.now().term > o.term }
	if o.settleUntil(back); back() {
		o.begin(o.rnd.Intn(4) == 0)
		o.settle()
	}
}
