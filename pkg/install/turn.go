package install

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/zkctl/zkctl/internal/quote"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/internal/roll"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// A turn is the part of a roll in which one installed server is changed. The files that the server reads when it starts
// are written only then, so a host that reboots earlier starts its server as before. If the server fails with the new
// files, the former ones are put back.
type turn struct {
	changes []Change // the late changes of the server, in their order
	config  []byte   // the new zoo.cfg; nil if it stays
	reload  bool     // systemd must read the units again
	managed bool     // systemd started the server, or would start it at boot

	leaves []inventory.Server // the server with the directories of zoo.cfg that it no longer uses
	before inventory.Paths    // see planner.lastStart

	former *driver.Kept // nil until the turn has begun
	placed bool         // the server counts as a user of the new program
	moved  bool         // the data moved in this turn
	roll.Progress
}

// postpone makes late changes of those that a server would read at its next start, and returns them as its turn.
func (p *planner) postpone(v inventory.Server, st driver.Process) *turn {
	t := &turn{managed: st.Managed || st.PID == 0 && p.m.systemd(v)}
	if p.state.found[v.Name].conf.file == "" && st.PID == 0 { // it is new, and has nothing to go back to
		return t
	}
	before := p.lastStart(v, st)
	t.before, t.leaves = before, p.m.inFormerConfDirs(v)
	for i := range p.out.Changes {
		c := &p.out.Changes[i]
		if c.Server != v.Name || c.late || c.kind != givesMeta && !slices.Contains([]string{configurationStep, "service", "purge schedule", backupStep}, c.Step) {
			continue
		}
		c.late = true
		t.changes = append(t.changes, *c)
		t.reload = t.reload || (c.Step == "service" || c.Step == "purge schedule" || c.Step == backupStep) && p.m.facts.Systemd
	}
	if p.rewritten[v.Name] {
		t.config = p.serverVersion(v, p.zooCfg(v, 0))
	}
	return t
}

// postponeProgram makes a late change of the replacement of a server's program, and returns the replacement. It returns
// nil if the program stays, or if only new servers use it.
func (p *planner) postponeProgram(v inventory.Server) *replacement {
	r := p.programs[v.Paths.Binary]
	inUse := slices.ContainsFunc(p.m.servers, func(o inventory.Server) bool {
		return o.Paths.Binary == v.Paths.Binary && p.state.found[o.Name].conf.file != ""
	})
	if r == nil || !r.installed || !inUse {
		return nil
	}
	c := p.find(replacesProgram, r.dst)
	c.late, c.prepare, r.late = true, doCall(r.bring), true
	return r
}

// turnChange writes the files of a server in its turn. It implements [roll.Change].
type turnChange struct {
	r  *roller
	st Start
}

func (ch turnChange) Empty() bool {
	c := ch.st.do
	return len(c.turn.changes) == 0 && c.rename == nil && (c.program == nil || !c.program.late)
}

func (ch turnChange) Write(ctx context.Context) (kept bool, err error) {
	err = ch.r.begin(ctx, ch.st)
	return ch.st.do.turn.former != nil, err
}

func (ch turnChange) Switch(ctx context.Context) error {
	c := ch.st.do
	if err := ch.r.relocate(ctx, ch.st); err != nil {
		return err
	}
	for _, was := range c.turn.leaves { // the former inventory would take these files for the server, and start it on old data
		if err := errors.Join(hostfile.Remove(ctx, c.m.host, was.ConfigFile()), hostfile.Remove(ctx, c.m.host, recordFile(was))); err != nil {
			return err
		}
	}
	return nil
}

func (ch turnChange) Undo(ctx context.Context) error {
	r, st := ch.r, ch.st
	c, t := st.do, st.do.turn
	if t.Started && len(r.hosts.servers) > 1 && r.state.found[st.Server].standalone {
		if err := r.checkStillAlone(ctx, c); err != nil {
			return errors.Join(err, c.start(ctx))
		}
	}
	var left []string
	var err error
	if restore := func() error { return r.restoreFiles(ctx, st) }; t.moved {
		left, err = c.move.Back(ctx, restore)
	} else {
		err = restore()
	}
	for _, dir := range left {
		r.events.note(PhaseStart, st.Server, "its data moved back; delete the copy when you no longer need it: rm -r "+quote.Path(dir))
	}
	return err
}

