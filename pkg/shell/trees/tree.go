package trees

import (
	"context"
	"fmt"
	"math"
	"path"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

func treeCommand() command.Command {
	return command.Command{
		Name: "tree", Args: "PATH", Usage: "show a znode with everything below it",
		Help:    `The number after a name is that of the children. Ephemeral znodes are marked.`,
		Example: "tree -d 2 -s /app",
		JSON:    []any{znodeJSON{}},
		Options: []command.Option{depthOption, {Name: "s", Usage: "show the sizes of the data"}},
		MinArgs: 1, MaxArgs: 1,
		Run: onZnode(runTree),
	}
}

var depthOption = command.Option{Name: "d", Value: "DEPTH", Usage: "levels below PATH to show"}

// depthOf returns the value of the option -d, or otherwise.
func depthOf(a command.Args, otherwise int) (int, error) {
	text, given := a.Options["d"]
	if !given {
		return otherwise, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 {
		return 0, command.Usagef("-d %s: want a number of levels, such as 2", text)
	}
	return n, nil
}

// treeDepth is the [command.Depth] of tree, which shows the numbers of children on its last level.
func treeDepth(s *command.Session, a command.Args) (int, error) {
	if !a.Has("d") {
		return command.Subtree(s, a)
	}
	depth, err := depthOf(a, 0)
	return min(depth, math.MaxInt32-1) + 1, err
}

// znodeArg returns an argument that is the path of a znode. A slash at the end is ignored.
func znodeArg(arg string) (string, error) {
	if len(arg) > 1 {
		arg = strings.TrimSuffix(arg, "/")
	}
	if err := client.CheckPath(arg); err != nil {
		return "", command.Usagef("%w", err)
	}
	return arg, nil
}

// znodeJSON describes a znode for programs.
type znodeJSON struct {
	Path       string `json:"path"`
	Bytes      int32  `json:"bytes"`
	Children   int32  `json:"children"`
	Ephemeral  string `json:"ephemeralOwner,omitempty"` // the session, as hexadecimal
	ModifiedMS int64  `json:"modifiedMs"`
	Denied     bool   `json:"denied,omitempty"` // only from tree; the numbers are 0 if the stat may not be read either
}

func describe(path string, s client.Stat) znodeJSON {
	j := znodeJSON{Path: path, Bytes: s.DataLength, Children: s.NumChildren, ModifiedMS: s.Mtime}
	if ephemeral(s) {
		j.Ephemeral = sessionText(s.EphemeralOwner)
	}
	return j
}

func sessionText(id int64) string { return fmt.Sprintf("%#x", uint64(id)) }

// denials counts the znodes that the client may not read.
type denials struct {
	n     int
	first error
}

func (d *denials) add(err error) error {
	if d.n++; d.first == nil {
		d.first = err
	}
	return nil
}

// err returns an error if there were any: the output is not complete.
func (d *denials) err() error {
	if d.n == 0 {
		return nil
	}
	return fmt.Errorf("no permission to read %s: %w", humanize.Count(d.n, "znode"), d.first)
}

func runTree(ctx context.Context, s *command.Session, a command.Args, root string) error {
	depth, err := depthOf(a, -1)
	if err != nil {
		return err
	}
	out := newPrinter(s)
	defer out.Flush()
	d := drawing{out: out, sizes: a.Has("s")}
	var denied denials
	err = walkReadable(ctx, s.Client, root, depth, func(z *znode) error {
		if z.denied != nil {
			_ = denied.add(z.denied)
		}
		if s.JSON {
			j := describe(z.path, z.stat)
			j.Denied = z.denied != nil
			return out.list.add(j)
		}
		return d.add(z)
	})
	if err == nil && !s.JSON {
		fmt.Fprintf(out, "\n%s, %s\n", humanize.Count(d.n, "znode"), humanize.Size(d.bytes))
	}
	if err := out.end(err); err != nil {
		return err
	}
	return denied.err()
}

// A drawing prints znodes with lines to their parents.
type drawing struct {
	out   printer
	sizes bool
	n     int
	bytes int64
	last  []bool // for each level, whether its current znode is the last child
}

func (d *drawing) add(z *znode) error {
	d.n++
	d.bytes += int64(z.stat.DataLength)
	name := z.path
	if z.depth > 0 {
		name = path.Base(z.path)
		d.last = append(d.last[:z.depth-1], z.last)
		for _, last := range d.last[:z.depth-1] {
			_, _ = d.out.WriteString(pick(last, "    ", "│   "))
		}
		_, _ = d.out.WriteString(pick(z.last, "└── ", "├── "))
	}
	_, err := fmt.Fprintf(d.out, "%s%s\n", d.out.text(name), d.notes(z))
	return err
}

// notes returns what follows the name.
func (d *drawing) notes(z *znode) string {
	var notes []string
	if z.stat.NumChildren > 0 {
		notes = append(notes, strconv.Itoa(int(z.stat.NumChildren)))
	}
	if d.sizes && !z.noStat {
		notes = append(notes, humanize.Size(int64(z.stat.DataLength)))
	}
	if ephemeral(z.stat) {
		notes = append(notes, "ephemeral")
	}
	if z.denied != nil {
		notes = append(notes, "no permission")
	}
	if len(notes) == 0 {
		return ""
	}
	return " (" + strings.Join(notes, ", ") + ")"
}

func pick(condition bool, yes, no string) string {
	if condition {
		return yes
	}
	return no
}
