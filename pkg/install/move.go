package install

import (
	"context"
	"path"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datamove"
	"github.com/zkctl/zkctl/pkg/install/safety"
)

// room checks that there is enough space for data that moves.
func (i *inspector) room() {
	for _, v := range i.m.servers {
		h := i.state.found[v.Name]
		if h.conf.dataDir == "" || h.Data == safety.None {
			continue
		}
		for _, p := range datamove.Parts(h.current.Paths, v.Paths) {
			size, _, _ := strings.Cut(i.m.output("du", "-sk", path.Join(p.From, "version-2")), "\t")
			need, err := strconv.ParseInt(strings.TrimSpace(size), 10, 64)
			switch at := i.m.placeOf(p.To); {
			case err != nil || at.mount == "" || at.free < 0:
				i.find(v.Name, Warn, "check by hand: du and df", "it is unknown whether the %s in %s fit into %s", p.Kind, p.From, p.To)
			case at.free < need<<10+diskFail:
				i.find(v.Name, Fail, "free some space, or choose folders on another disk under paths",
					"the %s in %s must move to %s: they need %s, but %s are free there", p.Kind, p.From, p.To, humanize.Size(need<<10), humanize.Size(at.free))
			default:
				i.pass(v.Name, "there is room for the %s of %s in %s", p.Kind, p.From, p.To)
			}
		}
	}
}

// moveData plans the move of a server's data, if it needs one.
func (p *planner) moveData(v inventory.Server) {
	if h := p.state.found[v.Name]; h.conf.dataDir != "" && h.Data != safety.None {
		p.moves[v.Name] = p.m.dataMove(v, h)
	}
}

// finishMove plans the last part of an interrupted move for a server that needs no start.
func (p *planner) finishMove(c controller) {
	if c.move == nil || !c.move.Copied || !p.state.serving[c.v.Name] {
		return
	}
	p.add(c.v.Name, "rename the directories of the former data of "+c.v.Name, doFinishMove(c.v.Name, c.move))
}

// relocate moves the data of a stopped server, if its start requires it.
func (r *roller) relocate(ctx context.Context, st Start) error {
	if st.do.move == nil {
		return nil
	}
	return r.controlled(ctx, st.Server, "move the data: "+st.do.move.Where(), func(ctx context.Context) error {
		return st.do.move.Forward(ctx, func() error {
			r.files.Lock()
			defer r.files.Unlock()
			err := r.write(ctx, st)
			st.do.turn.moved = err == nil
			return err
		})
	})
}

// finishMoves waits until the servers with moved data serve, and then renames the directories of their former data. If
// a server does not serve, its former files stay, and a later run continues. A server that was not restarted, because the
// run stopped before, still uses them.
func (r *roller) finishMoves(ctx context.Context, starts []Start) {
	ctx, cancel := context.WithTimeout(ctx, r.opts.Timeout)
	defer cancel()
	for _, st := range starts {
		res := r.result(st.Server)
		if st.do.move == nil || !st.do.move.Copied || st.do.turn.Failed { // another server of the machine may have failed
			continue
		}
		if _, err := r.prober.waitServing(ctx, st.do.v); err != nil {
			return // Verify reports it
		}
		finish := func(ctx context.Context) error { return doFinishMove(st.Server, st.do.move)(ctx, st.do.m) }
		if err := r.guarded(ctx, r.hosts.machineOf(st.Server), st.Server, "rename the directories of the former data", finish); err != nil {
			res.fail(err)
		}
	}
}
