package install

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// PhaseCopy is the phase in which a snapshot is copied from or to a host.
const PhaseCopy Phase = "copy"

// A Snapshot is a snapshot of a running ensemble in a file on this machine.
type Snapshot struct {
	File   string
	Server string    // from which it was read
	Time   time.Time // all writes that were acknowledged before are in it
}

// Snapshot writes the current state of the ensemble to a directory on this machine. It contains all transactions that
// were acknowledged before the call, and none that was not committed.
//
// It asks the servers for the last committed transaction Z. Then it creates a snapshot of exactly the state after Z on
// the host of one of the servers, from the files in its data directories, and copies it. It prefers followers, whose load
// matters least. If one server fails, it tries the next one. The servers may be those of Apache ZooKeeper.
//
// If no server serves, the snapshot comes from the memory of one whose files are gone. It then also has the transactions
// that this server had logged, whether they were committed or not.
func (s *Session) Snapshot(ctx context.Context, dir string) (Snapshot, error) {
	if err := s.gate.admitLocked(ctx, intent{}); err != nil {
		return Snapshot{}, err
	}
	if s.gate.identity.ID == "" { // it is not new, although zkctl may not have installed it
		s.gate.id, s.gate.revision = s.gate.derivedID(), nil
	}
	b := snapshotter{events: s.events, hosts: s.hosts, state: s.state, prober: s.prober, binary: s.opts.Binary, dir: dir}
	servers, err := b.sources(ctx)
	if err != nil {
		if snap, found, err := b.snapshotFromMemory(ctx); found {
			return snap, err
		}
		return Snapshot{}, err
	}
	var errs []error
	for _, v := range servers {
		m := s.hosts.machineOf(v.Name)
		snap, err := b.snapshotFrom(ctx, m, v)
		if err == nil {
			return snap, nil
		}
		errs = append(errs, err)
		if ctx.Err() != nil {
			break
		}
		s.events.reportFailure(PhaseCopy, v.Name, "make a snapshot", err)
	}
	if snap, found, err := b.snapshotFromMemory(ctx); found { // they may have noticed meanwhile that their files are gone
		return snap, err
	}
	return Snapshot{}, errors.Join(errs...)
}

// snapshotter makes one snapshot of a session's ensemble.
type snapshotter struct {
	events *eventSender
	hosts  *fleet
	state  *ensembleState
	prober *prober
	binary *Binary
	dir    string // on this machine
}

// sources returns the chosen servers that can provide a snapshot, the best one first.
func (b snapshotter) sources(ctx context.Context) ([]inventory.Server, error) {
	rank := make(map[string]int)
	var out []inventory.Server
	servers, statuses := b.prober.statuses(ctx)
	for i, v := range servers {
		at := sourceRank(statuses[i], statuses)
		if m := b.hosts.machineOf(v.Name); b.hosts.chosen(v) && m != nil && m.host != nil && at >= 0 {
			out, rank[v.Name] = append(out, v), at
		}
	}
	if len(out) == 0 {
		e := fourletter.Evaluate(statuses, b.hosts.voters())
		return nil, &problem.Problem{Op: "make a snapshot", Err: fmt.Errorf("no server with a reachable host serves: %s", strings.Join(e.Reasons, "; ")),
			Do: "start the servers, or create a snapshot from the files of a stopped one with zkctl snapshot create on its host"}
	}
	slices.SortStableFunc(out, func(a, b inventory.Server) int { return cmp.Compare(rank[a.Name], rank[b.Name]) })
	return out, nil
}

// sourceRank returns a lower number for a better source, and -1 for a server that is none. Until the first write of an epoch,
// Apache's followers report an earlier zxid than their leader. Nothing shows then that they have caught up, so they come last.
func sourceRank(st fourletter.Status, all []fourletter.Status) int {
	order := []string{fourletter.ModeFollower, fourletter.ModeObserver, fourletter.ModeLeader, fourletter.ModeStandalone}
	at := slices.Index(order, st.Role)
	if at >= 0 && slices.ContainsFunc(all, func(o fourletter.Status) bool { return o.Zxid > st.Zxid && uint32(o.Zxid) == 0 }) {
		return len(order)
	}
	return at
}

