package gather

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datamove"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/identity/record"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Stat returns information about a file, or nil if it does not exist.
func (m *Machine) Stat(file string) *transport.FileInfo {
	return AskFiles(m, "stat "+file, hostfile.Stat, file)
}

// AnyExists reports whether one of the files exists.
func (m *Machine) AnyExists(files ...string) bool {
	return slices.ContainsFunc(files, func(file string) bool { return m.Stat(file) != nil })
}

// Read returns the content of a file, or nil if it does not exist.
func (m *Machine) Read(file string) []byte { return AskFiles(m, "read "+file, hostfile.Read, file) }

// List returns the entries of a directory, or none if it does not exist.
func (m *Machine) List(dir string) []transport.FileInfo {
	return AskFiles(m, "list "+dir, hostfile.List, dir)
}

// Sum returns the SHA-256 of a file, which must exist.
func (m *Machine) Sum(file string) string {
	return Ask(m, "sum "+file, func(ctx context.Context) (string, error) { return m.Host.SHA256(ctx, file) })
}

// Output returns the output of a command that changes nothing, whatever its exit status.
func (m *Machine) Output(argv ...string) string {
	return Ask(m, fmt.Sprintf("%q", argv), func(ctx context.Context) (string, error) { return m.On().Output(ctx, argv...) })
}

// ResultAs returns the result of a command that changes nothing, and runs as the account of a server.
func (m *Machine) ResultAs(v inventory.Server, input []byte, argv ...string) transport.Result {
	argv = m.As(v, argv)
	return Ask(m, fmt.Sprintf("%q %q", argv, input), func(ctx context.Context) (transport.Result, error) {
		res, err := m.Host.Run(ctx, transport.Command{Argv: argv, Dir: "/", Stdin: bytes.NewReader(input), Reads: true})
		if _, exited := errors.AsType[*transport.ExitError](err); exited {
			err = nil
		}
		return res, err
	})
}

// Verify makes the pass fail if a check fails that only reads. key is as for [Ask].
func (m *Machine) Verify(key string, check func(context.Context) error) {
	Ask(m, key, func(ctx context.Context) (bool, error) { return true, check(ctx) })
}

// Process finds the process of a server with the paths that it currently uses.
func (m *Machine) Process(v inventory.Server) driver.Process {
	was, systemd := m.Installed(v), m.Systemd(v)
	return Ask(m, fmt.Sprint("process ", was.Name, was.IsApache(), was.Paths, was.Service.Name, systemd), m.Driver(was, systemd).Process)
}

// DataFiles lists the snapshots and logs in data directories.
func (m *Machine) DataFiles(dirs []string) datadir.Files {
	return AskFiles(m, fmt.Sprintf("data %q", dirs), datadir.List, dirs)
}

// origin returns the result of [datadir.ReadOrigin].
func (m *Machine) origin(dir string) datadir.Origin {
	return AskFiles(m, "origin "+dir, datadir.ReadOrigin, dir)
}

// Record reads the record of a server. It is the zero value if the file is missing or invalid: the next start writes it again.
func (m *Machine) Record(v inventory.Server) (r Record) {
	if json.Unmarshal(m.Read(spec.RecordFile(v)), &r) != nil {
		return Record{}
	}
	return r
}

// MyID reads a server's id from its myid file. It returns 0 if there is none.
func (m *Machine) MyID(v inventory.Server) int {
	file := path.Join(v.Paths.DataDir, "myid")
	text := m.Read(file)
	id, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if m.AnyExists(file) && (err != nil || id < 1 || id > 255) {
		m.Fail(&problem.Problem{Op: "read " + file + " on", On: v.Name, Err: fmt.Errorf("it contains %.20q, which is not an id from 1 to 255", text),
			Do: "write the server's id into it, or remove it with the data directory if the data are not needed"})
		return 0
	}
	return id
}

// Ensembles returns the records of the machine. A damaged one counts as missing, so that the next run writes it again.
func (m *Machine) Ensembles() []record.Ensemble {
	if m.RecordDir() == "" {
		return nil
	}
	return AskFiles(m, "ensembles", func(ctx context.Context, h transport.Host, dir string) ([]record.Ensemble, error) {
		found, damaged, err := record.Read(ctx, h, dir)
		if errors.Is(err, fs.ErrPermission) && m.Facts.UID != 0 { // the home directory is not the user's own
			return nil, nil
		}
		for _, file := range damaged {
			if !slices.Contains(m.damaged, file) {
				m.damaged = append(m.damaged, file)
				m.Events.Note(spec.PhaseConnect, m.Name, "warning: "+file+" is damaged and is ignored")
			}
		}
		return found, err
	}, m.RecordDir())
}

