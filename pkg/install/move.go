package install

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/quote"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/hostfile"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
	serverevents "github.com/zkctl/zkctl/pkg/server/events"
)

// A move copies the data of a server from the directories in the zoo.cfg on its host to those in the inventory.
//
// The server is stopped, and its files are copied and compared byte by byte. Only then is zoo.cfg changed to the new
// directories, and the server starts there. The former files stay in place until it serves, and are then renamed. If a
// move is interrupted before zoo.cfg is changed, the next run starts it again and copies only files that differ. If it
// is interrupted later, a note in the new dataDir has the remaining steps for the next run.
type move struct {
	parts  []part
	copied bool   // zoo.cfg already names the new directories
	note   string // path of the note about the move
}

// part is a directory whose files of one kind move: transaction logs, or all others.
type part struct{ kind, from, to string }

const (
	kindLogs = "logs"
	kindRest = "snapshots"
)

// parts returns the directories that differ.
func parts(from, to inventory.Paths) []part {
	var out []part
	for _, p := range []part{{kindRest, from.DataDir, to.DataDir}, {kindLogs, from.DataLogDir, to.DataLogDir}} {
		if p.from != p.to {
			out = append(out, p)
		}
	}
	return out
}

func moveNote(v inventory.Server) string { return path.Join(v.Paths.DataDir, ".zkctl.move") }

func (m move) noteText() []byte {
	text := "# Written by zkctl: the data here come from there, where the former ones are until the server serves.\n"
	for _, p := range m.parts {
		text += p.kind + "=" + p.from + "\n"
	}
	return []byte(text)
}

// findMove returns the move that a server's data needs, or one that was interrupted. It returns nil if there is none.
func (p *planner) findMove(ctx context.Context, v inventory.Server) (*move, error) {
	h := p.s.found[v.Name]
	if h.conf.dataDir == "" || h.Data == safety.None {
		return nil, nil
	}
	m := &move{note: moveNote(v), parts: parts(h.current.Paths, v.Paths)}
	note, err := hostfile.Read(ctx, p.m.host, m.note)
	if err != nil {
		return nil, err
	}
	if len(m.parts) == 0 {
		if note == nil {
			return nil, nil
		}
		m.copied = true
		for line := range strings.Lines(string(note)) {
			kind, from, _ := strings.Cut(strings.TrimSpace(line), "=")
			switch kind {
			case kindRest:
				m.parts = append(m.parts, part{kind, from, v.Paths.DataDir})
			case kindLogs:
				m.parts = append(m.parts, part{kind, from, v.Paths.DataLogDir})
			}
		}
		// The move may have failed, and the inventory names the former directory again.
		m.parts = slices.DeleteFunc(m.parts, func(p part) bool { return p.from == p.to })
		return m, nil
	}
	here, err := datadir.List(ctx, p.m.host, []string{h.current.Paths.DataDir, h.current.Paths.DataLogDir})
	if err != nil || here.Data == safety.None { // there is nothing to move
		return nil, err
	}
	if note != nil {
		return m, nil
	}
	unfinished, err := hostfile.Read(ctx, p.m.host, moveNote(h.current))
	if err != nil {
		return nil, err
	}
	for _, part := range m.parts { // data in the new directory, unless an earlier run copied it there, or the present data come from there
		if slices.Contains(h.conf.dirs(), part.to) || slices.Contains(splitLines(string(unfinished)), part.kind+"="+part.to) {
			continue
		}
		there, err := datadir.List(ctx, p.m.host, []string{part.to})
		if err != nil {
			return nil, err
		}
		if there.Data != safety.None {
			return nil, &problem.Problem{Op: "move the data of", On: v.Name, Err: fmt.Errorf("it has data in %s, according to %s, but %s has other data", part.from, h.conf.file, part.to),
				Do: fmt.Sprintf("move %s away, or set the former directory in the inventory", path.Join(part.to, "version-2"))}
		}
	}
	return m, nil
}

// where describes from where to where the data moves.
func (m move) where() string {
	var out []string
	for _, p := range m.parts {
		out = append(out, fmt.Sprintf("%s from %s to %s", p.kind, p.from, p.to))
	}
	return strings.Join(out, ", ")
}

