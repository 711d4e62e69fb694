package transport

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// A Recall is a Host that reads many files with one command, which saves most of the round trips of a plan. Between
// [Recall.Refresh] and [Recall.Forget], Stat, ReadFile and ReadDir use the result of Refresh, and each command with
// [Command.Reads] runs only once. Every operation that may change the host calls Forget. All other calls go to the
// host.
type Recall struct {
	Host

	mu     sync.Mutex
	active bool
	wanted map[string]bool // paths that were read so far; true if their content is needed
	known  map[string]remembered
	ran    map[string]outcome // by argv, quoted
}

// outcome is the result of a command.
type outcome struct {
	res Result
	err error
}

// remembered is the state of a path at the time of Refresh.
type remembered struct {
	missing bool
	info    *FileInfo  // nil if it was not read; the same applies to the other fields
	file    []byte     // content of a file
	dir     []FileInfo // entries of a directory
}

// fetcher is a Host that can read many files at once.
type fetcher interface {
	fetch(ctx context.Context, wanted map[string]bool) (map[string]remembered, error)
}

// NewRecall returns a Recall for h.
func NewRecall(h Host) *Recall {
	return &Recall{Host: h, wanted: make(map[string]bool)}
}

// Refresh reads the given files and all paths that were read since the Recall was created. Paths that fail here are
// read again when they are needed.
func (r *Recall) Refresh(ctx context.Context, files ...string) {
	r.mu.Lock()
	for _, p := range files {
		r.wanted[path.Clean(p)] = true
	}
	wanted := maps.Clone(r.wanted)
	r.active, r.known, r.ran = true, nil, make(map[string]outcome)
	r.mu.Unlock()
	f, ok := r.Host.(fetcher)
	if !ok {
		return
	}
	known, err := f.fetch(ctx, wanted)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil && r.active {
		r.known = known
	}
}

// Expect adds a path to those that Refresh looks at, without reading its content.
func (r *Recall) Expect(p string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p = path.Clean(p); !r.wanted[p] {
		r.wanted[p] = false
	}
}

// Forget discards the result of Refresh.
func (r *Recall) Forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.active, r.known, r.ran = false, nil, nil
}

// recall returns what is known of a path, and remembers the path for the next Refresh.
func (r *Recall) recall(p string, content bool) remembered {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.active {
		r.wanted[path.Clean(p)] = r.wanted[path.Clean(p)] || content
	}
	return r.known[path.Clean(p)]
}

func (r *Recall) missing(op, p string) error {
	return &problem.Problem{Op: op + " " + path.Clean(p) + " on", On: r.Name(), Err: syscall.ENOENT}
}

// Stat implements [Host].
func (r *Recall) Stat(ctx context.Context, p string) (FileInfo, error) {
	switch k := r.recall(p, false); {
	case k.missing:
		return FileInfo{}, r.missing("stat", p)
	case k.info != nil:
		return *k.info, nil
	}
	return r.Host.Stat(ctx, p)
}

// ReadFile implements [Host].
func (r *Recall) ReadFile(ctx context.Context, p string) ([]byte, error) {
	switch k := r.recall(p, true); {
	case k.missing:
		return nil, r.missing("read", p)
	case k.file != nil:
		return bytes.Clone(k.file), nil
	}
	return r.Host.ReadFile(ctx, p)
}

// ReadDir implements [Host].
func (r *Recall) ReadDir(ctx context.Context, p string) ([]FileInfo, error) {
	switch k := r.recall(p, true); {
	case k.missing:
		return nil, r.missing("read", p)
	case k.dir != nil:
		return slices.Clone(k.dir), nil
	}
	return r.Host.ReadDir(ctx, p)
}

