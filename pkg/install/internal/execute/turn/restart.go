// Package turn has the actions of the turns that operations build: a restart with other files, a visit to a machine, and the change of
// a server's engine. Package roll makes them.
package turn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/zkctl/zkctl/internal/advice"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/execute/roll"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/plan"
	"github.com/zkctl/zkctl/pkg/install/internal/plan/action"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// Of returns the turn of a start or a restart.
func Of(st plan.Start) plan.Turn {
	return plan.Turn{Servers: []string{st.Server}, Order: map[bool]roll.Order{false: roll.AtOnce, true: roll.ByRole}[st.Restart], Actions: restart}
}

// run is a [plan.Run] with the methods of this package.
type run struct{ *plan.Run }

// do makes one action on a server, and reports it.
func (r run) do(ctx context.Context, server, what string, do func(context.Context) error) error {
	return r.Ensemble.Do(ctx, server, what, 0, do)
}

func restart(r *plan.Run, planned plan.Turn, starts []plan.Start) *roll.Turn {
	if len(starts) == 0 {
		return nil
	}
	st := starts[0]
	c, found := st.Do, r.State.Found[st.Server]
	t := r.Turn(&roll.Step{
		Server: c.Server, What: st.What(), Restart: st.Restart,
		From: beforeTurn{c.Machine.Driver(c.Machine.Installed(c.Server), c.Update.Managed), c}, To: afterTurn{starter(c), c},
		InPlace: run{r}.inPlace(c), Change: turnChange{run{r}, st}, Progress: &c.Update.Progress,
		Installed: found.Conf.File != "", Voters: found.Conf.Voters(c.Server.ID),
		NewConfig: c.Update.Config != nil, KeepsMembers: planned.KeepsMembers || spec.Reconfigures(c.Server),
	}, planned.Order)
	t.Empty, t.Standalone, t.Demoted = st.Empty, found.Standalone, c.Demoted
	t.Add(roll.Finish, func(context.Context) error {
		r.Done(st.Server, st.What())
		for _, change := range c.Rename.Changes() {
			r.Done(st.Server, change.What)
		}
		return nil
	})
	return t
}

// StartVoter starts a server that becomes an observer with its former zoo.cfg, and makes a restart of st. It reports whether that
// was possible. If it was not, the server may need the new one.
func StartVoter(ctx context.Context, r *plan.Run, st *plan.Start) bool {
	c, what := st.Do, "start server "+st.Server+" with its vote, which the others need until they have restarted"
	if c.Demoted == nil || c.Update.Config == nil || c.Move != nil || c.Rename != nil ||
		(run{r}).do(ctx, st.Server, what, func(ctx context.Context) error { return startAsBefore(ctx, c) }) != nil {
		return false
	}
	r.Done(st.Server, st.What())
	st.Restart, st.Why = true, "it becomes an observer"
	return true
}

// turnChange writes the files of a server in its turn. It implements [roll.Change].
type turnChange struct {
	r  run
	st plan.Start
}

func (ch turnChange) Empty() bool {
	c := ch.st.Do
	return len(c.Update.Changes) == 0 && c.Rename == nil && (c.Program == nil || !c.Program.Late)
}

// Write keeps the present files of a server and writes the new ones. If its data has to move, the files that name the new
// directories are written after that: see [run.relocate].
func (ch turnChange) Write(ctx context.Context) (kept bool, err error) {
	r, st, t := ch.r, ch.st, ch.st.Do.Update
	r.Files.Lock()
	defer r.Files.Unlock()
	if t.Former, err = keepFiles(ctx, st.Do.Machine, st.Do.Server); err != nil {
		return false, &problem.Problem{Op: "read the present files of", On: st.Server, Err: err}
	}
	if err := r.place(ctx, st); err != nil || st.Do.Move != nil && !st.Do.Move.Copied {
		return true, err
	}
	return true, r.write(ctx, st)
}

