package support

import (
	"cmp"
	"context"
	_ "embed" // the scripts
	"errors"
	"fmt"
	"io"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/secret/allowlist"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

//go:embed host.sh
var hostScript string

//go:embed logs.sh
var logsScript string

// journalScript prints the last $3 bytes of the journal of a unit since a time, and has the status of journalctl.
const journalScript = hostfact.Journal + `exec 3>&1
exit "$({ { journal -o short-iso -u "$1" --since "@$2"; echo $? >&4; } | tail -c "$3" >&3; } 4>&1)"`

// logName is the name of a server's log in a bundle.
const logName = "/server.log"

// A Place says where the files of a server are on its host.
type Place struct {
	Name     string // of the server
	Folder   string // in the bundle, such as hosts/zk1
	Config   string // zoo.cfg
	Binary   string // zkctl; may be ""
	Unit     string // of systemd, without .service; may be ""
	PID      int    // 0 if the server does not run
	DataDirs []string
	Log      string   // the current log file; may be ""
	Patterns []string // of the names of all log files, for the shell
}

// parts are the parts that host.sh prints, and their files.
func parts() map[string]File {
	return map[string]File{
		"zoo.cfg":     {Name: "zoo.cfg", About: "configuration"},
		"dynamic":     {Name: "zoo.cfg.dynamic", About: "members, of a server with reconfigEnabled"},
		"myid":        {Name: "myid.txt", About: "number of the server"},
		"service":     {Name: "service.txt", About: "unit and timer, and their state"},
		"scripts":     {Name: "service.txt", About: "init scripts and cron jobs"},
		"command":     {Name: "process.txt", About: "command line, and memory of the process"},
		"environment": {Name: "environment.txt", About: "files with environment variables"},
		"process":     {Name: "process.txt", About: "command line, and memory of the process"},
		"limits":      {Name: "limits.txt", About: "limits of the process"},
		"versions":    {Name: "versions.txt", About: "versions of zkctl, the system, the kernel and Java"},
		"disk":        {Name: "disk.txt", About: "free space, and mounts"},
		"files":       {Name: "files.txt", About: "names, sizes and times of the files in the data directories"},
		"memory":      {Name: "memory.txt", About: "memory and load of the host"},
		"clock":       {Name: "clock.txt", About: "time, and its synchronization"},
		"ports":       {Name: "ports.txt", About: "ports on which processes listen"},
		"changes":     {Name: "changes.log", About: "who changed the host with zkctl"},
	}
}

// Host adds the files and facts of a server's host.
func (b *Bundle) Host(ctx context.Context, h transport.Host, p Place) error {
	logs := ""
	if p.Log != "" {
		logs = path.Dir(p.Log)
	}
	argv := append(transport.Script("inspect the host", hostfact.Disk+hostfact.Setting+hostScript, p.Config, p.Unit, p.Binary, strconv.Itoa(p.PID), logs), p.DataDirs...)
	res, err := h.Run(ctx, transport.Command{Argv: argv})
	var exit *transport.ExitError
	if err != nil && !errors.As(err, &exit) {
		return err
	}
	return b.addParts(p.Folder, string(res.Stdout))
}

// A hostFile is a file of the bundle while its parts are collected.
type hostFile struct {
	File
	form   Form
	text   string
	filter allowlist.Filter
}

// addParts adds the output of host.sh.
func (b *Bundle) addParts(folder, output string) error {
	known := parts()
	files := make(map[string]*hostFile)
	for _, part := range strings.Split("\n"+output, "\n@@ ")[1:] {
		first, text, _ := strings.Cut(part, "\n")
		name, heading, _ := strings.Cut(first, " ")
		about, ok := known[name]
		if text = strings.Trim(text, "\n"); !ok || text+heading == "" {
			continue
		}
		f := cmp.Or(files[about.Name], &hostFile{File: about})
		files[about.Name] = f
		if name == "zoo.cfg" {
			b.Secrets.LearnConfig([]byte(text))
		}
		if heading != "" {
			f.text += "# " + heading + "\n"
		}
		f.add(name, text)
	}
	for _, f := range files {
		b.learn(f.filter)
	}
	for _, f := range files {
		if err := b.filtered(folder+"/"+f.Name, f.About, f.form, f.text, f.filter); err != nil {
			return err
		}
	}
	return nil
}

// add appends a part. Of those that people have written, it keeps only what is known to be harmless.
func (f *hostFile) add(part, text string) {
	switch part {
	case "zoo.cfg", "dynamic":
		f.text += f.filter.ZooCfg(text)
	case "service":
		f.text += f.filter.Unit(text)
	case "scripts", "environment":
		f.text += f.filter.Shell(text)
	case "command":
		f.text += strings.Join(f.filter.Command(strings.Split(text, "\n")), "\n") + "\n"
	case "changes":
		f.text, f.form = text+"\n", Prose
	default:
		f.text += text + "\n"
	}
}

// Logs adds what a server logged since a time of the host's clock, at most so many bytes, and the same of its journal.
func (b *Bundle) Logs(ctx context.Context, h transport.Host, p Place, since time.Time, most int64) error {
	epoch, limit := strconv.FormatInt(since.Unix(), 10), strconv.FormatInt(most, 10)
	var errs []error
	if p.Log != "" {
		argv := append(transport.Script("read the log", logsScript, path.Dir(p.Log), epoch, limit), p.Patterns...)
		errs = append(errs, b.stream(ctx, h, p.Folder+logName, "log of the server, with rotated files", argv))
	}
	if p.Unit != "" {
		errs = append(errs, b.stream(ctx, h, p.Folder+"/journal.txt", "journal of the unit", transport.Script("read the journal", journalScript, p.Unit+".service", epoch, limit)))
	}
	return errors.Join(errs...)
}

// stream adds the output of a command, which may be larger than the memory. Its error output becomes the note.
func (b *Bundle) stream(ctx context.Context, h transport.Host, name, about string, argv []string) error {
	return b.Add(name, about, Prose, func(w io.Writer) (string, error) {
		res, err := h.Run(ctx, transport.Command{Argv: argv, Stdout: w})
		note := strings.Join(strings.Split(strings.TrimSpace(string(res.Stderr)), "\n"), "; ")
		var exit *transport.ExitError
		if errors.As(err, &exit) && note != "" {
			err = fmt.Errorf("%s: %s", h.Name(), note)
		}
		return note, err
	})
}