// copyScript copies the files of kind $3 from directory $1 to $2, and removes other files of that kind from $2. It
// compares each copy byte by byte and fails if one differs. The server's record of events goes along with the snapshots.
const copyScript = `from=$1 to=$2 kind=$3 owner=$4
is() { case $1 in log.*|.moving.log.*) [ "$kind" = logs ] ;; *) [ "$kind" != logs ] ;; esac; }
fail() { echo "$1" >&2; exit 1; }
[ -d "$from" ] || fail "$from is not there"
mkdir -p "$to" || exit 1
for f in "$to"/* "$to"/.moving.*; do
  n=${f##*/}; [ -f "$f" ] && is "$n" && [ ! -f "$from/$n" ] && { rm -f -- "$f" || exit 1; }
done
for f in "$from"/*; do
  n=${f##*/}; [ -f "$f" ] && is "$n" || continue
  [ -f "$to/$n" ] && cmp -s -- "$f" "$to/$n" && continue
  cp -p -- "$f" "$to/.moving.$n" || { rm -f -- "$to/.moving.$n"; fail "$f could not be copied"; }
  cmp -s -- "$f" "$to/.moving.$n" || fail "the copy of $f differs from it"
  mv -f -- "$to/.moving.$n" "$to/$n" || exit 1
done
[ "$kind" = logs ] || for n in ` + serverevents.FileName + " " + serverevents.OldName + `; do
  [ ! -f "${from%/*}/$n" ] || cp -p -- "${from%/*}/$n" "${to%/*}/$n" || rm -f -- "${to%/*}/$n"
done
[ -z "$owner" ] || chown "$owner" "$to" || exit 1
sync`

// asideScript moves the files of kind $2 from directory $1 into a new directory beside it, and prints its path.
const asideScript = `from=$1 kind=$2
is() { case $1 in log.*) [ "$kind" = logs ] ;; *) [ "$kind" != logs ] ;; esac; }
aside=
for f in "$from"/*; do
  n=${f##*/}; [ -f "$f" ] && is "$n" || continue
  [ -n "$aside" ] || { aside=$from.moved-$(date -u +%Y%m%dT%H%M%SZ); mkdir -p "$aside" || exit 1; }
  mv -f -- "$f" "$aside/$n" || exit 1
done
rmdir "$from" 2>/dev/null; sync; [ -z "$aside" ] || echo "$aside"`

// relocate moves the data of a stopped server. It calls write when the copy is complete, to write the files that name the
// new directories. After it, the server can start there.
func (c controller) relocate(ctx context.Context, write func() error) error {
	m := c.move
	if !m.copied {
		user, group := c.m.owner(c.v)
		if err := c.m.host.WriteFile(ctx, m.note, m.noteText(), transport.FileMeta{Mode: 0o644, Owner: user, Group: group}); err != nil {
			return err
		}
		if err := c.copyParts(ctx, m.parts); err != nil {
			return err
		}
		if err := write(); err != nil {
			return err
		}
		m.copied, c.turn.moved = true, true
	}
	for _, p := range m.parts { // remove moved files from a directory that stays in use
		if slices.Contains(datadir.Of(c.v), p.from) {
			if _, err := c.aside(ctx, p); err != nil {
				return err
			}
		}
	}
	return nil
}

// moveBack returns the data of a stopped server to its former directories. The server may have acknowledged writes in the
// new ones, so the former files are not enough. It calls restore when the copy is complete, to bring back the files that
// name the former directories. It returns the paths to which it renamed the files in the new ones.
func (c controller) moveBack(ctx context.Context, restore func() error) (left []string, err error) {
	var back []part
	for _, p := range c.move.parts {
		back = append(back, part{p.kind, p.to, p.from})
	}
	if err := c.copyParts(ctx, back); err != nil {
		return nil, err
	}
	if err := restore(); err != nil {
		return nil, err
	}
	c.move.copied = false
	for _, p := range back {
		aside, err := c.aside(ctx, p)
		if err != nil {
			return left, err
		}
		if aside != "" {
			left = append(left, aside)
		}
	}
	return left, hostfile.Remove(ctx, c.m.host, c.move.note)
}

func (c controller) copyParts(ctx context.Context, parts []part) error {
	owner := ""
	if user, group := c.m.owner(c.v); user != "" {
		owner = user + ":" + group
	}
	for _, p := range parts {
		err := c.m.run(ctx, "/bin/sh", "-c", copyScript, "sh", path.Join(p.from, "version-2"), path.Join(p.to, "version-2"), p.kind, owner)
		if err != nil {
			return &problem.Problem{Op: "move the data of", On: c.v.Name, Err: err, Do: "nothing was removed; free some space in " + p.to + ", or fix the disk, and run the command again"}
		}
	}
	return nil
}

func (c controller) aside(ctx context.Context, p part) (string, error) {
	res, err := c.m.host.Run(ctx, transport.Command{Argv: []string{"/bin/sh", "-c", asideScript, "sh", path.Join(p.from, "version-2"), p.kind}})
	return strings.TrimSpace(string(res.Stdout)), err
}