func (ch turnChange) Switch(ctx context.Context) error {
	c := ch.st.Do
	if err := ch.r.relocate(ctx, ch.st); err != nil {
		return err
	}
	for _, was := range c.Update.Leaves { // the former inventory would take these files for the server, and start it on old data
		if err := errors.Join(hostfile.Remove(ctx, c.Machine.Host, was.ConfigFile()), hostfile.Remove(ctx, c.Machine.Host, spec.RecordFile(was)),
			hostfile.Remove(ctx, c.Machine.Host, spec.UntriedFile(was))); err != nil {
			return err
		}
	}
	return nil
}

func (ch turnChange) Undo(ctx context.Context) error {
	r, st := ch.r, ch.st
	c, t := st.Do, st.Do.Update
	if t.Started && len(r.Hosts.Servers) > 1 && r.State.Found[st.Server].Standalone {
		if err := r.checkStillAlone(ctx, c); err != nil {
			return errors.Join(err, StartServer(ctx, c))
		}
	}
	var left []string
	var err error
	if restore := func() error { return r.restoreFiles(ctx, st) }; t.Moved {
		left, err = c.Move.Back(ctx, restore)
	} else {
		err = restore()
	}
	for _, dir := range left {
		r.Events.Note(spec.PhaseStart, st.Server, "its data moved back; delete the copy when you no longer need it: "+advice.On(advice.Shell(c.Server), "rm -r "+shellquote.Path(dir)))
	}
	return err
}

// beforeTurn is the driver of a server with its former files, paths and name.
type beforeTurn struct {
	driver.Driver
	c plan.Launch
}

// Stop stops the server, however it was started.
func (d beforeTurn) Stop(ctx context.Context) error {
	c, was := d.c, d.c.Machine.Installed(d.c.Server)
	switch {
	case c.Rename != nil && len(c.Rename.Leave) > 0: // this includes the stop
		return applyRename(ctx, c.Rename, c.Machine)
	case c.Stray:
		return driver.Unit{Zkctl: c.Machine.Zkctl(was), Stray: true}.Stop(ctx)
	}
	return c.Machine.Driver(was, c.Systemd).Stop(ctx)
}

func (d beforeTurn) Start(ctx context.Context) error {
	c := d.c
	c.Systemd, c.Rename = c.Update.Managed, nil
	if c.Systemd {
		c.Machine.Unit(c.Machine.Installed(c.Server)).ResetFailed(ctx)
	}
	return startAsBefore(ctx, c)
}

// afterTurn is the driver of a server with its new files, paths and name.
type afterTurn struct {
	driver.Driver
	c plan.Launch
}

func (d afterTurn) Start(ctx context.Context) error { return StartServer(ctx, d.c) }

func (d afterTurn) Stop(ctx context.Context) error { return stopChanged(ctx, d.c) }

// relocate moves the data of a stopped server, if its start requires it.
func (r run) relocate(ctx context.Context, st plan.Start) error {
	if st.Do.Move == nil {
		return nil
	}
	return r.do(ctx, st.Server, "move the data: "+st.Do.Move.Where(), func(ctx context.Context) error {
		copying, release := r.UntilOutage(ctx)
		defer release()
		return st.Do.Move.Forward(copying, func() error {
			r.Files.Lock()
			defer r.Files.Unlock()
			err := r.write(ctx, st)
			st.Do.Update.Moved = err == nil
			return err
		})
	})
}

// place puts the new program of a server in its place, if there is one.
func (r run) place(ctx context.Context, st plan.Start) error {
	p := st.Do.Program
	if p == nil || !p.Late {
		return nil
	}
	if !p.Placed {
		c := plan.Change{Server: st.Server, What: p.What, Kind: plan.ReplacesProgram, Target: p.Dst, Apply: action.Call(p.Place)}
		if err := r.MakeInTurn(c)(ctx, st.Do.Machine); err != nil {
			return err
		}
		r.Done(st.Server, p.What)
	}
	p.Users++
	st.Do.Update.Placed = true
	return nil
}

