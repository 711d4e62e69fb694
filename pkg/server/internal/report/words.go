package report

import (
	"bytes"
	"encoding/binary"
	"io"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/zkctl/zkctl/internal/watchquery"
	"github.com/zkctl/zkctl/internal/wire/apps"
	"github.com/zkctl/zkctl/internal/wire/givenup"
	"github.com/zkctl/zkctl/internal/wire/reach"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/metrics"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// words answers the four-letter words of a server.
type words struct {
	s         *Reporter
	traceMask atomic.Int64 // set by stmk and shown by gtmk; it has no other effect
}

// defaultTraceMask is Apache's (ZooTrace.java).
const defaultTraceMask = 0o462

// known implements front.Config.IsWord.
func (w *words) known(word string) bool {
	return slices.Contains(Words(), word)
}

// Words returns the four-letter words that a server knows: Apache's, and those that only this server has.
func Words() []string {
	return append(fourletter.Words(), fourletter.Auth, fourletter.Busy, fourletter.Logn, watchquery.Word, apps.Word)
}

// allows reports whether the whitelist has a word. A server that tells the ephemerals of each session may also tell its
// writes, and one that lists its watches may also count them.
func (v *viewer) allows(word string) bool {
	if v.lacks(word) {
		return false
	}
	if word == fourletter.Logn {
		return v.allows(fourletter.Cons)
	}
	if word == apps.Word && v.allows(fourletter.Cons) {
		return true
	}
	if word == watchquery.Word {
		return v.allows(fourletter.Wchc) || v.allows(fourletter.Wchp)
	}
	return v.listed(word) || word == fourletter.Busy && v.allows(fourletter.Dump)
}

// answer implements front.Config.Word.
func (w *words) answer(word string, more io.Reader) []byte {
	return w.answerTo(w.s.wordViewer(more), word, more)
}

// answerTo returns the answer to a word that is not long.
func (w *words) answerTo(v *viewer, word string, more io.Reader) []byte {
	stats := w.s.Pipeline.Stats()
	stats.Received.Add(1)
	defer stats.Sent.Add(1)
	if !v.allows(word) {
		return []byte(fourletter.NotWhitelistedAnswer(word))
	}
	if !w.s.Pipeline.Serving() && !fourletter.AnswersWithoutQuorum(word) {
		return []byte(w.notServing(word))
	}
	if word == fourletter.Stmk {
		return w.setTraceMask(more)
	}
	if word == apps.Word {
		return w.answerApps(v, more)
	}
	if text, ok := w.fixed(word); ok {
		return []byte(text)
	}
	var b bytes.Buffer
	if err := w.print(v, word, &b); err != nil {
		w.s.Log.Warn("four-letter word not answered", "word", word, "err", err)
	}
	return b.Bytes()
}

func (w *words) notServing(word string) string {
	if word == fourletter.Hash { // without a newline (DigestCommand.java)
		return strings.TrimSuffix(fourletter.NotServingAnswer, "\n")
	}
	return fourletter.NotServingAnswer
}

// setTraceMask reads the eight bytes after stmk (SetTraceMaskCommand.java).
func (w *words) setTraceMask(more io.Reader) []byte {
	var mask [8]byte
	if _, err := io.ReadFull(more, mask[:]); err != nil {
		return nil
	}
	w.traceMask.Store(int64(binary.BigEndian.Uint64(mask[:])))
	return strconv.AppendInt(nil, w.traceMask.Load(), 10)
}

// fixed answers the words that have a fixed answer or return a single value.
func (w *words) fixed(word string) (string, bool) {
	switch word {
	case fourletter.Ruok:
		return fourletter.Imok, true
	case fourletter.Isro:
		switch {
		case w.s.Pipeline.ReadOnly():
			return fourletter.ReadOnly, true
		case w.s.Pipeline.Serving():
			return fourletter.ReadWrite, true
		}
		return fourletter.ReadUnknown, true
	case fourletter.Srst:
		w.s.Pipeline.ResetStats()
		return fourletter.StatsReset, true
	case fourletter.Crst:
		w.s.Pipeline.ResetConnectionStats()
		return fourletter.ConnectionsReset, true
	case fourletter.Gtmk:
		return strconv.FormatInt(w.traceMask.Load(), 10), true
	}
	return "", false
}

func (w *words) print(v *viewer, word string, out io.Writer) error {
	switch word {
	case fourletter.Srvr:
		return w.srvr().Write(out)
	case fourletter.Stat:
		return fourletter.StatAnswer{SrvrAnswer: w.srvr(), Clients: w.connections(false)}.Write(out)
	case fourletter.Cons:
		return fourletter.ConsAnswer{Connections: w.connections(true)}.Write(out)
	case fourletter.Mntr:
		return w.mntr(v.forApache(word)).Write(out)
	case fourletter.Conf:
		return w.conf().Write(out)
	case fourletter.Envi:
		return w.envi(v).Write(out)
	case fourletter.Dirs:
		data, log, err := w.s.Store.DirSizes()
		if err != nil {
			return err
		}
		return fourletter.DirsAnswer{Data: data, Log: log}.Write(out)
	case fourletter.Wchs:
		c := w.s.Pipeline.WatchCounts()
		return fourletter.WchsAnswer{Connections: int64(c.Watchers), Paths: int64(c.Paths), Total: int64(c.Watches)}.Write(out)
	case fourletter.Hash:
		return w.hash().Write(out)
	case fourletter.Logn:
		return w.logins().Write(out)
	case fourletter.Busy:
		return w.busy(v).Write(out)
	}
	return nil
}

// mode returns the server's role as srvr shows it.
func (w *words) mode() string {
	if w.s.Peer == nil {
		return fourletter.ModeStandalone
	}
	if w.s.Pipeline.ReadOnly() {
		return fourletter.ModeReadOnly
	}
	switch w.s.Peer.Status().Role {
	case zab.Leading:
		return fourletter.ModeLeader
	case zab.Observing:
		return fourletter.ModeObserver
	}
	return fourletter.ModeFollower
}

func (w *words) srvr() fourletter.SrvrAnswer {
	st, stats, latency := w.state(), w.s.Pipeline.Stats(), w.s.Pipeline.Latency()
	a := fourletter.SrvrAnswer{
		Version: w.s.Version, Mode: w.mode(), Zxid: fourletter.Zxid(st.zxid), NodeCount: st.znodes,
		Latency:  fourletter.Latency{Min: latency.Min, Avg: latency.Avg, Max: latency.Max},
		Received: stats.Received.Load(), Sent: stats.Sent.Load(), Outstanding: stats.Outstanding(),
		Connections: int64(w.s.connectionCount()), ReadOnly: w.s.Pipeline.ReadOnly(),
	}
	if p := w.s.Peer; p != nil && a.Mode == fourletter.ModeLeader {
		st := p.Status()
		a.Proposals = &fourletter.ProposalSizes{Last: int64(st.LastProposal), Min: int64(st.MinProposal), Max: int64(st.MaxProposal)}
	}
	return a
}

// mntr lists the version and the role of the server, followed by all metrics.
func (w *words) mntr(to *viewer) fourletter.MntrAnswer {
	var a fourletter.MntrAnswer
	a.AddText("version", w.s.Version)
	a.AddText("server_state", w.mode())
	if p := w.s.Peer; p != nil {
		st := p.Status()
		a.AddText("peer_state", peerState(st.Status))
		if st.Role == zab.Observing {
			a.AddInt("observer_master_id", int64(st.Leader))
		}
	}
	to.eachMetric(metrics.FlatVisitor(func(name string, v float64, whole bool) {
		if whole {
			a.AddInt(name, int64(v))
		} else {
			a.AddFloat(name, v)
		}
	}))
	return a
}

// peerState returns Apache's text for the role, the phase and, during synchronization, its
// kind.
func peerState(s zab.Status) string {
	text := s.Role.String() + " - " + s.Phase.String()
	if s.Phase == zab.Synchronization && s.Sync != zab.SyncNone {
		text += " - " + s.Sync.String()
	}
	return text
}

func (w *words) conf() fourletter.ConfAnswer {
	c := w.s.Config
	dataSize, logSize, err := w.s.Store.DirSizes()
	if err != nil {
		w.s.Log.Warn("sizes of the data directories", "err", err)
	}
	var a fourletter.ConfAnswer
	add := func(key, value string) { a.Pairs = append(a.Pairs, fourletter.Pair{Key: key, Value: value}) }
	addInt := func(key string, n int64) { add(key, strconv.FormatInt(n, 10)) }
	_, clientPort := w.s.ClientAddress()
	addInt("clientPort", portOrMinusOne(clientPort))
	_, securePort := w.s.SecureAddress()
	addInt("secureClientPort", portOrMinusOne(securePort))
	add("dataDir", filepath.Join(absolute(c.DataDir), "version-2"))
	addInt("dataDirSize", dataSize)
	add("dataLogDir", filepath.Join(absolute(c.DataLogDir), "version-2"))
	addInt("dataLogSize", logSize)
	addInt("tickTime", c.TickTime.Milliseconds())
	addInt("maxClientCnxns", int64(c.MaxClientCnxns))
	addInt("minSessionTimeout", c.MinSessionTimeout.Milliseconds())
	addInt("maxSessionTimeout", c.MaxSessionTimeout.Milliseconds())
	addInt("clientPortListenBacklog", int64(c.ClientPortListenBacklog))
	if !c.Distributed() {
		addInt("serverId", 0)
		return a
	}
	addInt("serverId", c.MyID)
	addInt("initLimit", int64(c.InitLimit))
	addInt("syncLimit", int64(c.SyncLimit))
	addInt("electionAlg", 3)
	for _, m := range w.s.Members().Servers {
		if m.ID == c.MyID {
			addInt("electionPort", int64(m.Addresses[0].ElectionPort))
			addInt("quorumPort", int64(m.Addresses[0].QuorumPort))
			peerType := int64(0)
			if m.Role == config.Observer {
				peerType = 1
			}
			addInt("peerType", peerType)
		}
	}
	a.Membership = w.s.Members().Text()
	return a
}

func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// absent is Java's text for a property without a value.
const absent = "<NA>"

// envi has Java's keys in Java's order, since scripts look for them (Environment.java).
// Keys without a meaning here have the value [absent]. Go's version, the conditions,
// the last events, sessions that hold extraordinarily much and high sequence counters follow.
func (w *words) envi(v *viewer) fourletter.EnviAnswer {
	var a fourletter.EnviAnswer
	add := func(key, value string) { a.Pairs = append(a.Pairs, fourletter.Pair{Key: key, Value: value}) }
	add("zookeeper.version", w.s.Version)
	host, _ := os.Hostname() // an unknown name is shown as an empty one
	add("host.name", host)
	for _, of := range []string{"version", "vendor", "home", "class.path", "library.path", "io.tmpdir", "compiler"} {
		add("java."+of, absent)
	}
	add("os.name", strings.ToUpper(runtime.GOOS[:1])+runtime.GOOS[1:])
	add("os.arch", runtime.GOARCH)
	add("os.version", kernelRelease())
	if u, err := user.Current(); err == nil {
		add("user.name", u.Username)
		add("user.home", u.HomeDir)
	}
	dir, _ := os.Getwd() // likewise
	add("user.dir", dir)
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	const mb = 1 << 20
	add("os.memory.free", strconv.FormatUint((m.Sys-m.HeapInuse)/mb, 10)+"MB")
	add("os.memory.max", strconv.FormatInt(debug.SetMemoryLimit(-1)/mb, 10)+"MB")
	add("os.memory.total", strconv.FormatUint(m.Sys/mb, 10)+"MB")
	add("go.version", runtime.Version())
	for _, c := range w.s.Conditions.List() {
		add(c.Pair())
		if c.Cause != "" {
			add(c.CausePair())
		}
	}
	if !v.limited { // events name clients
		for _, e := range w.s.Events.Told() {
			add(e.Key, e.Value)
		}
	}
	if w.s.Peer != nil {
		st := w.s.Peer.Status()
		if add(st.Links.Pair()); st.Preference != nil {
			add(st.Preference.Pair())
		}
	}
	if servers := w.s.GivenUp(); len(servers) > 0 {
		add(givenup.Pair(servers))
	}
	if stretches := w.s.Stretches(); len(stretches) > 0 {
		add(reach.Key, reach.Start(stretches).Format(time.RFC3339))
		add(reach.StretchesKey, reach.Format(stretches))
	}
	if b := w.s.Backup(); b != nil {
		add(b.Pair())
	}
	if v.limited { // the rest tells of clients and znodes
		return a
	}
	for _, h := range w.heavySessions() {
		add(h.Pair())
	}
	for i, c := range w.highCounters(v) {
		add(c.Pair(i))
	}
	if text := w.briefApps(v); text != "" {
		add(apps.Key, text)
	}
	return a
}

func kernelRelease() string {
	var u unix.Utsname
	if err := unix.Uname(&u); err != nil {
		return ""
	}
	return unix.ByteSliceToString(u.Release[:])
}

// portOrMinusOne returns the port as the word conf shows it: -1 if there is none.
func portOrMinusOne(port int) int64 {
	if port == 0 {
		return -1
	}
	return int64(port)
}
