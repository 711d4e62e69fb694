// Package datamove moves the data of a server to other directories of its host, and back.
package datamove

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/host/datadir"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/safety"
	"github.com/zkctl/zkctl/pkg/install/transport"
	serverevents "github.com/zkctl/zkctl/pkg/server/events"
)

// A Move copies the data of a server from the directories in the zoo.cfg on its host to those in the inventory.
//
// The server is stopped, and its files are copied and compared byte by byte. Only then is zoo.cfg changed to the new
// directories, and the server starts there. The former files stay in place until it serves, and are then renamed. If a
// move is interrupted before zoo.cfg is changed, the next run starts it again and copies only files that differ. If it
// is interrupted later, a note in the new dataDir has the remaining steps for the next run.
type Move struct {
	Copied bool // zoo.cfg already names the new directories

	host  driver.Host
	v     inventory.Server
	parts []Part
	note  string // path of the note about the move
}

// A Part is a directory whose files of one kind move: transaction logs, or all others.
type Part struct{ Kind, From, To string }

const (
	kindLogs = "logs"
	kindRest = "snapshots"
)

// Parts returns the directories that differ.
func Parts(from, to inventory.Paths) []Part {
	all := []Part{{kindRest, from.DataDir, to.DataDir}, {kindLogs, from.DataLogDir, to.DataLogDir}}
	return lists.Filter(all, func(p Part) bool { return p.From != p.To })
}

// NoteFile returns the path of the note about an unfinished move to the directories of a server.
func NoteFile(v inventory.Server) string { return path.Join(v.Paths.DataDir, ".zkctl.move") }

func (m *Move) noteText() []byte {
	text := "# Written by zkctl: the data here come from there, where the former ones are until the server serves.\n"
	for _, p := range m.parts {
		text += p.Kind + "=" + p.From + "\n"
	}
	return []byte(text)
}

// Find returns the move that a server's data needs, or one that was interrupted. It returns nil if there is none. current is
// the server with the paths in the zoo.cfg on its host.
func Find(ctx context.Context, host driver.Host, v, current inventory.Server, zooCfg string) (*Move, error) {
	m := &Move{host: host, v: v, note: NoteFile(v), parts: Parts(current.Paths, v.Paths)}
	note, err := hostfile.Read(ctx, host.Conn, m.note)
	if err != nil {
		return nil, err
	}
	if len(m.parts) == 0 {
		if note == nil {
			return nil, nil
		}
		former := v.Paths
		for line := range strings.Lines(string(note)) {
			switch kind, from, _ := strings.Cut(strings.TrimSpace(line), "="); kind {
			case kindRest:
				former.DataDir = from
			case kindLogs:
				former.DataLogDir = from
			}
		}
		// The move may have failed, and the inventory names the former directory again.
		m.Copied, m.parts = true, Parts(former, v.Paths)
		return m, nil
	}
	here, err := datadir.List(ctx, host.Conn, []string{current.Paths.DataDir, current.Paths.DataLogDir})
	if err != nil || here.Data == safety.None { // there is nothing to move
		return nil, err
	}
	if note != nil {
		return m, nil
	}
	unfinished, err := hostfile.Read(ctx, host.Conn, NoteFile(current))
	if err != nil {
		return nil, err
	}
	for _, part := range m.parts { // data in the new directory, unless an earlier run copied it there, or the present data come from there
		if slices.Contains(datadir.Of(current), part.To) || slices.Contains(strings.Split(string(unfinished), "\n"), part.Kind+"="+part.To) {
			continue
		}
		there, err := datadir.List(ctx, host.Conn, []string{part.To})
		if err != nil {
			return nil, err
		}
		if there.Data != safety.None {
			return nil, &problem.Problem{Op: "move the data of", On: v.Name, Err: fmt.Errorf("it has data in %s, according to %s, but %s has other data", part.From, zooCfg, part.To),
				Do: fmt.Sprintf("move %s away, or set the former directory in the inventory", path.Join(part.To, "version-2"))}
		}
	}
	return m, nil
}

