package transport

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

// asked is a host that records which files are requested one by one.
type asked struct {
	*machine
	paths []string
	runs  int
}

func (a *asked) Stat(ctx context.Context, p string) (FileInfo, error) {
	a.paths = append(a.paths, p)
	return a.machine.Stat(ctx, p)
}

func (a *asked) ReadFile(ctx context.Context, p string) ([]byte, error) {
	a.paths = append(a.paths, p)
	return a.machine.ReadFile(ctx, p)
}

func (a *asked) ReadDir(ctx context.Context, p string) ([]FileInfo, error) {
	a.paths = append(a.paths, p)
	return a.machine.ReadDir(ctx, p)
}

func (a *asked) Run(ctx context.Context, cmd Command) (Result, error) {
	a.runs++
	return a.machine.Run(ctx, cmd)
}

// sameAnswers compares the results of two hosts for a path.
func sameAnswers(t *testing.T, got, want Host, p string) {
	t.Helper()
	ctx := testContext(t)
	compare := func(op string, a, b any, errA, errB error) {
		t.Helper()
		if !reflect.DeepEqual(a, b) || (errA == nil) != (errB == nil) || errors.Is(errA, fs.ErrNotExist) != errors.Is(errB, fs.ErrNotExist) {
			t.Errorf("%s of %q: %+v, %v; without a memory %+v, %v", op, p, a, errA, b, errB)
		}
		if errA != nil && errA.Error() != errB.Error() {
			t.Errorf("%s of %q fails with %q; without a memory with %q", op, p, errA, errB)
		}
	}
	info1, err1 := got.Stat(ctx, p)
	info2, err2 := want.Stat(ctx, p)
	compare("Stat", info1, info2, err1, err2)
	file1, err1 := got.ReadFile(ctx, p)
	file2, err2 := want.ReadFile(ctx, p)
	compare("ReadFile", string(file1), string(file2), err1, err2)
	dir1, err1 := got.ReadDir(ctx, p)
	dir2, err2 := want.ReadDir(ctx, p)
	compare("ReadDir", append([]FileInfo{}, dir1...), append([]FileInfo{}, dir2...), err1, err2)
}

func TestRecall(t *testing.T) {
	hosts(t, func(t *testing.T, h Host) {
		dir := t.TempDir()
		put := func(name, text string) {
			must(t, os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o755))
			must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o640))
		}
		put("empty", "")
		put("no newline", "a")
		put("text", "zkctl-0123 file 0\nzkctl-0123 end\n\x00\xff")
		put("-n", "dash")
		put("lines/a\nb\n", "b\n")
		put("large", strings.Repeat("x", fetchLimit+1))
		put("limit", strings.Repeat("x", fetchLimit))
		must(t, os.Mkdir(filepath.Join(dir, "void"), 0o700))
		must(t, os.Symlink("text", filepath.Join(dir, "link")))
		must(t, os.Symlink("nowhere", filepath.Join(dir, "broken")))
		must(t, os.Symlink("void", filepath.Join(dir, "linked")))
		const together = 10 // number of paths that are read with one command
		asks := &asked{machine: h.(*machine)}
		r := NewRecall(asks)
		var paths []string
		for _, name := range []string{"", "empty", "no newline", "text", "-n", "lines", "limit", "void",
			"none", "none/below", "lines/a\nb\n", "large", "text/below", "link", "broken", "linked", "linked/below"} {
			paths = append(paths, filepath.Join(dir, name))
		}
		r.Refresh(testContext(t), paths...)
		_, remembers := h.(*machine).store.(*shellStore)
		for i, p := range paths {
			before := len(asks.paths)
			sameAnswers(t, r, h, p)
			most := 3
			if remembers && i < together {
				most = 0
				if _, err := h.Stat(testContext(t), p); err == nil {
					most = 1 // reading a file as a directory, or the reverse, still asks the host
				}
			}
			if got := len(asks.paths) - before; got > most {
				t.Errorf("%q was asked for again %d times, want %d", p, got, most)
			}
		}
	})
}

