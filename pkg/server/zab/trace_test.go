package zab

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
)

// TestTraces runs the commands in testdata and compares the transcripts. With -rewrite it writes the
// current output to the files, for review of the difference. The commands are:
//
//	ensemble voters=N [observers=N] [window=N] [fromlog] [forcesnap]  create servers 1..N without starting them
//	     [database=N]                            number for a history that has none
//	     [lists]                                 each server has its own member list:
//	list SID... voters=(SID,SID...)              write the list to their zoo.cfg, for the next start
//	disk SID log=(1.1,1.2) accepted=E current=E  set the contents of a disk
//	     [purged] [base=1.1]                     the log files are deleted; the server starts from that zxid
//	     [whole=1.1]                             the history up to that zxid came in one snapshot
//	disk SID rejoin accepted=E                   the history was set aside; the leader's will replace it
//	disk SID empty                               delete everything on the disk
//	disk SID log=(0.1,0.2) alone                 the server was standalone until now
//	disk SID ... database=N                      number of the history
//	swap SID                                     exchange the disk with a spare one, which is empty at first
//	start SID... [window=N]                      start servers from their disks
//	crash SID [keep=N]                           crash; N of the pending disk operations survive
//	cut SID SID, heal SID SID                    interrupt or restore the network between two servers
//	break SID SID                                break a learner's connection to its leader
//	tick [SID...] [n=N]                          let N ticks pass, for all servers or the given ones
//	mail SID SID [n=N]                           deliver N election messages
//	deliver SID SID [n=N]                        deliver N packets from the first server to the second
//	lose SID SID                                 lose the election messages from the first server to the second
//	sync SID [n=N]                               complete the pending disk work
//	propose SID DATA
//	handover SID [to=SID] [stops]                the leader hands its role to another server
//	settle [ticks=N]                             deliver and sync everything, and again after each of N ticks
//	state
//
// Pings are not shown. With quiet, a command prints only the result and no messages. After every
// command, the world checks the guarantees of Zab. It reports violations on lines that start with
// FAULT.
func TestTraces(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		tr := &tracer{}
		datadriven.RunTest(t, path, tr.run)
		if tr.world != nil && len(tr.faults) > 0 {
			t.Errorf("promises broken: %v", tr.faults)
		}
	})
}

// tracer runs the commands of one file.
type tracer struct {
	*world
	kept node // see swap
	out  strings.Builder
}

func (tr *tracer) run(t *testing.T, d *datadriven.TestData) string {
	tr.out.Reset()
	if d.Cmd == "ensemble" {
		tr.ensemble(t, d)
		return ""
	}
	commands := map[string]func(*testing.T, *datadriven.TestData){
		"disk": tr.setDisk, "start": tr.start, "crash": tr.crash, "cut": tr.cut, "heal": tr.heal, "break": tr.breakLink,
		"tick": tr.tick, "mail": tr.deliverMail, "deliver": tr.deliver, "lose": tr.lose, "list": tr.list, "sync": tr.sync,
		"propose": tr.propose, "handover": tr.handOver, "settle": tr.settle, "state": tr.state, "swap": tr.swap,
	}
	command := commands[d.Cmd]
	if command == nil {
		d.Fatalf(t, "no such command: %s", d.Cmd)
	}
	if tr.trace = tr.print; d.HasArg("quiet") {
		tr.trace = func(string, ...any) {}
	}
	command(t, d)
	if d.HasArg("quiet") {
		tr.state(t, d)
	}
	if tr.out.Len() == 0 {
		return "ok"
	}
	return tr.out.String()
}

// print adds a line to the transcript. It omits pings, because there are too many.
func (tr *tracer) print(format string, args ...any) {
	if line := fmt.Sprintf(format, args...); !strings.Contains(line, " PING ") {
		fmt.Fprintln(&tr.out, line)
	}
}

// sids returns the numeric arguments.
func sids(d *datadriven.TestData) []Sid {
	var list []Sid
	for _, arg := range d.CmdArgs {
		if n, err := strconv.Atoi(arg.Key); err == nil && len(arg.Vals) == 0 {
			list = append(list, Sid(n))
		}
	}
	return list
}

// number returns the value of key=N.
func number(t *testing.T, d *datadriven.TestData, key string, otherwise int) int {
	d.MaybeScanArgs(t, key, &otherwise)
	return otherwise
}

