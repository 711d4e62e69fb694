package hostrun

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/backup"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// IsOnHost reports whether the name of a backup has the form HOST:FILE. A file on this machine wins.
func IsOnHost(name string) bool {
	host, _, found := strings.Cut(name, ":/")
	_, missing := os.Lstat(name)
	return found && missing != nil && host != "" && !strings.Contains(host, "/")
}

// eachHost calls read for the server with a name, or with "" for all of them at the same time. It only reads, so an
// outdated inventory will do.
func (o *Options) eachHost(ctx context.Context, name string, read func(context.Context, inventory.Server, transport.Host) error) error {
	inv, servers, err := target.LoadServersFor(o.Env, o.Inventories.Value(), target.HostSections("backup")...)
	if err != nil {
		return err
	}
	index := func(name string) int {
		return slices.IndexFunc(servers, func(v inventory.Server) bool { return v.Name == name })
	}
	if name != "" && index(name) < 0 {
		return cmdutil.Usagef("the inventory has no host %q; zkctl backup list -i INVENTORY shows the backups on its hosts", name)
	}
	console := ui.NewConsole(o.Env, ui.OutputTable)
	defer func() { _ = console.Close() }()
	dialer := o.Dialer(console, nil)
	defer func() { _ = dialer.Close() }() // nothing was written
	opts := install.Options{Inventory: inv, Owner: Owner(), Revert: true, Connect: install.Connector{Dialer: dialer, Prompter: console.Prompter(o.OnePassword)}.Connect}
	errs := make([]error, len(servers))
	err = install.EachServer(ctx, opts, func(ctx context.Context, v inventory.Server, host transport.Host, err error) {
		if name != "" && v.Name != name {
			return
		}
		if err == nil {
			err = read(ctx, v, host)
		}
		errs[index(v.Name)] = err
	})
	return errors.Join(err, errors.Join(errs...))
}

// FetchBackup returns a file on this machine for the name of a backup. For HOST:FILE, that is a copy, which remove deletes.
func (o *Options) FetchBackup(ctx context.Context, name string) (file string, remove func(), err error) {
	if !IsOnHost(name) {
		return name, func() {}, nil
	}
	dir, err := os.MkdirTemp("", "zkctl-backup-")
	if err != nil {
		return "", nil, err
	}
	server, there, _ := strings.Cut(name, ":/")
	file, remove = filepath.Join(dir, path.Base(there)), func() { _ = os.RemoveAll(dir) } // it is only a copy
	err = o.eachHost(ctx, server, func(ctx context.Context, _ inventory.Server, host transport.Host) error {
		f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		_, err = host.Run(ctx, transport.Command{Argv: []string{"cat", "/" + there}, Stdout: f})
		if err = errors.Join(err, f.Close()); err != nil {
			return &problem.Problem{Op: "read the backup", Err: err, Do: "zkctl backup list -i INVENTORY shows the backups on the hosts"}
		}
		return nil
	})
	if err != nil {
		remove()
	}
	return file, remove, err
}

// ListBackups returns the backups in the hosts' backup.dir as HOST:FILE, oldest first. After an error it has those of
// the other hosts.
func (o *Options) ListBackups(ctx context.Context) ([]backup.Entry, error) {
	var mu sync.Mutex
	all := []backup.Entry{}
	err := o.eachHost(ctx, "", func(ctx context.Context, v inventory.Server, host transport.Host) error {
		list, err := backupsOn(ctx, host, v)
		mu.Lock()
		defer mu.Unlock()
		for _, e := range list {
			e.File = v.Name + ":" + e.File
			all = append(all, e)
		}
		return err
	})
	slices.SortFunc(all, func(a, b backup.Entry) int { return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.File, b.File)) })
	return all, err
}

// backupsOn returns the backups in the backup.dir of a server. Without that key they may be in any of its defaults, which other
// ensembles use too.
func backupsOn(ctx context.Context, host transport.Host, v inventory.Server) (all []backup.Entry, err error) {
	dirs, shared := []string{v.Backup.Dir}, v.Choices.BackupDir == inventory.ByDefault
	if shared {
		dirs = v.DefaultBackupDirs()
	}
	for _, dir := range lists.Filter(dirs, func(dir string) bool { return dir != "" }) {
		if _, err := host.Stat(ctx, dir); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		var list []backup.Entry
		out, err := host.Run(ctx, transport.Command{Argv: []string{v.Paths.Binary, "backup", "--output", "json", "list", dir}})
		if shared && strings.Contains(string(out.Stderr), fs.ErrPermission.Error()) { // it is another account's
			continue
		}
		if err = cmp.Or(err, json.Unmarshal(out.Stdout, &list)); err != nil {
			return all, err
		}
		all = append(all, lists.Filter(list, func(e backup.Entry) bool { return !shared || e.Error != "" || e.Ensemble == v.Ensemble })...)
	}
	return all, nil
}

// WriteBackup copies the data of the running ensemble to a new backup in dir.
func (s *Session) WriteBackup(ctx context.Context, dir string) (file string, m backup.Manifest, err error) {
	work, err := os.MkdirTemp(dir, ".zkctl-copy-")
	if err != nil {
		return "", m, &problem.Problem{Op: "backup", Err: err, Do: "choose a directory that you may write to"}
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	snap, err := s.Snapshot(ctx, work)
	if err == nil {
		file, m, err = backup.Write(ctx, dir, snap.File, s.manifestOf(snap))
	}
	if err != nil {
		err = fmt.Errorf("no backup was made: %w", err)
	}
	return file, m, err
}

// StreamBackup is like [Session.WriteBackup], but it writes the backup to w, and nothing to a disk of this machine.
func (s *Session) StreamBackup(ctx context.Context, w io.Writer) (m backup.Manifest, err error) {
	snap, data, err := s.SnapshotBytes(ctx)
	if err == nil {
		begun := s.manifestOf(snap)
		m, err = parallel.Await(ctx, func() (backup.Manifest, error) { return backup.WriteTo(ctx, w, snap.File, data, begun) }) // the reader may hang
	}
	if err != nil {
		err = fmt.Errorf("no backup was made: %w", err)
	}
	return m, err
}

func (s *Session) manifestOf(snap install.Snapshot) backup.Manifest {
	return backup.Manifest{Ensemble: s.Servers()[0].Ensemble, EnsembleID: s.EnsembleID(), Time: snap.Time, Server: snap.Server, Version: s.env.Build.Version}
}
