package driver

import (
	"bytes"
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Kept holds what a server had before a change: the files that it starts with, and how it starts at boot.
type Kept struct {
	h       Host
	files   []keptFile
	enabled map[string]bool // by name of a unit
	crontab []crontabLine
}

// keptFile is a file or directory as it was.
type keptFile struct {
	path     string
	info     *transport.FileInfo // nil if it did not exist
	data     []byte
	onlyMeta bool // the content is not kept
}

// crontabLine is the line with these words in the login user's crontab, or "" if there was none.
type crontabLine struct {
	words []string
	line  string
}

// Keep reads the content of files, the mode and owner of those in metas, and the lines with the words of each job in the login
// user's crontab. It also notes which of the files are enabled units.
func (h Host) Keep(ctx context.Context, files, metas []string, jobs [][]string) (*Kept, error) {
	f := &Kept{h: h, enabled: make(map[string]bool)}
	for i, p := range slices.Concat(files, metas) {
		file, err := h.keepFile(ctx, p, i >= len(files))
		if err != nil {
			return nil, err
		}
		f.files = append(f.files, file)
		if unit := path.Base(p); path.Dir(p) == UnitDir && file.info != nil && h.Facts.Systemd {
			state, err := h.Output(ctx, "systemctl", "is-enabled", unit)
			if err != nil {
				return nil, err
			}
			f.enabled[unit] = strings.TrimSpace(state) == "enabled"
		}
	}
	return f, f.keepCrontab(ctx, jobs)
}

func (h Host) keepFile(ctx context.Context, p string, onlyMeta bool) (f keptFile, err error) {
	f = keptFile{path: p, onlyMeta: onlyMeta}
	if f.info, err = hostfile.Stat(ctx, h.Conn, p); err != nil || f.info == nil || onlyMeta {
		return f, err
	}
	f.data, err = hostfile.Read(ctx, h.Conn, p)
	return f, err
}

func (f *Kept) keepCrontab(ctx context.Context, jobs [][]string) error {
	if f.h.Facts.Tools["crontab"] == "" {
		return nil
	}
	text, err := f.h.Output(ctx, "crontab", "-l")
	for _, words := range jobs {
		line := lists.Last(strings.Split(text, "\n"), func(l string) bool { return l != "" && WithLine(l, words, "") == "" })
		f.crontab = append(f.crontab, crontabLine{words, line})
	}
	return err
}

// Restore undoes all changes since [Host.Keep].
func (f *Kept) Restore(ctx context.Context) error {
	var units []string // that changed
	for _, was := range f.files {
		now, err := f.h.keepFile(ctx, was.path, was.onlyMeta)
		if err != nil {
			return err
		}
		if was.same(now) {
			continue
		}
		if err := f.restoreFile(ctx, was); err != nil {
			return err
		}
		if path.Dir(was.path) == UnitDir && f.h.Facts.Systemd {
			units = append(units, path.Base(was.path))
		}
	}
	if err := f.restoreUnits(ctx, units); err != nil {
		return err
	}
	return f.restoreCrontab(ctx)
}

// same reports whether there is nothing to restore of a file.
func (f keptFile) same(now keptFile) bool {
	if f.info == nil || now.info == nil {
		return f.onlyMeta || f.info == now.info
	}
	return bytes.Equal(f.data, now.data) && (f.info.Target != "" || f.meta() == now.meta())
}

func (f keptFile) meta() transport.FileMeta {
	if f.info.Target != "" { // the mode of a symbolic link says nothing about its file
		return transport.FileMeta{Mode: 0o644}
	}
	return transport.FileMeta{Mode: f.info.Mode.Perm(), Owner: f.info.Owner, Group: f.info.Group}
}

func (f *Kept) restoreFile(ctx context.Context, was keptFile) (err error) {
	h, dir, name := f.h, path.Dir(was.path), path.Base(was.path)
	links := "defaults"
	switch {
	case was.onlyMeta:
		return h.Conn.SetMeta(ctx, was.path, was.meta())
	case path.Dir(dir) == UnitDir:
		return f.restoreDropIn(ctx, was)
	case was.info != nil:
		err = h.Conn.WriteFile(ctx, was.path, was.data, was.meta())
	default:
		if links = "remove"; dir == UnitDir && h.Facts.Systemd {
			err = h.Disable(ctx, name)
		}
		if err == nil {
			err = hostfile.Remove(ctx, h.Conn, was.path)
		}
	}
	if err == nil && dir == initDir && h.Facts.Tools["update-rc.d"] != "" {
		err = h.Run(ctx, "update-rc.d", name, links)
	}
	return err
}

// restoreDropIn restores a drop-in file together with its directory.
func (f *Kept) restoreDropIn(ctx context.Context, was keptFile) error {
	conn, dir := f.h.Conn, path.Dir(was.path)
	if was.info == nil {
		err := hostfile.Remove(ctx, conn, was.path)
		_ = conn.Remove(ctx, dir) // it stays if it has other files
		return err
	}
	if err := conn.MkdirAll(ctx, dir, transport.FileMeta{Mode: 0o755}); err != nil {
		return err
	}
	return conn.WriteFile(ctx, was.path, was.data, was.meta())
}

// restoreUnits lets systemd read the changed units, and enables those that were enabled.
func (f *Kept) restoreUnits(ctx context.Context, changed []string) error {
	if len(changed) > 0 {
		if err := f.h.Run(ctx, "systemctl", "daemon-reload"); err != nil {
			return err
		}
	}
	for unit, enabled := range f.enabled {
		state, err := f.h.Output(ctx, "systemctl", "is-enabled", unit)
		if err == nil && enabled != (strings.TrimSpace(state) == "enabled") {
			err = f.h.Run(ctx, "systemctl", map[bool]string{true: "enable", false: "disable"}[enabled], unit)
		}
		if err == nil && enabled && path.Ext(unit) == ".timer" && slices.Contains(changed, unit) {
			err = f.h.Run(ctx, "systemctl", "restart", unit)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// restoreCrontab restores only the lines of the server, because other servers share the crontab.
func (f *Kept) restoreCrontab(ctx context.Context) error {
	if len(f.crontab) == 0 {
		return nil
	}
	return f.h.EditCrontab(ctx, func(text string) string {
		for _, kept := range f.crontab {
			text = WithLine(text, kept.words, kept.line)
		}
		return text
	})
}

// EditCrontab changes the login user's crontab.
func (h Host) EditCrontab(ctx context.Context, change func(string) string) error {
	now, err := h.Output(ctx, "crontab", "-l")
	if text := change(now); err == nil && text != now {
		_, err = h.Conn.Run(ctx, transport.Command{Argv: []string{"crontab", "-"}, Stdin: strings.NewReader(text)})
	}
	if exit, ok := errors.AsType[*transport.ExitError](err); ok && bytes.Contains(exit.Stderr, []byte("not allowed")) {
		return &problem.Problem{Op: "change the crontab on", On: exit.Host, Err: errors.New(h.Facts.User + " is not allowed to have one"), Do: allowCrontab}
	}
	return err
}

// Rewrite replaces the content of a file with what change returns, unless that is nil. The file keeps its mode and owner.
func (h Host) Rewrite(ctx context.Context, file string, change func([]byte) []byte) error {
	now, err := h.keepFile(ctx, file, false)
	if err != nil || now.info == nil {
		return err
	}
	if data := change(now.data); data != nil {
		return h.Conn.WriteFile(ctx, file, data, now.meta())
	}
	return nil
}