// finish renames the directories of the former files after the server serves with the new ones. It returns messages
// with their paths.
func (c controller) finish(ctx context.Context) (notes []string, err error) {
	var errs []error
	for _, p := range c.move.parts {
		if slices.Contains(datadir.Of(c.v), p.from) {
			continue // relocate has done it
		}
		aside, err := c.aside(ctx, p)
		errs = append(errs, err, hostfile.Remove(ctx, c.m.host, path.Join(p.from, path.Base(c.move.note)))) // of an unfinished move that this one has undone
		if aside != "" {
			notes = append(notes, fmt.Sprintf("the former %s are in %s; delete them when you no longer need them: rm -r %s", p.kind, aside, quote.Path(aside)))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return notes, err
	}
	return notes, hostfile.Remove(ctx, c.m.host, c.move.note)
}

// room checks that there is enough space for data that moves.
func (i *inspector) room(ctx context.Context) error {
	looked, err := i.folders(ctx)
	if err != nil {
		return err
	}
	for _, v := range i.m.servers {
		h := i.s.found[v.Name]
		if h.conf.dataDir == "" || h.Data == safety.None {
			continue
		}
		for _, p := range parts(h.current.Paths, v.Paths) {
			out, err := i.m.output(ctx, "du", "-sk", path.Join(p.from, "version-2"))
			if err != nil {
				return err
			}
			size, _, _ := strings.Cut(out, "\t")
			need, err1 := strconv.ParseInt(strings.TrimSpace(size), 10, 64)
			var free int64
			var err2 error
			if f := looked[p.to]; len(f.space) > 5 {
				free, err2 = strconv.ParseInt(f.space[3], 10, 64)
			}
			switch {
			case err1 != nil || err2 != nil || free == 0:
				i.find(v.Name, Warn, "check by hand: du and df", "it is unknown whether the %s in %s fit into %s", p.kind, p.from, p.to)
			case free<<10 < need<<10+diskFail:
				i.find(v.Name, Fail, "free some space, or choose folders on another disk under paths",
					"the %s in %s must move to %s: they need %s, but %s are free there", p.kind, p.from, p.to, humanize.Size(need<<10), humanize.Size(free<<10))
			default:
				i.pass(v.Name, "there is room for the %s of %s in %s", p.kind, p.from, p.to)
			}
		}
	}
	return nil
}

// moveData plans the move of a server's data, if it needs one.
func (p *planner) moveData(ctx context.Context, v inventory.Server) error {
	m, err := p.findMove(ctx, v)
	if m != nil {
		p.moves[v.Name] = m
	}
	return err
}

// finishMove plans the last part of an interrupted move for a server that needs no start.
func (p *planner) finishMove(c controller) {
	if c.move == nil || !c.move.copied || !p.s.serving[c.v.Name] {
		return
	}
	p.add(c.v.Name, "rename the directories of the former data of "+c.v.Name, func(ctx context.Context) error { return p.s.finishMove(ctx, c) })
}

func (s *Session) finishMove(ctx context.Context, c controller) error {
	notes, err := c.finish(ctx)
	for _, n := range notes {
		s.events.report(Event{Phase: PhaseVerify, Host: c.v.Name, Kind: Note, What: n})
	}
	return err
}

// relocate moves the data of a stopped server, if its start requires it.
func (r *roller) relocate(ctx context.Context, st Start) error {
	if st.do.move == nil {
		return nil
	}
	return r.controlled(ctx, st.Server, "move the data: "+st.do.move.where(), func(ctx context.Context) error {
		return st.do.relocate(ctx, func() error {
			r.files.Lock()
			defer r.files.Unlock()
			return r.write(ctx, st)
		})
	})
}

// finishMoves waits until the servers with moved data serve, and then renames the directories of their former data. If
// a server does not serve, its former files stay, and a later run continues. A server that was not restarted, because the
// run stopped before, still uses them.
func (r *roller) finishMoves(ctx context.Context, starts []Start) {
	ctx, cancel := context.WithTimeout(ctx, r.s.opts.Timeout)
	defer cancel()
	for _, st := range starts {
		res := r.result(st.Server)
		if st.do.move == nil || !st.do.move.copied || st.do.turn.Failed { // another server of the machine may have failed
			continue
		}
		if _, err := r.s.waitServing(ctx, st.do.v); err != nil {
			return // Verify reports it
		}
		finish := func(ctx context.Context) error { return r.s.finishMove(ctx, st.do) }
		if err := r.s.guarded(ctx, r.s.machineOf(st.Server), st.Server, "rename the directories of the former data", finish); err != nil {
			res.fail(err)
		}
	}
}