// committed returns the last transaction that any server has applied. A server applies a transaction before it answers
// its client, so this includes all that were acknowledged. The leader must be among them: it may answer its clients before
// the others apply the transaction.
func (b snapshotter) committed(ctx context.Context) (zxid uint64, err error) {
	_, statuses := b.prober.statuses(ctx)
	led := false
	for _, st := range statuses {
		if st.State == fourletter.Serving && !st.ReadOnly {
			zxid = max(zxid, uint64(st.Zxid))
			led = led || st.Role == fourletter.ModeLeader || st.Role == fourletter.ModeStandalone
		}
	}
	if !led {
		return 0, &problem.Problem{Op: "make a snapshot", Err: errors.New("the leader did not answer, so the last acknowledged transaction is unknown"),
			Do: "zkctl status shows which servers answer; the inventory must list all of them"}
	}
	return zxid, nil
}

// workPrefix begins the names of temporary directories in a data directory.
const workPrefix = ".zkctl-copy-"

// sweepWork removes the temporary directories of runs that were cut off more than a day ago.
const sweepWork = `find "$1" -maxdepth 1 -name '` + workPrefix + `*' -mtime +0 -exec rm -rf {} + 2>/dev/null; :`

// source is a server whose files are read.
type source struct {
	events  *eventSender
	prober  *prober
	binary  *Binary // for the machine
	m       *machine
	v       inventory.Server // with the directories that it uses, and the account that owns them
	work    string           // a temporary directory on the host
	program string           // zkctl on the host
}

func (b snapshotter) sourceOn(m *machine) source {
	return source{events: b.events, prober: b.prober, binary: b.binary.forArch(m.facts.Arch), m: m}
}

func (b snapshotter) snapshotFrom(ctx context.Context, m *machine, v inventory.Server) (snap Snapshot, err error) {
	src := b.sourceOn(m)
	if err := src.prepare(ctx, v); err != nil {
		return snap, err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lockGrace)
		defer cancel()
		err = errors.Join(err, m.host.RemoveAll(ctx, src.work))
	}()
	if err := src.begin(ctx); err != nil {
		return snap, err
	}
	snap = Snapshot{Server: v.Name, Time: b.events.now().UTC()}
	zxid, err := b.committed(ctx)
	if err != nil {
		return snap, err
	}
	made, err := src.create(ctx, zxid)
	if err != nil {
		return snap, err
	}
	snap.File = filepath.Join(b.dir, path.Base(made.File))
	return snap, src.fetch(ctx, made, snap.File)
}

// find finds the directories of a server, and the account that owns the data. op is for errors.
func (src *source) find(ctx context.Context, v inventory.Server, op string) error {
	var info *transport.FileInfo
	err := src.m.look(ctx, func(m *machine) {
		if src.v = driver.AsApache(v); !m.hasApache(v) {
			_, src.v = m.installedAs(v)
			src.v.Engine = inventory.EngineZkctl
		}
		info = m.stat(path.Join(src.v.Paths.DataDir, "version-2"))
	})
	if err != nil {
		return err
	}
	home := src.v.Paths.DataDir
	if info == nil && src.v.IsApache() {
		return &problem.Problem{Op: op, On: src.v.Name, Err: fmt.Errorf("%s has no version-2", home), Do: "correct apache.dataDir in the inventory"}
	}
	if info == nil {
		return &problem.Problem{Op: op, On: src.v.Name, Err: fmt.Errorf("%s has no version-2", home),
			Do: "set paths.confDir in the inventory to the directory of the server's zoo.cfg, or paths.dataDir to its dataDir; or: " + adoptAdvice}
	}
	if !src.v.IsApache() {
		src.v.Service.User, src.v.Service.Group = info.Owner, info.Group
	}
	if src.m.facts.UID != 0 {
		src.v.Service.User = src.m.facts.User
	}
	src.work = path.Join(home, workPrefix+rand.Text())
	return nil
}