// Run implements [Host].
func (r *Recall) Run(ctx context.Context, cmd Command) (Result, error) {
	if !cmd.Reads {
		defer r.Forget()
		return r.Host.Run(ctx, cmd)
	}
	if cmd.Stdin != nil || cmd.Stdout != nil || cmd.Env != nil || cmd.Dir != "" {
		return r.Host.Run(ctx, cmd)
	}
	key := fmt.Sprintf("%q", cmd.Argv)
	r.mu.Lock()
	o, ok := r.ran[key]
	r.mu.Unlock()
	if ok {
		return o.res, o.err
	}
	res, err := r.Host.Run(ctx, cmd)
	r.mu.Lock()
	defer r.mu.Unlock()
	var exit *ExitError
	if r.ran != nil && (err == nil || errors.As(err, &exit)) {
		r.ran[key] = outcome{res, err}
	}
	return res, err
}

// WriteFile implements [Host].
func (r *Recall) WriteFile(ctx context.Context, path string, data []byte, meta FileMeta) error {
	defer r.Forget()
	return r.Host.WriteFile(ctx, path, data, meta)
}

// Upload implements [Host].
func (r *Recall) Upload(ctx context.Context, path string, src Source, meta FileMeta, progress func(int64)) error {
	defer r.Forget()
	return r.Host.Upload(ctx, path, src, meta, progress)
}

// SetMeta implements [Host].
func (r *Recall) SetMeta(ctx context.Context, path string, meta FileMeta) error {
	defer r.Forget()
	return r.Host.SetMeta(ctx, path, meta)
}

// MkdirAll implements [Host].
func (r *Recall) MkdirAll(ctx context.Context, path string, meta FileMeta) error {
	defer r.Forget()
	return r.Host.MkdirAll(ctx, path, meta)
}

// Remove implements [Host].
func (r *Recall) Remove(ctx context.Context, path string) error {
	defer r.Forget()
	return r.Host.Remove(ctx, path)
}

// RemoveAll implements [Host].
func (r *Recall) RemoveAll(ctx context.Context, path string) error {
	defer r.Forget()
	return r.Host.RemoveAll(ctx, path)
}

// Rename implements [Host].
func (r *Recall) Rename(ctx context.Context, oldPath, newPath string) error {
	defer r.Forget()
	return r.Host.Rename(ctx, oldPath, newPath)
}

// Symlink implements [Host].
func (r *Recall) Symlink(ctx context.Context, target, path string) error {
	defer r.Forget()
	return r.Host.Symlink(ctx, target, path)
}

// fetchLimit is the maximum size of a file that Refresh reads.
const fetchLimit = 64 << 10

// fetchScript takes a mark, a letter for each path ("c" if its content is needed, "s" if not), and the paths. It prints
// the output of stat for them. Then follow a section "MARK file N" with the content of each file, a section "MARK none
// N" for each path that does not exist, and a section "MARK dirs" with the output of stat for the entries of all
// directories. A complete section ends with "MARK end". Symbolic links are left out.
const fetchScript = `m=$1; k=$2; shift 2
stat -c ` + statFormat + ` -- "$@" 2>/dev/null
i=0
for f; do
  shift; w=${k%"${k#?}"}; k=${k#?}
  if [ -L "$f" ]; then :
  elif [ -f "$f" ]; then
    if [ "$w" = c ] && [ -r "$f" ]; then printf '%s file %s\n' "$m" $i; head -c 65537 -- "$f" && printf '%s end\n' "$m"; fi
  elif [ -d "$f" ]; then
    if [ "$w" = c ]; then set -- "$@" "${f%/}/."; fi
  elif ! [ -e "$f" ]; then
    d=$f; while [ -n "$d" ] && ! [ -e "$d" ]; do d=${d%/*}; done
    if [ -d "${d:-/}" ] && [ -x "${d:-/}" ]; then printf '%s none %s\n%s end\n' "$m" $i "$m"; fi
  fi
  i=$((i+1))
done
if [ $# -gt 0 ]; then printf '%s dirs\n' "$m"; find "$@" ! -name . -prune -exec stat -c ` + statFormat + ` -- {} + 2>/dev/null && printf '%s end\n' "$m"; fi; :`