// Where describes from where to where the data moves.
func (m *Move) Where() string {
	return strings.Join(lists.Map(m.parts, func(p Part) string { return p.Kind + " from " + p.From + " to " + p.To }), ", ")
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

// Forward moves the data of a stopped server. It calls write when the copy is complete, to write the files that name the
// new directories. After it, the server can start there.
func (m *Move) Forward(ctx context.Context, write func() error) error {
	if !m.Copied {
		user, group := m.host.Owner(m.v)
		if err := m.host.Conn.WriteFile(ctx, m.note, m.noteText(), transport.FileMeta{Mode: 0o644, Owner: user, Group: group}); err != nil {
			return err
		}
		if err := m.copyParts(ctx, m.parts); err != nil {
			return err
		}
		if err := write(); err != nil {
			return err
		}
		m.Copied = true
	}
	for _, p := range m.parts { // remove moved files from a directory that stays in use
		if slices.Contains(datadir.Of(m.v), p.From) {
			if _, err := m.aside(ctx, p); err != nil {
				return err
			}
		}
	}
	return nil
}

// Back returns the data of a stopped server to its former directories. The server may have acknowledged writes in the
// new ones, so the former files are not enough. It calls restore when the copy is complete, to bring back the files that
// name the former directories. It returns the paths to which it renamed the files in the new ones.
func (m *Move) Back(ctx context.Context, restore func() error) (left []string, err error) {
	back := lists.Map(m.parts, func(p Part) Part { return Part{p.Kind, p.To, p.From} })
	if err := m.copyParts(ctx, back); err != nil {
		return nil, err
	}
	if err := restore(); err != nil {
		return nil, err
	}
	m.Copied = false
	for _, p := range back {
		aside, err := m.aside(ctx, p)
		if err != nil {
			return left, err
		}
		if aside != "" {
			left = append(left, aside)
		}
	}
	return left, hostfile.Remove(ctx, m.host.Conn, m.note)
}

func (m *Move) copyParts(ctx context.Context, parts []Part) error {
	owner := ""
	if user, group := m.host.Owner(m.v); user != "" {
		owner = user + ":" + group
	}
	for _, p := range parts {
		argv := transport.Script("copy the data", copyScript, path.Join(p.From, "version-2"), path.Join(p.To, "version-2"), p.Kind, owner)
		_, err := m.host.Conn.Run(ctx, transport.Command{Argv: argv})
		if err != nil {
			return &problem.Problem{Op: "move the data of", On: m.v.Name, Err: err, Do: "nothing was removed; free some space in " + p.To + ", or fix the disk, and run the command again"}
		}
	}
	return nil
}

func (m *Move) aside(ctx context.Context, p Part) (string, error) {
	res, err := m.host.Conn.Run(ctx, transport.Command{Argv: transport.Script("move the old data aside", asideScript, path.Join(p.From, "version-2"), p.Kind)})
	return strings.TrimSpace(string(res.Stdout)), err
}

// Finish renames the directories of the former files after the server serves with the new ones. It returns messages
// with their paths.
func (m *Move) Finish(ctx context.Context) (notes []string, err error) {
	var errs []error
	for _, p := range m.parts {
		if slices.Contains(datadir.Of(m.v), p.From) {
			continue // Forward has done it
		}
		aside, err := m.aside(ctx, p)
		errs = append(errs, err, hostfile.Remove(ctx, m.host.Conn, path.Join(p.From, path.Base(m.note)))) // of an unfinished move that this one has undone
		if aside != "" {
			notes = append(notes, fmt.Sprintf("the former %s are in %s; delete them when you no longer need them: rm -r %s", p.Kind, aside, shellquote.Path(aside)))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return notes, err
	}
	return notes, hostfile.Remove(ctx, m.host.Conn, m.note)
}