// prepare finds the files of a server, and checks the free space.
func (src *source) prepare(ctx context.Context, v inventory.Server) error {
	if err := src.find(ctx, v, "make a snapshot on"); err != nil {
		return err
	}
	size, err := datadir.SnapshotSize(ctx, src.m.host, src.v)
	if err != nil {
		return err
	}
	return src.m.look(ctx, func(m *machine) { m.needSpace(src.v, size) })
}

// needSpace checks that a host has room for a copy, and that a server still has room beside it.
func (m *machine) needSpace(v inventory.Server, size int64) {
	if at := m.placeOf(v.Paths.DataDir); at.mount != "" && at.free >= 0 && at.free < size+diskFail { // if it is unknown, the copy may fail
		m.fail(&problem.Problem{Op: "copy the data of", On: v.Name,
			Err: fmt.Errorf("%s has %s free, and the copy may need %s beside the %s that a server needs", at.mount, humanize.Size(at.free), humanize.Size(size), humanize.Size(diskFail)),
			Do:  "free some space there; zkctl purge deletes old snapshots and logs"})
	}
}

// begin creates the temporary directory, and puts zkctl there unless the host has this version. Snapshots that are
// complete now have only transactions that are committed now. Those of Apache ZooKeeper that are written later may have
// more than their name says.
func (src *source) begin(ctx context.Context) error {
	user, group := src.m.owner(src.v)
	if err := src.m.run(ctx, "/bin/sh", "-c", sweepWork, "sh", src.v.Paths.DataDir); err != nil {
		return err
	}
	if err := src.m.host.MkdirAll(ctx, src.work, transport.FileMeta{Mode: 0o700, Owner: user, Group: group}); err != nil {
		return err
	}
	if err := src.m.host.WriteFile(ctx, path.Join(src.work, "begun"), nil, transport.FileMeta{Mode: 0o644}); err != nil {
		return err
	}
	var err error
	src.program, err = src.m.bringProgram(ctx, src.binary, src.v, src.work)
	return err
}

// bringProgram returns the path of the program b on the host. If it is not installed there, it is copied to a
// directory.
func (m *machine) bringProgram(ctx context.Context, b *Binary, v inventory.Server, dir string) (string, error) {
	installed, err := m.host.SHA256(ctx, v.Paths.Binary)
	if err != nil && !hostfile.IsNotExist(err) {
		return "", err
	}
	if installed == b.SHA256 {
		return v.Paths.Binary, nil
	}
	if b.Arch != m.facts.Arch {
		if installed != "" {
			return v.Paths.Binary, nil // presumably this version, built for the host
		}
		return "", &problem.Problem{Op: "copy zkctl to", On: v.Name, Err: fmt.Errorf("the host has %s, and %s is for %s", m.facts.Arch, b.Path, b.Arch),
			Do: "name a zkctl for the host with --binary"}
	}
	to := path.Join(dir, "zkctl")
	return to, m.host.Upload(ctx, to, b.source(), transport.FileMeta{Mode: 0o755}, func(sent int64) {
		m.events.report(Event{Phase: PhaseCopy, Host: v.Name, Kind: Progress, What: "copy zkctl to the host", Sent: sent, Size: b.Size})
	})
}

// created is the output of zkctl snapshot create.
type created struct {
	File       string `json:"file"`
	Bytes      int64  `json:"bytes"`
	Mismatches int64  `json:"digest_mismatches"`
}

// createAttempts is how often create tries. The server may not have written the last transaction to its log yet, and a
// purge by Apache ZooKeeper may delete a file that is being read.
const createAttempts = 5