// write makes the late changes of a server.
func (r run) write(ctx context.Context, st plan.Start) error {
	c := st.Do
	return keepMemberFile(ctx, c.Machine, c.Server, func() error {
		for _, change := range c.Update.Changes {
			if err := r.Make(change)(ctx, c.Machine); err != nil {
				return err
			}
			r.Done(st.Server, change.What)
		}
		if c.Update.Reload {
			return c.Machine.Run(ctx, "systemctl", "daemon-reload")
		}
		return nil
	})
}

// restoreFiles brings back the former files and the former program. A program stays if another server runs it by now.
func (r run) restoreFiles(ctx context.Context, st plan.Start) error {
	r.Files.Lock()
	defer r.Files.Unlock()
	c, t := st.Do, st.Do.Update
	if err := keepMemberFile(ctx, c.Machine, c.Server, func() error { return t.Former.Restore(ctx) }); err != nil {
		return err
	}
	for _, change := range t.Changes {
		r.Undone(st.Server, change.What)
	}
	if !t.Placed {
		return nil
	}
	if c.Program.Users--; c.Program.Users > 0 {
		return nil
	}
	if err := c.Program.PutBack(ctx); err != nil {
		return err
	}
	r.Undone(st.Server, c.Program.What)
	return nil
}

// checkStillAlone returns an error if another server has copied the data of one that was standalone. The others could then
// elect a leader, so it must not serve alone again.
func (r run) checkStillAlone(ctx context.Context, c plan.Launch) error {
	for _, o := range r.Hosts.Servers {
		m := r.Hosts.ConnectedTo(o)
		if o.Name == c.Server.Name || m == nil {
			continue
		}
		files, err := datadir.List(ctx, m.Host, datadir.Of(o))
		if err != nil {
			return err
		}
		if files.Data != safety.None {
			return fmt.Errorf("it must not be standalone again, because %s has copied its data", o.Name)
		}
	}
	return nil
}

// keepFiles reads all that a turn may change of a server, under its present and its new name.
func keepFiles(ctx context.Context, m *gather.Machine, v inventory.Server) (*driver.Kept, error) {
	names := []inventory.Server{v}
	if was, ok := m.Renamed[v.Name]; ok {
		was.Paths = m.Installed(v).Paths
		names = append(names, was)
	}
	var paths []string
	for _, o := range names {
		paths = slices.Concat(paths, m.Driver(o, m.Systemd(o)).Files(), spec.PurgeFiles(o), spec.BackupFiles(o), []string{spec.BackupDropIn(o), spec.RecordFile(o), spec.UntriedFile(o)}, lists.Map(datadir.Of(o), datadir.MarkFile))
	}
	for _, was := range m.InFormerConfDirs(v) {
		paths = append(paths, was.ConfigFile(), spec.RecordFile(was), spec.UntriedFile(was), spec.BackupJobFile(was), spec.BackupCopyFile(was))
	}
	slices.Sort(paths)
	paths = slices.Compact(paths)
	m.Host.Refresh(ctx, append(slices.Clone(paths), spec.AuthDir(v))...)
	defer m.Host.Forget()
	metas := append(datadir.Of(v), v.Paths.ConfDir, v.Paths.LogDir, path.Join(v.Paths.DataDir, "myid"), v.ManagedTLSDir(), spec.StoreOf(v))
	var logins []string
	if err := m.Look(ctx, func(m *gather.Machine) { logins = m.AuthFiles(v) }); err != nil {
		return nil, err
	}
	if len(logins) > 0 { // their content never changes
		metas = append(append(metas, spec.AuthDir(v)), logins...)
	}
	jobs := lists.Flat(append(names, m.Installed(v)), func(o inventory.Server) [][]string {
		return [][]string{driver.BootWords(o), spec.PurgeWords(o), spec.BackupWords(o)}
	})
	return m.On().Keep(ctx, paths, metas, jobs)
}