func (tr *tracer) ensemble(t *testing.T, d *datadriven.TestData) {
	c := fastConfig(number(t, d, "voters", 3), number(t, d, "observers", 0))
	c.WindowCount, c.FromLog = number(t, d, "window", 100), d.HasArg("fromlog")
	c.ForceSnap = d.HasArg("forcesnap")
	c.NewDatabase = uint64(number(t, d, "database", 0))
	tr.world = newWorld(c)
	if d.HasArg("incarnations") {
		tr.runs = 1
	}
	if d.HasArg("lists") {
		tr.lists = map[string]*Membership{}
	}
}

func (tr *tracer) setDisk(t *testing.T, d *datadriven.TestData) {
	n := tr.node(sids(d)[0])
	n.disk = nil
	arg, _ := d.Arg("log")
	for _, z := range arg.Vals {
		n.disk = append(n.disk, Proposal{Zxid: parseZxid(t, z), Data: []byte("old" + z)})
	}
	n.files = slices.Clone(n.disk)
	if d.HasArg("purged") {
		n.files = nil
	}
	if arg, ok := d.Arg("whole"); ok {
		n.whole = parseZxid(t, arg.Vals[0])
	}
	if arg, ok := d.Arg("base"); ok {
		n.base = parseZxid(t, arg.Vals[0])
	}
	n.epochs = Epochs{int64(number(t, d, "accepted", 0)), int64(number(t, d, "current", 0))}
	n.empty = d.HasArg("empty")
	n.rejoin = d.HasArg("rejoin") || n.empty
	n.origin = Origin{Database: uint64(number(t, d, "database", 0)), Alone: d.HasArg("alone")}
}

func (tr *tracer) swap(_ *testing.T, d *datadriven.TestData) {
	n, spare := tr.node(sids(d)[0]), tr.kept
	if spare.world == nil {
		spare = node{world: tr.world, sid: n.sid, rejoin: true, empty: true}
	}
	spare.lost = append(spare.lost, n.disk)
	tr.kept, *n = *n, spare
}

func (tr *tracer) list(t *testing.T, d *datadriven.TestData) {
	members := func(key string) (list []Sid) {
		arg, _ := d.Arg(key)
		for _, v := range arg.Vals {
			n, err := strconv.Atoi(v)
			if err != nil {
				t.Fatal(err)
			}
			list = append(list, Sid(n))
		}
		return list
	}
	for _, sid := range sids(d) {
		tr.node(sid).list, tr.node(sid).observers = members("voters"), members("observers")
	}
}

func parseZxid(t *testing.T, s string) Zxid {
	epoch, counter, _ := strings.Cut(s, ".")
	e, err1 := strconv.ParseInt(epoch, 10, 32)
	c, err2 := strconv.ParseUint(counter, 10, 32)
	if err1 != nil || err2 != nil {
		t.Fatalf("zxid %q: want epoch.counter", s)
	}
	return MakeZxid(e, uint32(c))
}

func (tr *tracer) start(t *testing.T, d *datadriven.TestData) {
	for _, sid := range sids(d) {
		tr.print("%d starts", sid)
		tr.node(sid).start(number(t, d, "window", 100))
	}
}

func (tr *tracer) crash(t *testing.T, d *datadriven.TestData) {
	n := tr.node(sids(d)[0])
	n.crash(number(t, d, "keep", 0))
	tr.print("%d crashed; its disk: log %s accepted %d current %d", n.sid, short(n.disk), n.epochs.Accepted, n.epochs.Current)
}

func (tr *tracer) cut(_ *testing.T, d *datadriven.TestData)  { tr.world.cut(sids(d)[0], sids(d)[1]) }
func (tr *tracer) heal(_ *testing.T, d *datadriven.TestData) { tr.world.heal(sids(d)[0], sids(d)[1]) }

// linksBetween returns the links between two servers, whichever of them is the leader.
func (tr *tracer) linksBetween(a, b Sid) []*link {
	var found []*link
	for _, l := range tr.links {
		if l.learner == a && l.leader == b || l.learner == b && l.leader == a {
			found = append(found, l)
		}
	}
	return found
}

func (tr *tracer) breakLink(_ *testing.T, d *datadriven.TestData) {
	for _, l := range tr.linksBetween(sids(d)[0], sids(d)[1]) {
		tr.world.breakLink(l)
	}
}

func (tr *tracer) tick(t *testing.T, d *datadriven.TestData) {
	for range number(t, d, "n", 1) {
		for _, n := range tr.nodes {
			if list := sids(d); len(list) == 0 || slices.Contains(list, n.sid) {
				tr.world.tick(n)
			}
		}
	}
}

