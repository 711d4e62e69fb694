// Package snapshot copies the data of a running ensemble to this machine.
package snapshot

import (
	"bytes"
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

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Snapshot has the fields of [install.Snapshot], which describes them.
type Snapshot struct {
	File, Server string
	Time         time.Time
}

// Snapshotter makes one snapshot of a session's ensemble.
type Snapshotter struct {
	plan.Inputs
	Dir    string        // on this machine
	Memory *bytes.Buffer // gets the snapshot instead of a file, unless it is nil
}

// sourceRank returns a lower number for a better source, and -1 for a server that is none. Some servers may never
// catch up, so they come last: those that a recovery gave up, and Apache's followers before the first write of an epoch.
func sourceRank(st fourletter.Status, all []fourletter.Status) int {
	order := []string{fourletter.ModeFollower, fourletter.ModeObserver, fourletter.ModeLeader, fourletter.ModeStandalone}
	at := slices.Index(order, st.Role)
	if at >= 0 && slices.ContainsFunc(all, func(o fourletter.Status) bool {
		return o.Zxid > st.Zxid && (uint32(o.Zxid) == 0 || o.Zxid>>32-st.Zxid>>32 > 1)
	}) {
		return len(order)
	}
	return at
}

// sweepWork removes the temporary directories of runs that were cut off more than a day ago.
const sweepWork = `find "$1" -maxdepth 1 -name '` + spec.WorkPrefix + `*' -mtime +0 -exec rm -rf {} + 2>/dev/null; :`

// Source is a server whose files are read.
type Source struct {
	Snapshotter
	Binary  *spec.Binary // for the machine
	Machine *gather.Machine
	Server  inventory.Server // with the directories that it uses, and the account that owns them
	Work    string           // a temporary directory on the host
	Program string           // zkctl on the host
}

// Find finds the directories of a server, and the account that owns the data. op is for errors.
func (src *Source) Find(ctx context.Context, v inventory.Server, op string) error {
	var info *transport.FileInfo
	err := src.Machine.Look(ctx, func(m *gather.Machine) {
		if src.Server = driver.AsApache(v); !m.HasApache(v) {
			_, src.Server = m.InstalledAs(v)
			src.Server.Engine = inventory.EngineZkctl
		}
		info = m.Stat(path.Join(src.Server.Paths.DataDir, "version-2"))
	})
	if err != nil {
		return err
	}
	home := src.Server.Paths.DataDir
	switch missing := fmt.Errorf("%s has no version-2", home); {
	case info == nil && src.Server.IsApache():
		return &problem.Problem{Op: op, On: src.Server.Name, Err: missing, Do: "correct apache.dataDir in the inventory"}
	case info == nil:
		return &problem.Problem{Op: op, On: src.Server.Name, Err: missing,
			Do: "set paths.confDir in the inventory to the directory of the server's zoo.cfg, or paths.dataDir to its dataDir; or: " + gather.AdoptAdvice}
	case !src.Server.IsApache():
		src.Server.Service.User, src.Server.Service.Group = info.Owner, info.Group
	}
	if src.Machine.Facts.UID != 0 {
		src.Server.Service.User = src.Machine.Facts.User
	}
	src.Work = path.Join(home, spec.WorkPrefix+rand.Text())
	return nil
}

// prepare finds the files of a server, and checks the free space.
func (src *Source) prepare(ctx context.Context, v inventory.Server) error {
	if err := src.Find(ctx, v, "make a snapshot on"); err != nil {
		return err
	}
	return src.Machine.Look(ctx, func(m *gather.Machine) {
		files := m.DataFiles(datadir.Of(src.Server))
		m.NeedSpace(src.Server, files.Newest.Size+files.LogsFrom(files.NewestZxid+1)) // the logs may have created more znodes
	})
}

// Begin creates the temporary directory, and puts zkctl there unless the host has this version. Snapshots that are
// complete now have only transactions that are committed now. Those of Apache ZooKeeper that are written later may have
// more than their name says.
func (src *Source) Begin(ctx context.Context) error {
	err := action.All(action.Run(transport.Script("remove the rest of earlier backups", sweepWork, src.Server.Paths.DataDir)...), action.MakeDir(src.Work, src.Machine.MetaFor(src.Server, 0o700)),
		action.Write(path.Join(src.Work, "begun"), nil, transport.FileMeta{Mode: 0o644}))(ctx, src.Machine)
	if err != nil {
		return err
	}
	src.Program, err = action.CopyProgramTo(ctx, src.Machine, src.Binary, src.Server, src.Work)
	return err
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
func (src *Source) create(ctx context.Context, zxid uint64) (out created, err error) {
	what := fmt.Sprintf("make a snapshot of 0x%x", zxid)
	end := src.Events.Begin(ctx, spec.PhaseCopy, src.Server.Name, what)
	argv := append([]string{"nice", src.Program, "snapshot", "create", "--zxid", fmt.Sprintf("0x%x", zxid), "--to", src.Work,
		"--before", path.Join(src.Work, "begun"), "--output", "json"}, datadir.Of(src.Server)...)
	var res transport.Result
	attempts := 0
	ended := spec.Until(ctx, 0, 500*time.Millisecond, func() bool {
		attempts++
		if err = src.caughtUp(ctx, zxid); err == nil {
			res, err = src.Machine.Host.Run(ctx, transport.Command{Argv: src.Machine.As(src.Server, argv), Dir: "/"})
		}
		exit, failed := errors.AsType[*transport.ExitError](err)
		if failed && exit.Code == 3 { // the end of the log is torn, because the server writes to it
			err = nil
		}
		return err == nil || !failed || attempts == createAttempts
	})
	if out, err = src.parse(res, cmp.Or(ended, err)); err != nil {
		return out, err
	}
	if out.Mismatches > 0 {
		return out, fmt.Errorf("%s: after %d transactions the digest of the data differed from the one in the log; zkctl txnlog verify on that host shows more", src.Server.Name, out.Mismatches)
	}
	return out, end(what, nil)
}

// caughtUp waits until the server has applied a transaction.
func (src *Source) caughtUp(ctx context.Context, zxid uint64) error {
	var st fourletter.Status
	err := src.Prober.Until(ctx, src.Prober.Timeout, func() bool {
		st = src.Prober.Status(ctx, src.Server)
		return st.State == fourletter.Serving &&
			(uint64(st.Zxid) >= zxid || uint32(zxid) == 0 && isNewestFollower(st, src.Prober.Statuses(ctx)))
	})
	if err != nil {
		return &problem.Problem{Op: "make a snapshot on", On: src.Server.Name, Err: fmt.Errorf("it is %s and has 0x%x, not 0x%x yet: %w", st.State, uint64(st.Zxid), zxid, err)}
	}
	return nil
}

// isNewestFollower reports whether all servers serve, and no follower has more than st. Before the first write of an epoch,
// Apache's leader reports the start of that epoch, and its followers their last transaction. The newest of them then
// has all that the leader has, because a leader serves only after it has synchronized a quorum.
func isNewestFollower(st fourletter.Status, all []fourletter.Status) bool {
	return st.Role == fourletter.ModeFollower && !slices.ContainsFunc(all, func(o fourletter.Status) bool {
		return o.State != fourletter.Serving || o.ReadOnly || o.Role == fourletter.ModeFollower && o.Zxid > st.Zxid
	})
}

// readPart prints a part of a file: $3 MiB after the first $2 MiB.
const readPart = `exec dd if="$1" bs=1048576 skip="$2" count="$3" 2>/dev/null`

const partSize = 16 // in MiB

// fetch copies the snapshot to a file on this machine, and compares the checksums.
func (src *Source) fetch(ctx context.Context, made created, to string) (err error) {
	const what = "copy the snapshot from the host"
	want, err := src.Machine.Host.SHA256(ctx, made.File)
	if err != nil {
		return err
	}
	f, done, err := src.open(to)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	sum := sha256.New()
	out := io.MultiWriter(f, sum)
	src.Events.Report(spec.Event{Phase: spec.PhaseCopy, Host: src.Server.Name, Kind: spec.Begin, What: what})
	for got := int64(0); got < made.Bytes; {
		res, err := src.Machine.Host.Run(ctx, transport.Command{Argv: transport.Script("download the backup", readPart, made.File, strconv.FormatInt(got>>20, 10), strconv.Itoa(partSize)), Reads: true})
		if err == nil && len(res.Stdout) == 0 {
			err = &problem.Problem{Op: what, On: src.Server.Name, Err: io.ErrUnexpectedEOF}
		}
		if err == nil {
			_, err = out.Write(res.Stdout)
		}
		if err != nil {
			return err
		}
		got += int64(len(res.Stdout))
		src.Events.Report(spec.Event{Phase: spec.PhaseCopy, Host: src.Server.Name, Kind: spec.Progress, What: what, Sent: got, Size: made.Bytes})
	}
	if hex.EncodeToString(sum.Sum(nil)) != want {
		return &problem.Problem{Op: what, On: src.Server.Name, Err: transport.ErrChecksum, Do: "run the command again"}
	}
	src.Events.Report(spec.Event{Phase: spec.PhaseCopy, Host: src.Server.Name, Kind: spec.Done, What: what})
	return nil
}

// SnapshotFromMemory copies the tree of the server with the highest zxid among the chosen ones whose files are gone. found is
// false if there is no such server, or if a chosen one serves.
func (b Snapshotter) SnapshotFromMemory(ctx context.Context) (snap Snapshot, found bool, err error) {
	var best inventory.Server
	var highest int64
	var silent []string
	statuses := b.Prober.Statuses(ctx)
	for i, v := range b.Hosts.Servers {
		if statuses[i].State == fourletter.Serving && !statuses[i].ReadOnly && b.Hosts.Chosen(v) {
			return snap, false, nil // it has newer data
		}
		state := b.Prober.InMemoryOf(ctx, v, statuses[i])
		if m := b.Hosts.MachineOf(v.Name); state == nil || !b.Hosts.Chosen(v) || m == nil || m.Host == nil {
			silent = append(silent, v.Name)
		} else if !found || state.Zxid > highest {
			best, highest, found = v, state.Zxid, true
		}
	}
	if !found {
		return snap, false, nil
	}
	note := fmt.Sprintf("its files are gone, so the data up to 0x%x come from its memory", highest)
	if len(silent) > 0 {
		note += "; later writes may be on " + strings.Join(silent, ", ")
	}
	b.Events.Note(spec.PhaseCopy, best.Name, note)
	snap, err = b.copyMemory(ctx, b.Hosts.MachineOf(best.Name), best)
	return snap, true, err
}

func (b Snapshotter) copyMemory(ctx context.Context, m *gather.Machine, v inventory.Server) (snap Snapshot, err error) {
	src := b.SourceOn(m)
	src.Work = path.Join("/var/tmp", spec.WorkPrefix+rand.Text()) // the data directory may be gone, or unmounted
	if err := m.Look(ctx, func(m *gather.Machine) { _, src.Server = m.InstalledAs(v) }); err != nil {
		return snap, err
	}
	if err := m.Run(ctx, "mkdir", "-m", "700", src.Work); err != nil {
		return snap, err
	}
	defer func() { err = errors.Join(err, action.Discard(ctx, m.On(), src.Work)) }()
	snap = Snapshot{Server: v.Name, Time: b.Events.Now().UTC()}
	cmd, err := b.Prober.CommandFor(ctx, m, src.Server, "snapshot", "create", "--to", src.Work, "--output", "json", "--from-memory")
	if err != nil {
		return snap, err
	}
	made, err := src.parse(m.Host.Run(ctx, cmd))
	if err != nil {
		return snap, err
	}
	snap.File = filepath.Join(b.Dir, path.Base(made.File))
	return snap, src.fetch(ctx, made, snap.File)
}

// Sources returns the chosen servers that can provide a snapshot, the best one first.
func (b Snapshotter) Sources(ctx context.Context) ([]inventory.Server, error) {
	rank := make(map[string]int)
	var out []inventory.Server
	servers, statuses := b.Hosts.Servers, b.Prober.Statuses(ctx)
	for i, v := range servers {
		at := sourceRank(statuses[i], statuses)
		if m := b.Hosts.MachineOf(v.Name); b.Hosts.Chosen(v) && m != nil && m.Host != nil && at >= 0 {
			out, rank[v.Name] = append(out, v), at
		}
	}
	if len(out) == 0 {
		e := fourletter.Evaluate(statuses, b.Hosts.Voters())
		return nil, &problem.Problem{Op: "make a snapshot", Err: fmt.Errorf("no server with a reachable host serves: %s", strings.Join(e.Reasons, "; ")),
			Do: "start the servers, or create a snapshot from the files of a stopped one with zkctl snapshot create on its host"}
	}
	slices.SortStableFunc(out, func(a, b inventory.Server) int { return cmp.Compare(rank[a.Name], rank[b.Name]) })
	return out, nil
}

// committed returns the last transaction that any server has applied. A server applies a transaction before it answers
// its client, so this includes all that were acknowledged. The leader must be among them: it may answer its clients before
// the others apply the transaction.
func (b Snapshotter) committed(ctx context.Context) (zxid uint64, err error) {
	statuses := b.Prober.Statuses(ctx)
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
	if uint32(zxid) == 0 && neverWritten(statuses) {
		return 0, nil // servers of 3.4 then have no files, which are enough only for this zxid
	}
	return zxid, nil
}

// neverWritten reports whether the newest follower has no transaction. Apache's leader reports the start of its epoch even then.
func neverWritten(all []fourletter.Status) bool {
	return slices.ContainsFunc(all, func(st fourletter.Status) bool { return st.Zxid == 0 && isNewestFollower(st, all) })
}

// SourceOn returns a source whose server is not known yet.
func (b Snapshotter) SourceOn(m *gather.Machine) Source {
	return Source{Snapshotter: b, Binary: spec.ForArch(b.Opts.Binary, m.Facts.Arch), Machine: m}
}

// SnapshotFrom makes the snapshot from the files of one server.
func (b Snapshotter) SnapshotFrom(ctx context.Context, v inventory.Server) (snap Snapshot, err error) {
	m := b.Hosts.MachineOf(v.Name)
	src := b.SourceOn(m)
	if err := src.prepare(ctx, v); err != nil {
		return snap, err
	}
	defer func() { err = errors.Join(err, action.Discard(ctx, m.On(), src.Work)) }()
	if err := src.Begin(ctx); err != nil {
		return snap, err
	}
	snap = Snapshot{Server: v.Name, Time: b.Events.Now().UTC()}
	zxid, err := b.committed(ctx)
	if err != nil {
		return snap, err
	}
	made, err := src.create(ctx, zxid)
	if err != nil {
		return snap, err
	}
	snap.File = filepath.Join(b.Dir, path.Base(made.File))
	return snap, src.fetch(ctx, made, snap.File)
}

// parse returns the result of zkctl snapshot create.
func (src *Source) parse(res transport.Result, err error) (out created, _ error) {
	if err == nil && (json.Unmarshal(res.Stdout, &out) != nil || path.Dir(out.File) != src.Work) {
		err = &problem.Problem{Op: "make a snapshot on", On: src.Server.Name, Err: fmt.Errorf("unexpected output %.200q", res.Stdout)}
	}
	return out, src.Machine.Zkctl(src.Server).Failed("make a snapshot on", err)
}

// open returns where the snapshot goes. It empties that, because another server may have failed during the copy.
func (b Snapshotter) open(file string) (w io.Writer, done func() error, err error) {
	if b.Memory != nil {
		b.Memory.Reset()
		return b.Memory, func() error { return nil }, nil
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	return f, f.Close, err
}