func (m *machine) fetch(ctx context.Context, wanted map[string]bool) (map[string]remembered, error) {
	if _, scripts := m.store.(*shellStore); !scripts || len(wanted) == 0 {
		return nil, nil
	}
	paths := slices.Sorted(maps.Keys(wanted))
	paths = slices.DeleteFunc(paths, func(p string) bool { return strings.Contains(p, "\n") }) // a newline would make stat's output ambiguous
	kinds := lists.Map(paths, func(p string) byte { return map[bool]byte{false: 's', true: 'c'}[wanted[p]] })
	mark := newMark()
	cmd := reader("read files", fetchScript, append([]string{mark, string(kinds)}, paths...)...)
	res, err := m.engine.run(ctx, cmd)
	if err != nil {
		return nil, err
	}
	return parseFetch(string(res.Stdout), mark, paths, string(kinds))
}

// parseFetch parses the output of fetchScript. It skips incomplete sections.
func parseFetch(out, mark string, paths []string, kinds string) (map[string]remembered, error) {
	sections := strings.Split(out, mark+" ")
	known := make(map[string]remembered)
	infos, err := parseStats(sections[0])
	if err != nil {
		return nil, err
	}
	for _, info := range infos {
		full := info.Name
		if info.Name = path.Base(full); info.Mode.Type() != fs.ModeSymlink {
			known[full] = remembered{info: &info}
		}
	}
	for n := 2; n < len(sections); n++ {
		if !strings.HasPrefix(sections[n], "end\n") {
			continue
		}
		head, body, _ := strings.Cut(sections[n-1], "\n")
		if head == "dirs" {
			if err := addDirs(known, body, paths, kinds); err != nil {
				return nil, err
			}
			continue
		}
		var what string
		var i int
		if _, err := fmt.Sscanf(head, "%s %d", &what, &i); err != nil || i < 0 || i >= len(paths) {
			return nil, fmt.Errorf("unexpected section %q", shorten(head, 80))
		}
		k := known[paths[i]]
		switch {
		case what == "none" && k.info == nil:
			k.missing = true
		case what == "file" && len(body) <= fetchLimit:
			k.file = append([]byte{}, body...)
		}
		known[paths[i]] = k
	}
	return known, nil
}

// parseStats parses the output of stat. The names are those that stat was called with.
func parseStats(out string) ([]FileInfo, error) {
	var infos []FileInfo
	for record := range strings.SplitSeq(out, "/\n") {
		if record == "" {
			continue
		}
		info, err := parseStat(record)
		if err != nil {
			return nil, err
		}
		infos = append(infos, info)
	}
	return infos, nil
}

// addDirs adds the entries of directories whose content is needed.
func addDirs(known map[string]remembered, body string, paths []string, kinds string) error {
	entries, err := parseStats(body)
	if err != nil {
		return err
	}
	in := make(map[string][]FileInfo)
	for _, e := range entries {
		dir, name, ok := strings.Cut(e.Name, "/./")
		if !ok {
			return fmt.Errorf("unexpected entry %q", shorten(e.Name, 80)) // a name that starts with a newline
		}
		dir, e.Name = cmp.Or(dir, "/"), name
		in[dir] = append(in[dir], e)
	}
	for i, p := range paths {
		if k := known[p]; kinds[i] == 'c' && k.info != nil && k.info.Mode.IsDir() {
			k.dir = append([]FileInfo{}, in[p]...)
			slices.SortFunc(k.dir, func(a, b FileInfo) int { return strings.Compare(a.Name, b.Name) })
			known[p] = k
		}
	}
	return nil
}

// Shared returns a host that uses the connection of h. Its Close does nothing, so h must be closed later.
func Shared(h Host) Host {
	if r, ok := h.(*Recall); ok {
		h = r.Host
	}
	return shared{h}
}

type shared struct{ Host }

func (shared) Close() error { return nil }

func (s shared) fetch(ctx context.Context, wanted map[string]bool) (map[string]remembered, error) {
	if f, ok := s.Host.(fetcher); ok {
		return f.fetch(ctx, wanted)
	}
	return nil, errors.ErrUnsupported // the Recall reads each path on its own
}
