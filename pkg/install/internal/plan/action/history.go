package action

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"path"
	"strconv"
	"sync"
	"time"

	"github.com/zkctl/zkctl/internal/epoch"
	"github.com/zkctl/zkctl/internal/wire/givenup"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/ops/repair/recovery"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// A NewHistory replaces the history of an ensemble, in a restore or a recovery. The servers have the paths that they use.
type NewHistory struct {
	Hosts  *gather.Fleet
	Binary *spec.Binary
	Above  int64 // the new epoch is above this one, and above those on all hosts

	once  sync.Once
	epoch int64
	err   error
}

// workDir returns the directory to which the backup and the program are copied.
func workDir(v inventory.Server) string { return path.Join(v.Paths.DataDir, ".zkctl-restore") }

// BackupCopy returns the path of the backup's copy on the host of a server.
func BackupCopy(v inventory.Server) string { return path.Join(workDir(v), "backup.tar.gz") }

// nextEpoch chooses the epoch when the first server needs it. All are stopped by then.
func (n *NewHistory) nextEpoch(ctx context.Context) (string, error) {
	n.once.Do(func() {
		known := n.Above
		for _, m := range n.Hosts.Reached() {
			for _, v := range m.Servers {
				highest, err := datadir.HighestEpoch(ctx, m.Host, m.Installed(v))
				if known = max(known, highest); err != nil {
					n.err = &problem.Problem{Op: "read the epoch of", On: v.Name, Err: err}
					return
				}
			}
		}
		n.epoch, n.err = epoch.Next(ctx, known)
	})
	return strconv.FormatInt(n.epoch, 10), n.err
}

// program returns the path of a zkctl on the host that can move data to a later epoch. It copies one there if necessary.
func (n *NewHistory) program(ctx context.Context, m *gather.Machine, v inventory.Server) (string, error) {
	if err := m.Host.MkdirAll(ctx, workDir(v), m.MetaFor(v, 0o700)); err != nil {
		return "", err
	}
	b, file := spec.ForArch(n.Binary, m.Facts.Arch), path.Join(workDir(v), "zkctl")
	if sum, err := m.Host.SHA256(ctx, file); err != nil || sum != b.SHA256 {
		if file, err = CopyProgramTo(ctx, m, b, v, workDir(v)); err != nil {
			return "", err
		}
	}
	res, err := m.Host.Run(ctx, transport.Command{Argv: m.As(v, []string{file, "server", "restore", "--help"}), Dir: "/", Reads: true})
	if err == nil && !bytes.Contains(res.Stdout, []byte("--epoch")) {
		err = errors.New("it is an older version, which cannot move the data to a later epoch")
	}
	if err != nil {
		return "", &problem.Problem{Op: "run " + file + " on", On: v.Name, Err: err, Do: "name this version of zkctl, built for that host, with --binary"}
	}
	return file, nil
}

// Prepare brings the program, and lets it read zoo.cfg. It comes before the servers stop, because it may fail or take long.
func (n *NewHistory) Prepare(v inventory.Server) Action {
	return func(ctx context.Context, m *gather.Machine) error {
		program, err := n.program(ctx, m, v)
		if err != nil {
			return err
		}
		_, err = m.Host.Run(ctx, transport.Command{Argv: m.As(v, []string{program, "server", "config", v.ConfigFile()}), Dir: "/", Reads: true})
		return m.Zkctl(v).Failed("read the settings of", err)
	}
}

// CopyBackup copies a file with this SHA-256 and size to the host, unless an interrupted run has done so.
// It reads content instead of the file, unless that is nil.
func CopyBackup(v inventory.Server, file string, content *bytes.Reader, sum string, size int64) Action {
	return func(ctx context.Context, m *gather.Machine) error {
		if has, err := m.Host.SHA256(ctx, BackupCopy(v)); err == nil && has == sum {
			return nil
		}
		source := transport.Source{Reader: content, Size: size, SHA256: sum}
		if content == nil {
			f, err := os.Open(file)
			if err != nil {
				return err
			}
			defer func() { _ = f.Close() }() // it is only read
			source.Reader = f
		}
		return m.Host.Upload(ctx, BackupCopy(v), source, m.MetaFor(v, 0o600), m.Events.Progress(spec.PhaseCopy, v.Name, "copy the backup", size))
	}
}

