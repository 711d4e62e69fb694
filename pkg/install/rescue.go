package install

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

// inMemory describes a server whose files are gone, and that has its data only in memory.
type inMemory struct {
	zxid      int64
	otherDisk bool // a data directory's path leads to another file system now
}

var zxidInMemory = regexp.MustCompile(`up to 0x([0-9a-f]+) in memory`)

// inMemoryOf returns the state of a server whose files are gone, or nil for any other server. If the server does not tell
// its conditions over the network, it is asked on its host.
func (pr *prober) inMemoryOf(ctx context.Context, v inventory.Server, st fourletter.Status) *inMemory {
	said := ""
	if i := slices.IndexFunc(st.Conditions, func(c condition.Condition) bool { return c.Code == condition.FilesGone }); i >= 0 {
		_, said = st.Conditions[i].Pair()
	}
	mute := st.State == fourletter.Unreachable && pr.state.found[v.Name].runs || st.State != fourletter.Serving && st.EnviErr != nil
	if m := pr.hosts.machineOf(v.Name); mute && m != nil && m.host != nil && !m.installed(v).IsApache() {
		var res transport.Result
		if cmd, err := pr.commandFor(ctx, m, m.installed(v), "server", "status", "--wait", "1s", "--config"); err == nil {
			cmd.Reads = true
			res, _ = m.host.Run(ctx, cmd) // without an answer, nothing is known
		}
		_, said, _ = strings.Cut(string(res.Stdout), "Condition: "+string(condition.FilesGone))
	}
	if said == "" {
		return nil
	}
	found := &inMemory{otherDisk: strings.Contains(said, "--new-disk")}
	if match := zxidInMemory.FindStringSubmatch(said); match != nil {
		found.zxid, _ = strconv.ParseInt(match[1], 16, 64) // it has only such digits
	}
	return found
}

func (p *planner) rescue(v inventory.Server, newDisk bool) {
	state, found := p.prober.inMemory(v), p.state.found[v.Name]
	switch {
	case state == nil && found.Data == safety.Held && found.conf.file != "": // an interrupted rescue may have stopped it
		p.startInstalled(v, false)
		return
	case state == nil:
		return
	}
	was := p.m.installed(v)
	dirs := strings.Join(datadir.Of(was), " and ")
	argv := []string{was.Paths.Binary, "server", "stop", "--rescue", "--config", was.ConfigFile()}
	switch {
	case state.otherDisk && !newDisk:
		p.fail(&problem.Problem{Op: "rescue", On: v.Name, Err: errors.New("the file system that had its data is no longer mounted at " + dirs),
			Do: "mount the disk as before, and the server continues; if the disk is lost, add --new-disk"})
		return
	case state.otherDisk:
		dirs += " (on another file system than before)"
	}
	if newDisk {
		argv = append(argv, "--new-disk")
	}
	start := p.startWith(v, p.configForRescue(v), true)
	start.Restart, start.Why, start.Empty, start.do.stray = false, "", false, false
	if found.conf.file == "" && len(p.state.levels) > 0 { // as in the zoo.cfg that is written
		start.do.rec.TLS = p.state.levels[0][v.Name]
	}
	p.add(v.Name, fmt.Sprintf("write the data up to 0x%x from the memory of server %s to %s, and stop it", state.zxid, v.Name, dirs),
		doRescue(was, argv, start.do.rec.Started)).Risk = RiskDisruption
}

// snapshotFromMemory copies the tree of the server with the highest zxid among the chosen ones whose files are gone. found is
// false if there is no such server, or if a chosen one serves.
func (b snapshotter) snapshotFromMemory(ctx context.Context) (snap Snapshot, found bool, err error) {
	var best inventory.Server
	var highest int64
	var silent []string
	servers, statuses := b.prober.statuses(ctx)
	for i, v := range servers {
		if statuses[i].State == fourletter.Serving && !statuses[i].ReadOnly && b.hosts.chosen(v) {
			return snap, false, nil // it has newer data
		}
		state := b.prober.inMemoryOf(ctx, v, statuses[i])
		if m := b.hosts.machineOf(v.Name); state == nil || !b.hosts.chosen(v) || m == nil || m.host == nil {
			silent = append(silent, v.Name)
		} else if !found || state.zxid > highest {
			best, highest, found = v, state.zxid, true
		}
	}
	if !found {
		return snap, false, nil
	}
	note := fmt.Sprintf("its files are gone, so the data up to 0x%x come from its memory", highest)
	if len(silent) > 0 {
		note += "; later writes may be on " + strings.Join(silent, ", ")
	}
	b.events.note(PhaseCopy, best.Name, note)
	snap, err = b.copyMemory(ctx, b.hosts.machineOf(best.Name), best)
	return snap, true, err
}

func (b snapshotter) copyMemory(ctx context.Context, m *machine, v inventory.Server) (snap Snapshot, err error) {
	src := b.sourceOn(m)
	src.work = path.Join("/var/tmp", workPrefix+rand.Text()) // the data directory may be gone, or unmounted
	if err := m.look(ctx, func(m *machine) { _, src.v = m.installedAs(v) }); err != nil {
		return snap, err
	}
	if err := m.run(ctx, "mkdir", "-m", "700", src.work); err != nil {
		return snap, err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lockGrace)
		defer cancel()
		err = errors.Join(err, m.host.RemoveAll(ctx, src.work))
	}()
	snap = Snapshot{Server: v.Name, Time: b.events.now().UTC()}
	cmd, err := b.prober.commandFor(ctx, m, src.v, "snapshot", "create", "--to", src.work, "--output", "json", "--from-memory")
	if err != nil {
		return snap, err
	}
	res, err := m.host.Run(ctx, cmd)
	if err != nil {
		return snap, m.zkctl(src.v).Failed("make a snapshot on", err)
	}
	var made created
	if err := json.Unmarshal(res.Stdout, &made); err != nil || path.Dir(made.File) != src.work {
		return snap, &problem.Problem{Op: "make a snapshot on", On: v.Name, Err: fmt.Errorf("unexpected output %.200q", res.Stdout)}
	}
	snap.File = filepath.Join(b.dir, path.Base(made.File))
	return snap, src.fetch(ctx, made, snap.File)
}
