package trees

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/zkctl/zkctl/internal/acl"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/past"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

func diffCommand() command.Command {
	return command.Command{
		Name: "diff", Args: "OLD [NEW]", Usage: "compare two trees, in ensembles or exported files",
		Help: "Shows added, removed and changed data and ACLs, and znodes that would repeat sequence numbers of the other tree. The exit status is 0 if there is no difference, and 1 if " +
			"there is one. Ephemeral znodes are left out.\n\n" + placesHelp +
			" The same is true for an exported file: app.json or //tmp/app.json.\n\n" +
			"With --at or --backup, OLD is a znode in that earlier state. NEW is then by default the same znode as it is now.",
		Example: "diff app.json /app",
		JSON:    []any{difference{}},
		Options: append([]command.Option{{Name: "q", Usage: "show only which znodes differ"}, maxSizeOption}, command.PastOptions()...),
		MinArgs: 1, MaxArgs: 2,
		Patient: true,
		Offline: func(a command.Args) bool { return len(a.Rest) < 2 && !a.InPast() }, // it only reports the mistake
		Run:     runDiff,
	}
}

// maxText is the size up to which the lines of a text are compared.
const maxText = 128 << 10

// openTree returns a tree that is named by a path, a place or a file.
func openTree(ctx context.Context, s *command.Session, a command.Args, arg string, seen *progress) (*source, func(), error) {
	nothing := func() {}
	absolute := strings.HasPrefix(arg, "//")
	p, err := parsePlace(arg)
	if err != nil && (!strings.HasPrefix(arg, "/") || absolute) && !strings.Contains(arg, ":/") {
		if absolute {
			arg = arg[1:]
		}
		list, err := readExport(s.In, arg, a)
		return fromList(list), nothing, err
	}
	if err != nil {
		return nil, nothing, err
	}
	closeAll, err := open(ctx, s, &p)
	if err == nil {
		_, err = p.c.Stat(ctx, p.path)
		if errors.Is(err, client.ErrNoNode) {
			err = hintFile(err, arg)
		}
	}
	if err != nil {
		closeAll()
		return nil, nothing, err
	}
	return fromServer(ctx, p.c, p.path, -1, seen), closeAll, nil
}

// side describes a znode in one of the trees, for programs.
type side struct {
	Bytes  int      `json:"bytes"`
	SHA256 string   `json:"sha256"`
	ACL    []string `json:"acl,omitempty"`
}

func sideOf(e *entry) *side {
	if e == nil {
		return nil
	}
	sum := sha256.Sum256(e.data)
	s := &side{Bytes: len(e.data), SHA256: hex.EncodeToString(sum[:])}
	if e.acl != nil {
		s.ACL = acl.Texts(e.acl)
	}
	return s
}

func (s side) String() string { return humanize.Size(int64(s.Bytes)) + ", sha256 " + s.SHA256[:12] }

// difference is one znode that differs, for programs.
type difference struct {
	Path   string `json:"path"`
	Change string `json:"change"` // added, removed or changed
	Data   bool   `json:"data,omitempty"`
	ACL    bool   `json:"acl,omitempty"`
	// Counter is set if one side would repeat sequence numbers that the other has used.
	Counter bool  `json:"counter,omitempty"`
	Old     *side `json:"old,omitempty"`
	New     *side `json:"new,omitempty"`
}

func runDiff(ctx context.Context, s *command.Session, a command.Args) error {
	if a.At(0) == "-" && a.At(1) == "-" {
		return command.Usagef("only one of both can be the standard input")
	}
	if a.InPast() {
		return diffPast(ctx, s, a)
	}
	if len(a.Rest) < 2 {
		return command.Usagef("diff needs more arguments: diff OLD NEW, or diff --at POINT PATH")
	}
	old, closeOld, err := openTree(ctx, s, a, a.At(0), newProgress(s.Err, "compared"))
	defer closeOld()
	if err != nil {
		return err
	}
	current, closeCurrent, err := openTree(ctx, s, a, a.At(1), newProgress(io.Discard, ""))
	defer closeCurrent()
	if err != nil {
		return err
	}
	return printDiff(s, a, old, current)
}