// beforeTurn is the driver of a server with its former files, paths and name.
type beforeTurn struct {
	driver.Driver
	c controller
}

func (d beforeTurn) Stop(ctx context.Context) error { return d.c.stop(ctx) }

func (d beforeTurn) Start(ctx context.Context) error {
	c := d.c
	c.systemd, c.rename = c.turn.managed, nil
	if c.systemd {
		c.m.unit(c.m.installed(c.v)).ResetFailed(ctx)
	}
	return c.startAsBefore(ctx)
}

// afterTurn is the driver of a server with its new files, paths and name.
type afterTurn struct {
	driver.Driver
	c controller
}

func (d afterTurn) Start(ctx context.Context) error { return d.c.start(ctx) }

func (d afterTurn) Stop(ctx context.Context) error { return d.c.stopChanged(ctx) }

// begin keeps the present files of a server and writes the new ones. If its data has to move, the files that name the new
// directories are written after that: see [roller.relocate].
func (r *roller) begin(ctx context.Context, st Start) (err error) {
	t := st.do.turn
	r.files.Lock()
	defer r.files.Unlock()
	if t.former, err = st.do.m.keepFiles(ctx, st.do.v); err != nil {
		return &problem.Problem{Op: "read the present files of", On: st.Server, Err: err}
	}
	if err := r.place(ctx, st); err != nil {
		return err
	}
	if m := st.do.move; m != nil && !m.Copied {
		return nil
	}
	return r.write(ctx, st)
}

// place puts the new program of a server in its place, if there is one.
func (r *roller) place(ctx context.Context, st Start) error {
	p := st.do.program
	if p == nil || !p.late {
		return nil
	}
	if !p.placed {
		if err := r.controlled(ctx, st.Server, p.what, p.place); err != nil {
			return err
		}
		r.record(st, func(res *HostResult) { res.done(p.what) })
	}
	p.users++
	st.do.turn.placed = true
	return nil
}

// write makes the late changes of a server.
func (r *roller) write(ctx context.Context, st Start) error {
	c := st.do
	return c.m.keepMemberFile(ctx, c.v, func() error {
		for _, change := range c.turn.changes {
			if err := r.changeOne(ctx, c.m, change); err != nil {
				return err
			}
			r.record(st, func(res *HostResult) { res.done(change.What) })
		}
		if c.turn.reload {
			return c.m.run(ctx, "systemctl", "daemon-reload")
		}
		return nil
	})
}

// restoreFiles brings back the former files and the former program. A program stays if another server runs it by now.
func (r *roller) restoreFiles(ctx context.Context, st Start) error {
	r.files.Lock()
	defer r.files.Unlock()
	c, t := st.do, st.do.turn
	if err := c.m.keepMemberFile(ctx, c.v, func() error { return t.former.Restore(ctx) }); err != nil {
		return err
	}
	for _, change := range t.changes {
		r.record(st, func(res *HostResult) { res.undone(change.What) })
	}
	if !t.placed {
		return nil
	}
	if c.program.users--; c.program.users > 0 {
		return nil
	}
	if err := c.program.putBack(ctx); err != nil {
		return err
	}
	r.record(st, func(res *HostResult) { res.undone(c.program.what) })
	return nil
}

// checkStillAlone returns an error if another server has copied the data of one that was standalone. The others could then
// elect a leader, so it must not serve alone again.
func (r *roller) checkStillAlone(ctx context.Context, c controller) error {
	for _, o := range r.hosts.servers {
		m := r.hosts.connectedTo(o)
		if o.Name == c.v.Name || m == nil {
			continue
		}
		files, err := datadir.List(ctx, m.host, datadir.Of(o))
		if err != nil {
			return err
		}
		if files.Data != safety.None {
			return fmt.Errorf("it must not be standalone again, because %s has copied its data", o.Name)
		}
	}
	return nil
}

// stopChanged stops a server that was started with its new paths and its new name.
func (c controller) stopChanged(ctx context.Context) error {
	d := c.m.driver(c.v, c.systemd)
	err := d.Stop(ctx)
	if st, lookErr := d.Process(ctx); lookErr == nil && st.PID == 0 {
		return nil // the new files may be unfit for a stop, too
	}
	return err
}