// A name that starts with a newline could be mistaken for a record of stat.
func TestRecallOddNames(t *testing.T) {
	hosts(t, func(t *testing.T, h Host) {
		dir := t.TempDir()
		must(t, os.WriteFile(filepath.Join(dir, "\n81a4 5 0 0 root root 1700000000 x"), nil, 0o600))
		r := NewRecall(h)
		r.Refresh(testContext(t), dir)
		sameAnswers(t, r, h, dir)
	})
}

// Forget clears the cache, and so does every operation that may change the host.
func TestRecallForgets(t *testing.T) {
	hosts(t, func(t *testing.T, h Host) {
		ctx := testContext(t)
		file := filepath.Join(t.TempDir(), "file")
		meta := FileMeta{Mode: 0o644}
		r := NewRecall(h)
		for name, change := range map[string]func(text string) error{
			"WriteFile": func(text string) error { return r.WriteFile(ctx, file, []byte(text), meta) },
			"Run": func(text string) error {
				_, err := r.Run(ctx, Command{Argv: []string{"/bin/sh", "-c", `printf %s "$1" >"$2"`, "sh", text, file}})
				return err
			},
			"Upload": func(text string) error {
				return r.Upload(ctx, file, Source{Reader: strings.NewReader(text), Size: int64(len(text))}, meta, nil)
			},
			"Rename": func(text string) error {
				must(t, os.WriteFile(file+".new", []byte(text), 0o600))
				return r.Rename(ctx, file+".new", file)
			},
			"Forget": func(text string) error {
				r.Forget()
				return os.WriteFile(file, []byte(text), 0o600)
			},
		} {
			must(t, os.WriteFile(file, []byte("before"), 0o600))
			r.Refresh(ctx, file)
			must(t, change(name))
			if text, err := r.ReadFile(ctx, file); err != nil || string(text) != name {
				t.Errorf("after %s the file says %q, %v", name, text, err)
			}
		}
	})
}

// A read-only command runs only once, until another command may have changed its result.
func TestRecallCommands(t *testing.T) {
	ctx := testContext(t)
	asks := &asked{machine: Local("here", nil).(*machine)}
	r := NewRecall(asks)
	file := filepath.Join(t.TempDir(), "file")
	count := Command{Argv: []string{"/bin/sh", "-c", `echo x >>"$1"; wc -l <"$1"; exit 3`, "sh", file}, Reads: true}
	say := func() string {
		t.Helper()
		res, err := r.Run(ctx, count)
		var exit *ExitError
		if !errors.As(err, &exit) || exit.Code != 3 {
			t.Fatal(err)
		}
		return strings.TrimSpace(string(res.Stdout))
	}
	var got []string
	got = append(got, say(), say())
	r.Refresh(ctx)
	got = append(got, say(), say())
	must(t, r.SetMeta(ctx, file, FileMeta{Mode: 0o600}))
	got = append(got, say())
	if text := strings.Join(got, " "); text != "1 2 3 3 4" {
		t.Errorf("the command said %s", text)
	}
}

func FuzzParseFetch(f *testing.F) {
	f.Add("81a4 5 0 0 root root 1700000000 /a/\nM file 0\nhelloM end\nM none 1\nM end\nM dirs\n81a4 5 0 0 root root 1700000000 /a/./b/\nM end\n")
	f.Add("M file 7\nM end\nM dirs\n")
	f.Add("M file 0\nM end")
	f.Fuzz(func(t *testing.T, out string) {
		paths := []string{"/a", "/b"}
		known, err := parseFetch(out, "M", paths, "cc")
		if err != nil {
			return
		}
		for p, k := range known {
			if k.missing && k.info != nil {
				t.Errorf("%q says that %s is there and missing", out, p)
			}
		}
	})
}
