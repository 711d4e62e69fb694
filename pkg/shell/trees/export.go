package trees

import (
	"bufio"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/userfile"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

func exportCommand() command.Command {
	return command.Command{
		Name: "export", Args: "PATH FILE", Usage: "write a tree of znodes into a file",
		Help: "FILE is - for the standard output. The name selects the format. A .json file has one znode on each line, " +
			"with text as text. A .tar file has a file for each znode, so that tar and git can work with it; %value is " +
			"the data of a znode that has children, and %znodes.json has the ACLs. With .gz at the end, the file is " +
			"compressed.\n\n" +
			"Ephemeral znodes are left out, and /zookeeper if PATH is the root. FILE can only be read by you, since data " +
			"may be secret.",
		Example: "export /app app.json",
		Options: []command.Option{
			{Name: "format", Value: "FORMAT", Usage: "json or tar (default by the name of the file)"},
			{Name: "force", Usage: "replace the file if it exists"},
		},
		MinArgs: 2, MaxArgs: 2,
		Patient: true,
		Run:     onZnode(runExport),
	}
}

func runExport(ctx context.Context, s *command.Session, a command.Args, root string) error {
	file := a.At(1)
	plainName, packed := strings.CutSuffix(file, ".gz")
	plainName, short := strings.CutSuffix(plainName, ".tgz")
	packed = packed || short
	format := "json"
	if short || strings.HasSuffix(plainName, ".tar") {
		format = "tar"
	}
	if f, given := a.Options["format"]; given {
		if format = f; f != "json" && f != "tar" {
			return command.Usagef("-format %s: want json or tar", f)
		}
	}
	out, err := create(s.Out, file, a.Has("force"))
	if err != nil {
		return err
	}
	defer out.discard()
	var w io.Writer = out
	var gz *gzip.Writer
	if packed {
		gz = gzip.NewWriter(out)
		w = gz
	}
	n, ephemerals, err := writeExport(ctx, s, root, format, w)
	if err == nil && gz != nil {
		err = gz.Close()
	}
	if err == nil {
		err = out.finish()
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(s.Err, "exported %s%s\n", humanize.Count(n, "znode"), leftOut(ephemerals))
	return nil
}

func leftOut(ephemerals int) string {
	if ephemerals == 0 {
		return ""
	}
	return ", and left out " + humanize.Count(ephemerals, "ephemeral znode")
}

func writeExport(ctx context.Context, s *command.Session, root, format string, w io.Writer) (n, ephemerals int, err error) {
	var x exporter
	if format == "tar" {
		x = newTarExporter(w, root)
	} else if x, err = newJSONExporter(w, root); err != nil {
		return 0, 0, err
	}
	from := fromServer(ctx, s.Client, root, -1, newProgress(s.Err, "exported"))
	for e, err := range from.entries {
		if err == nil {
			err = x.add(e)
		}
		if err != nil {
			return 0, 0, err
		}
		n++
	}
	if n == 0 {
		return 0, 0, fmt.Errorf("%s is ephemeral: it ends with its session, and is not exported", root)
	}
	from.warnIfChanged(s.Err)
	return n, len(from.ephemerals), x.end()
}

// An output is a file that gets its content when that is complete, or the standard output.
type output struct {
	*bufio.Writer
	draft *userfile.Draft // nil for the standard output and for pipes
	pipe  *os.File
}

func create(stdout io.Writer, name string, replace bool) (*output, error) {
	if name == "-" {
		return &output{Writer: bufio.NewWriter(stdout)}, nil
	}
	info, err := os.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if _, err := os.Lstat(name); err == nil && !replace {
			return nil, fmt.Errorf("%s is a link to a file that does not exist; --force creates that", name)
		}
	case err != nil:
		return nil, err
	case info.IsDir():
		return nil, fmt.Errorf("%s is a directory; want a file such as %s", name, filepath.Join(name, "znodes.json"))
	case !info.Mode().IsRegular():
		f, err := os.OpenFile(name, os.O_WRONLY, 0)
		if err != nil {
			return nil, err
		}
		return &output{Writer: bufio.NewWriter(f), pipe: f}, nil
	case !replace:
		return nil, fmt.Errorf("%s: %w; --force replaces it", name, fs.ErrExist)
	}
	draft, err := userfile.New(name)
	if err != nil {
		return nil, err
	}
	return &output{Writer: bufio.NewWriter(draft), draft: draft}, nil
}

func (o *output) finish() error {
	switch err := o.Flush(); {
	case err != nil:
		return err
	case o.pipe != nil:
		return o.pipe.Close()
	case o.draft != nil:
		return o.draft.CommitPrivate()
	}
	return nil
}

// discard removes a file that was not finished.
func (o *output) discard() {
	if o.draft != nil {
		o.draft.Discard()
	}
}