// keepMemberFile calls write, which may write a zoo.cfg that was planned or kept a while ago. A server with reconfigEnabled
// may have got a newer member list since, so zoo.cfg must still name the file of that list afterwards.
func keepMemberFile(ctx context.Context, m *gather.Machine, v inventory.Server, write func() error) error {
	if !spec.Reconfigures(v) {
		return write()
	}
	var newest gather.DynamicFile
	_ = m.Look(ctx, func(m *gather.Machine) { newest, _ = m.Membership(v) }) // a list that cannot be read is not kept
	if err := write(); err != nil || newest.Path == "" {
		return err
	}
	return m.On().Rewrite(ctx, v.ConfigFile(), func(text []byte) []byte {
		if name, _ := config.DynamicFile(text); name == "" || name == newest.Path {
			return nil
		}
		return config.NameDynamicFile(text, newest.Path, newest.Clients)
	})
}

// inPlace returns [roll.Step].InPlace. The record follows the restart, because the former program may go on instead.
func (r run) inPlace(c plan.Launch) func(context.Context) (bool, error) {
	if !c.Update.InPlace {
		return nil
	}
	return func(ctx context.Context) (bool, error) {
		if err := c.Machine.Zkctl(c.Server).RestartInPlace(ctx); err != nil {
			note := "it is stopped and started, and its clients must reconnect: "
			if errors.Is(err, transport.ErrConnectionLost) {
				note = "the result of its restart is unknown; trying to stop and start it: "
			}
			r.Events.Note(spec.PhaseStart, c.Server.Name, note+err.Error())
			return false, nil
		}
		return true, action.Record(c.Server, c.Rec)(ctx, c.Machine)
	}
}

// StartServer records the files that are on disk and starts the server. It returns when the server's ports are open.
func StartServer(ctx context.Context, c plan.Launch) error {
	if err := applyRename(ctx, c.Rename, c.Machine); err != nil {
		return err
	}
	if c.ForceNew {
		z := c.Machine.Zkctl(c.Server)
		if err := z.Failed("start a new ensemble with the data of", z.Command(ctx, "force-new-ensemble", "--yes")); err != nil {
			return err
		}
	}
	if c.Rec.Server != "" {
		if err := action.Record(c.Server, c.Rec)(ctx, c.Machine); err != nil {
			return err
		}
	}
	if !c.Systemd && !c.Server.IsApache() {
		if err := c.Machine.Zkctl(c.Server).ChownFromRoot(ctx); err != nil {
			return err
		}
	}
	return starter(c).Start(ctx)
}

// starter returns the driver that starts the server. Its unit has the former name until that is removed.
func starter(c plan.Launch) driver.Driver {
	v := c.Server
	if c.Rename == nil {
		v.Service.Name = c.Machine.Installed(v).Service.Name
	}
	return c.Machine.Driver(v, c.Systemd)
}

// startAsBefore starts a server with its former zoo.cfg, program and log, because it failed with the new ones, or the others
// need its vote.
func startAsBefore(ctx context.Context, c plan.Launch) error {
	if c.Systemd {
		return starter(c).Start(ctx)
	}
	if c.Move == nil || !c.Move.Copied {
		c.Server = c.Machine.Installed(c.Server)
	}
	if was, ok := c.Machine.Renamed[c.Server.Name]; ok {
		c.Server.Paths.LogDir = was.Paths.LogDir
	}
	c.Server.Paths.Binary, c.Server.Paths.LogDir = cmp.Or(c.Update.Before.Binary, c.Server.Paths.Binary), cmp.Or(c.Update.Before.LogDir, c.Server.Paths.LogDir)
	return starter(c).Start(ctx)
}

// stopChanged stops a server that was started with its new paths and its new name.
func stopChanged(ctx context.Context, c plan.Launch) error {
	d := c.Machine.Driver(c.Server, c.Systemd)
	err := d.Stop(ctx)
	if st, lookErr := d.Process(ctx); lookErr == nil && st.PID == 0 {
		return nil // the new files may be unfit for a stop, too
	}
	return err
}

// applyRename makes the changes once. It does nothing for a server that keeps its name.
func applyRename(ctx context.Context, r *plan.Rename, m *gather.Machine) error {
	if r == nil || r.Done {
		return nil
	}
	for _, c := range r.Changes() {
		if err := c.Apply(ctx, m); err != nil {
			return fmt.Errorf("%s: %w", cmp.Or(c.What, string(c.Step)), err)
		}
	}
	r.Done = true
	return nil
}