// TryBackup lets the host load its copy of the backup, with the account, the disk and the program of the restore. It comes
// before the servers stop. If memory runs out, the kernel ends this trial first.
func (n *NewHistory) TryBackup(v inventory.Server) Action {
	return func(ctx context.Context, m *gather.Machine) error {
		program, err := n.program(ctx, m, v)
		if err != nil {
			return err
		}
		argv := []string{"env", "TMPDIR=" + workDir(v), program, "backup", "verify", BackupCopy(v)}
		if _, err = m.Host.Run(ctx, transport.Command{Argv: m.As(v, argv), Dir: "/"}); err == nil {
			return nil
		}
		return errors.Join(&problem.Problem{Op: "load the backup on", On: v.Name, Err: driver.LastWords(err),
			Do: "check the disk and the free memory of that host; if it has no memory for the backup beside its server, run zkctl stop first"},
			Discard(ctx, m.On(), workDir(v)))
	}
}

// begin returns the change that calls do with the program and the new epoch, and then removes the copies.
func (n *NewHistory) begin(v inventory.Server, do func(ctx context.Context, z driver.Zkctl, epoch string) error) Action {
	return All(func(ctx context.Context, m *gather.Machine) error {
		z := m.Zkctl(v)
		next, err := n.nextEpoch(ctx)
		if err == nil {
			z.Server.Paths.Binary, err = n.program(ctx, m, v)
		}
		if err != nil {
			return err
		}
		return do(ctx, z, next)
	}, RemoveAll(workDir(v)), Trust())
}

// FromBackup replaces the data of a stopped server by the copied backup. All servers must get the same number.
func (n *NewHistory) FromBackup(v inventory.Server, number uint64) Action {
	return n.begin(v, func(ctx context.Context, z driver.Zkctl, epoch string) error {
		argv := []string{z.Server.Paths.Binary, "server", "restore", "--config", v.ConfigFile(), "--history", strconv.FormatUint(number, 10),
			"--epoch", epoch, "--expire-sessions", "--yes", BackupCopy(v)}
		_, err := z.Host.Conn.Run(ctx, transport.Command{Argv: z.Host.As(v, argv), Dir: "/"})
		return z.Failed("restore", err)
	})
}

// FromOwnData gives the data of the source of a recovery a new number and epoch.
func (n *NewHistory) FromOwnData(v inventory.Server) Action {
	return n.begin(v, func(ctx context.Context, z driver.Zkctl, epoch string) error {
		if err := UnmarkSource(ctx, n.Hosts); err != nil {
			return err
		}
		if err := z.Host.Conn.WriteFile(ctx, recovery.SourceMark(v), nil, transport.FileMeta{Mode: 0o644}); err != nil {
			return err
		}
		if err := z.Command(ctx, "force-new-ensemble", "--expire-sessions", "--epoch", epoch, "--yes"); err != nil {
			return &problem.Problem{Err: z.Failed("start a new history on", err), Do: "if its data are damaged, choose another server with --from"}
		}
		return nil
	})
}

// NoteGivenUp adds the lost servers to the recovery file of a server that stays.
func NoteGivenUp(v inventory.Server, lost []inventory.Server, ensembleID string, history uint64, source int) Action {
	return func(ctx context.Context, m *gather.Machine) error {
		text, err := hostfile.Read(ctx, m.Host, spec.RecoveryFile(v))
		if err != nil {
			return err
		}
		f, _ := givenup.ParseFile(text) // a damaged one is replaced
		f.Listen = net.JoinHostPort(v.Address, strconv.Itoa(v.Ports.Election))
		for _, o := range lost {
			f.Add(givenup.Entry{Server: givenup.Server{Name: o.Name, ID: o.ID, Host: o.Address, Port: o.Ports.Election, Client: spec.ClientEndpoint(o)},
				Ensemble: ensembleID, History: history, At: time.Now().Add(m.Facts.ClockAhead).UTC(), Source: &source})
		}
		return m.Host.WriteFile(ctx, spec.RecoveryFile(v), f.Text(), transport.FileMeta{Mode: 0o644})
	}
}

// UnmarkSource removes the marks of this recovery and of interrupted ones.
func UnmarkSource(ctx context.Context, fl *gather.Fleet) error {
	return fl.Each(ctx, fl.Machines, func(ctx context.Context, m *gather.Machine) (err error) {
		for _, v := range m.Servers {
			err = errors.Join(err, hostfile.Remove(ctx, m.Host, recovery.SourceMark(m.Installed(v))))
		}
		return err
	})
}