// create creates the snapshot on the host.
func (src *source) create(ctx context.Context, zxid uint64) (out created, err error) {
	what := fmt.Sprintf("make a snapshot of 0x%x", zxid)
	src.events.report(Event{Phase: PhaseCopy, Host: src.v.Name, Kind: Begin, What: what})
	argv := append([]string{"nice", src.program, "snapshot", "create", "--zxid", fmt.Sprintf("0x%x", zxid), "--to", src.work,
		"--before", path.Join(src.work, "begun"), "--output", "json"}, datadir.Of(src.v)...)
	for attempt := range createAttempts {
		if err := src.caughtUp(ctx, zxid); err != nil {
			return out, err
		}
		var res transport.Result
		res, err = src.m.host.Run(ctx, transport.Command{Argv: src.m.as(src.v, argv), Dir: "/"})
		var exit *transport.ExitError
		if errors.As(err, &exit) && exit.Code == 3 { // the end of the log is torn, because the server writes to it
			err = nil
		}
		if err == nil {
			if err = json.Unmarshal(res.Stdout, &out); err == nil && path.Dir(out.File) == src.work {
				break
			}
			return out, &problem.Problem{Op: "make a snapshot on", On: src.v.Name, Err: fmt.Errorf("unexpected output %.200q", res.Stdout)}
		}
		if !errors.As(err, &exit) {
			return out, err
		}
		if attempt < createAttempts-1 {
			wait(ctx, time.Duration(attempt+1)*200*time.Millisecond)
		}
	}
	if err != nil {
		return out, src.m.zkctl(src.v).Failed("make a snapshot on", err)
	}
	if out.Mismatches > 0 {
		src.events.note(PhaseCopy, src.v.Name, fmt.Sprintf("after %d transactions the digest of the data differed from the one in the log; zkctl txnlog verify on that host shows more", out.Mismatches))
	}
	src.events.report(Event{Phase: PhaseCopy, Host: src.v.Name, Kind: Done, What: what})
	return out, nil
}

// caughtUp waits until the server has applied a transaction.
func (src *source) caughtUp(ctx context.Context, zxid uint64) error {
	ctx, cancel := context.WithTimeout(ctx, src.prober.timeout)
	defer cancel()
	var st fourletter.Status
	err := src.prober.until(ctx, func() bool {
		if now := src.prober.status(ctx, src.v); ctx.Err() == nil { // keep the last complete status
			st = now
		}
		return st.State == fourletter.Serving && uint64(st.Zxid) >= zxid
	})
	if err != nil {
		return &problem.Problem{Op: "make a snapshot on", On: src.v.Name, Err: fmt.Errorf("it is %s and has 0x%x, not 0x%x yet: %w", st.State, uint64(st.Zxid), zxid, err)}
	}
	return nil
}

// wait waits for a time, or until ctx ends.
func wait(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}

// readPart prints a part of a file: $3 MiB after the first $2 MiB.
const readPart = `exec dd if="$1" bs=1048576 skip="$2" count="$3" 2>/dev/null`

const partSize = 16 // in MiB

// fetch copies the snapshot to a file on this machine, and compares the checksums.
func (src *source) fetch(ctx context.Context, made created, to string) (err error) {
	const what = "copy the snapshot from the host"
	want, err := src.m.host.SHA256(ctx, made.File)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600) // another server may have failed during the copy
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	sum := sha256.New()
	out := io.MultiWriter(f, sum)
	src.events.report(Event{Phase: PhaseCopy, Host: src.v.Name, Kind: Begin, What: what})
	for got := int64(0); got < made.Bytes; {
		res, err := src.m.host.Run(ctx, transport.Command{Argv: []string{"/bin/sh", "-c", readPart, "sh", made.File, strconv.FormatInt(got>>20, 10), strconv.Itoa(partSize)}, Reads: true})
		if err == nil && len(res.Stdout) == 0 {
			err = &problem.Problem{Op: what, On: src.v.Name, Err: io.ErrUnexpectedEOF}
		}
		if err == nil {
			_, err = out.Write(res.Stdout)
		}
		if err != nil {
			return err
		}
		got += int64(len(res.Stdout))
		src.events.report(Event{Phase: PhaseCopy, Host: src.v.Name, Kind: Progress, What: what, Sent: got, Size: made.Bytes})
	}
	if hex.EncodeToString(sum.Sum(nil)) != want {
		return &problem.Problem{Op: what, On: src.v.Name, Err: transport.ErrChecksum, Do: "run the command again"}
	}
	src.events.report(Event{Phase: PhaseCopy, Host: src.v.Name, Kind: Done, What: what})
	return nil
}