// PlaceOf finds the file system of a path.
func (m *Machine) PlaceOf(dir string) hostfact.Place {
	return hostfact.ParsePlace(m.Output(transport.Script("inspect a directory", hostfact.PlaceScript, dir)...))
}

// Logout is [driver.Host.Logout] as a fact.
func (m *Machine) Logout() hostfact.Logout { return Ask(m, "logout", m.On().Logout) }

// HasAccount reports whether the user and the group of a server exist.
func (m *Machine) HasAccount(v inventory.Server) (user, group bool) {
	have := strings.Fields(m.Output(transport.Script("look up the account", AccountScript, v.Service.User, v.Service.Group)...))
	return slices.Contains(have, "user"), slices.Contains(have, "group")
}

// DataMove returns the move that the data of a server need, or nil.
func (m *Machine) DataMove(v inventory.Server, h Server) *datamove.Move {
	return AskFiles(m, "move "+v.Name, func(ctx context.Context, _ transport.Host, v inventory.Server) (*datamove.Move, error) {
		return datamove.Find(ctx, m.On(), v, h.Current, h.Conf.File)
	}, v)
}

// Limits of the checks.
const (
	DiskFail   = hostfact.LeastFree // free bytes
	DiskWarn   = 2 << 30
	InodesFail = hostfact.LeastInodes
	InodesWarn = 10000
	SkewWarn   = 2 * time.Second
)

// NeedSpace checks that a host has room for a copy, and that a server still has room beside it.
func (m *Machine) NeedSpace(v inventory.Server, size int64) {
	if at := m.PlaceOf(v.Paths.DataDir); at.Mount != "" && at.Free >= 0 && at.Free < size+DiskFail { // if it is unknown, the copy may fail
		m.Fail(&problem.Problem{Op: "copy the data of", On: v.Name,
			Err: fmt.Errorf("%s has %s free, and the copy may need %s beside the %s that a server needs", at.Mount, humanize.Size(at.Free), humanize.Size(size), humanize.Size(DiskFail)),
			Do:  "free some space there; zkctl purge deletes old snapshots and logs"})
	}
}

// AccountScript prints whether user $1 and group $2 exist. The other scripts create them, with the tools of shadow-utils
// or else those of busybox.
const (
	AccountScript = `id -u "$1" >/dev/null 2>&1 && echo user
grep -q "^$2:" /etc/group && echo group; getent group "$2" >/dev/null 2>&1 && echo group; :`
	AddGroupScript = `grep -q "^$1:" /etc/group && exit 0
if command -v groupadd >/dev/null; then exec groupadd --system "$1"; fi; exec addgroup -S "$1"`
	AddUserScript = `id -u "$1" >/dev/null 2>&1 && exit 0
shell=/bin/false; for s in /usr/sbin/nologin /sbin/nologin; do [ -x $s ] && shell=$s; done
if command -v useradd >/dev/null; then exec useradd --system --gid "$2" --home-dir /nonexistent --no-create-home --shell $shell --comment "ZooKeeper server (zkctl)" "$1"; fi
exec adduser -S -D -H -h /nonexistent -s $shell -G "$2" "$1"`
)

// MayTakeBackupDir reports whether the directory of the backups may get another owner: it belongs to the former account of
// the backup, or root has made it for the first installation. Later, an empty one is likely a disk that is not mounted.
func (m *Machine) MayTakeBackupDir(v inventory.Server, info transport.FileInfo) bool {
	if job := m.Stat(spec.BackupJobFile(v)); job != nil {
		return info.Target == "" && job.Owner == info.Owner
	}
	empty := false
	err := m.Try(func() {
		empty = !slices.ContainsFunc(m.List(v.Backup.Dir), func(e transport.FileInfo) bool { return e.Name != "lost+found" })
	})
	return err == nil && empty && info.Target == "" && info.Owner == "root" && info.Mode.Perm()&0o022 == 0
}

// RecordDir returns the directory of the machine's records, or "" if the user has no home directory.
func (m *Machine) RecordDir() string {
	sudo := m.Servers[0].SSH.Sudo
	switch {
	case m.Facts.UID == 0 && (!m.Local || sudo != nil && *sudo):
		return record.SystemDir
	case path.IsAbs(m.Facts.Home):
		return record.UserDir(m.Facts.Home)
	}
	return ""
}

// InGit reports whether git tracks a file on this machine, or would add it.
func (fl *Fleet) InGit(file string) bool {
	return AskFleet(fl, "git "+file, func(ctx context.Context) (bool, error) {
		out, err := exec.CommandContext(ctx, "git", "--literal-pathspecs", "-c", "core.fsmonitor=", "-C", filepath.Dir(file),
			"ls-files", "--cached", "--others", "--exclude-standard", "--", filepath.Base(file)).Output()
		return err == nil && len(out) > 0, nil // it fails without git, and outside of a work tree
	})
}