func (tr *tracer) deliverMail(t *testing.T, d *datadriven.TestData) {
	r := route{sids(d)[0], sids(d)[1]}
	for range number(t, d, "n", 1) {
		if len(tr.mail[r]) == 0 {
			d.Fatalf(t, "no mail from %d to %d", r.from, r.to)
		}
		tr.world.deliverMail(r)
	}
}

func (tr *tracer) lose(_ *testing.T, d *datadriven.TestData) {
	r := route{sids(d)[0], sids(d)[1]}
	for _, p := range tr.mail[r] {
		tr.print("%s lost", show(p))
	}
	delete(tr.mail, r)
}

// deliver delivers the next packets of a link in one direction. Establishing a connection, or noticing
// that it broke, counts as one packet.
func (tr *tracer) deliver(t *testing.T, d *datadriven.TestData) {
	from, to := sids(d)[0], sids(d)[1]
	for range number(t, d, "n", 1) {
		if !tr.deliverOne(from, to) {
			d.Fatalf(t, "nothing under way from %d to %d", from, to)
		}
	}
}

func (tr *tracer) deliverOne(from, to Sid) bool {
	for _, l := range tr.linksBetween(from, to) {
		switch {
		case l.leader == to && !l.up && len(l.downAt) == 0:
			tr.connect(l)
		case l.leader == to && len(l.toLeader) > 0:
			tr.deliverUp(l)
		case l.learner == to && len(l.toLearner) > 0:
			tr.deliverDown(l)
		case slices.Contains(l.downAt, to):
			tr.noticeDown(l, to)
		default:
			continue
		}
		return true
	}
	return false
}

func (tr *tracer) sync(t *testing.T, d *datadriven.TestData) {
	tr.node(sids(d)[0]).sync(number(t, d, "n", 1<<30))
}

func (tr *tracer) propose(_ *testing.T, d *datadriven.TestData) {
	n := tr.node(sids(d)[0])
	p := Proposal{Zxid: n.peer.NextZxid(), Data: []byte(d.CmdArgs[1].Key)}
	if err := n.peer.Propose(p); err != nil {
		tr.print("refused: %v", err)
	}
	n.collect()
}

func (tr *tracer) handOver(t *testing.T, d *datadriven.TestData) {
	n := tr.node(sids(d)[0])
	if err := n.peer.HandOver(Sid(number(t, d, "to", None)), d.HasArg("stops")); err != nil {
		tr.print("refused: %v", err)
	}
	n.collect()
}

// settle delivers everything that is in transit.
func (tr *tracer) settle(t *testing.T, d *datadriven.TestData) {
	for tick := number(t, d, "ticks", 0); ; tick-- {
		for tr.settleOne() {
		}
		if tick == 0 {
			return
		}
		for _, n := range tr.nodes {
			tr.world.tick(n)
		}
	}
}

// settleOne makes the next move of the network, if there is one, and completes all disk work.
func (tr *tracer) settleOne() bool {
	moves := tr.moves()
	if len(moves) > 0 {
		moves[0].do()
	}
	synced := false
	for _, n := range tr.nodes {
		if len(n.todo) > 0 {
			n.sync(1 << 30)
			synced = true
		}
	}
	return synced || len(moves) > 0
}

func (tr *tracer) state(*testing.T, *datadriven.TestData) {
	for _, n := range tr.nodes {
		if n.peer == nil {
			tr.print("%d: down", n.sid)
			continue
		}
		st := n.peer.Status()
		if by := st.ReplacedBy; by != nil {
			tr.print("%d: replaced by incarnation %s", n.sid, dotted(by.Number))
			continue
		}
		mode := ""
		if st.Sync != SyncNone {
			mode = ", by " + st.Sync.String()
		}
		tr.print("%d: %s%s; accepted %d current %d; log %s tree %s", n.sid, showPlace(st.RoleChange), mode,
			st.Epochs.Accepted, st.Epochs.Current, short(n.log), short(n.applied))
		if st.NoVote {
			tr.print("   no vote")
		}
		if len(st.Silent) > 0 {
			tr.print("   waits for %v", st.Silent)
		}
		if len(st.Witnesses) > 0 {
			tr.print("   observers %v have a history", st.Witnesses)
		}
		for _, sid := range slices.Sorted(maps.Keys(st.Foreign)) {
			tr.print("   server %d has database %d, this one %d", sid, st.Foreign[sid], st.Origin.Database)
		}
		for _, l := range st.Learners {
			tr.print("   learner %d: observer %t synced %t %s acked %s", l.Sid, l.Observer, l.Synced, l.Sync, dotted(l.Acked))
		}
	}
	tr.print("committed: %s", short(tr.order))
}