// diffPast compares an earlier state of a tree with another tree. Compared with itself, it may be missing at one of both times.
func diffPast(ctx context.Context, s *command.Session, a command.Args) error {
	root, err := znodeArg(a.At(0))
	if err != nil {
		return command.Usagef("with --at and --backup, OLD is a znode of this ensemble: %w", err)
	}
	then, err := s.Earlier(ctx, a, root, past.AllLevels)
	if err != nil {
		return err
	}
	defer func() { _ = then.Client.Close() }() // it has no server
	other := cmp.Or(a.At(1), root)
	old := fromServer(ctx, then.Client, root, -1, newProgress(s.Err, "compared"))
	_, missing := then.Client.Stat(ctx, root)
	if missing != nil && (other != root || !errors.Is(missing, client.ErrNoNode)) {
		return missing
	}
	current, closeCurrent, err := openTree(ctx, s, a, other, newProgress(io.Discard, ""))
	defer closeCurrent()
	switch {
	case errors.Is(err, client.ErrNoNode) && other == root && missing == nil:
		current = fromList(nil)
	case err != nil:
		return err
	case missing != nil:
		old = fromList(nil)
	}
	return printDiff(s, a, old, current)
}

func printDiff(s *command.Session, a command.Args, old, current *source) error {
	out := newPrinter(s)
	defer out.Flush()
	differences := 0
	err := join(old, current, func(old, current *entry) error {
		d := compareEntries(old, current)
		if d.Change == "" {
			return nil
		}
		differences++
		switch {
		case s.JSON:
			d.Old, d.New = sideOf(old), sideOf(current)
			return out.list.add(d)
		case a.Has("q"):
			_, err := fmt.Fprintf(out, "%s %s\n", d.Change, out.text(d.Path))
			return err
		}
		return d.print(out, old, current)
	})
	switch err := out.end(err); {
	case err != nil:
		return err
	case differences > 0:
		return command.Status(1)
	}
	return nil
}

// compareEntries returns how a znode differs; Change is empty if it does not. A znode that a file only implies has no contents
// to compare.
func compareEntries(old, current *entry) difference {
	switch {
	case old == nil:
		return difference{Path: current.path, Change: "added"}
	case current == nil:
		return difference{Path: old.path, Change: "removed"}
	}
	d := difference{Path: old.path}
	d.Counter = repeatsNumbers(current, old) || repeatsNumbers(old, current) && nextNumber(old.stat) < guessCounter(old.kids)
	if !old.implied && !current.implied {
		d.Data = !bytes.Equal(old.data, current.data)
		d.ACL = old.acl != nil && current.acl != nil && !sameACL(old.acl, current.acl)
	}
	if d.Data || d.ACL || d.Counter {
		d.Change = "changed"
	}
	return d
}

func (d difference) print(out printer, old, current *entry) error {
	name := out.text(d.Path)
	switch d.Change {
	case "added":
		fmt.Fprintf(out, "added %s (%s)\n", name, humanize.Size(int64(len(current.data))))
	case "removed":
		fmt.Fprintf(out, "removed %s (%s)\n", name, humanize.Size(int64(len(old.data))))
	}
	if d.ACL {
		fmt.Fprintf(out, "changed ACL of %s: %s -> %s\n", name, out.text(strings.Join(acl.Texts(old.acl), " ")), out.text(strings.Join(acl.Texts(current.acl), " ")))
	}
	if d.Counter {
		fmt.Fprintf(out, "changed next sequence number of %s: %d -> %d\n", name, old.next(), current.next())
	}
	if !d.Data {
		return nil
	}
	if !byLines(old.data, current.data) {
		_, err := fmt.Fprintf(out, "changed %s: %s -> %s\n", name, sideOf(old), sideOf(current))
		return err
	}
	fmt.Fprintf(out, "changed %s\n", name)
	_, err := io.WriteString(out, out.lines(changedLines(old.data, current.data)))
	return err
}

// byLines reports whether two values can be compared line by line.
func byLines(old, current []byte) bool {
	return len(old)+len(current) <= maxText && isText(old) && isText(current)
}

// changedLines returns the hunks of a unified diff.
func changedLines(old, current []byte) string {
	text := diff.Diff("old", old, "new", current)
	for range 3 { // the lines with the names
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}
	return string(text)
}
