package transport

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/zkctl/zkctl/pkg/install/problem"
)

// machine is a Host that consists of an engine for commands and a store for files.
type machine struct {
	name   string
	engine *engine
	store  store
	ask    Prompter     // for sudo; may be nil
	log    *slog.Logger // may be nil
	close  func() error
	dial   func(ctx context.Context, addr string) (net.Conn, error) // connects from the host

	password *Password // for sudo; may be nil
	trials   *trials   // nil without a password

	early atomic.Pointer[Facts] // see readFacts

	mu   sync.Mutex
	root Host // nil before the first call of Root
}

var _ Host = (*machine)(nil)

func (m *machine) Name() string { return m.name }

func (m *machine) Close() error { return m.close() }

func (m *machine) Run(ctx context.Context, cmd Command) (Result, error) {
	res, err := m.engine.run(ctx, cmd)
	logFailure(ctx, m.log, m.name, cmd, err)
	return res, err
}

func (m *machine) Root(ctx context.Context) (Host, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.root != nil {
		return m.root, nil
	}
	facts, err := m.readFacts(ctx)
	if err != nil {
		return nil, err
	}
	if facts.UID == 0 {
		m.early.Store(&facts)
		m.root = m
		return m, nil
	}
	prompter, end := m.trials.prompter(m.password, SudoPassword, m.ask)
	su := &sudo{user: facts.User, host: m.name, prompter: prompter}
	e := &engine{host: m.name, starter: m.engine.starter, sudo: su, fence: m.engine.fence}
	kept, err := startRootShell(ctx, e)
	if failed := end(err); failed != nil {
		err = failed.problem("become root with sudo on", m.name, ErrSudoPassword)
	}
	if err != nil {
		return nil, err
	}
	su.settled = true
	if !kept.asked || !kept.works(ctx, m.name) {
		kept.close()
		if k := m.engine.keeper; k != nil {
			e.keeper = newKeeper(k.crowded)
		}
	} else {
		e = &engine{host: m.name, starter: kept, fence: m.engine.fence}
	}
	r := &machine{name: m.name, engine: e, store: &shellStore{engine: e, log: m.log}, log: m.log, close: m.close, dial: m.dial}
	r.root, m.root = r, r
	return r, nil
}

// on adds the host, the operation and the path to an error of the store.
func (m *machine) on(op, p string, err error) error {
	var known *problem.Problem
	if err == nil || errors.As(err, &known) {
		return err
	}
	var pathErr *fs.PathError
	if errors.As(err, &pathErr) {
		err = pathErr.Err // the Problem has op and path, unless they differ
		if pathErr.Path != p && pathErr.Path != "" && !strings.Contains(pathErr.Path, TemporaryTag) {
			err = pathErr
		}
	}
	return &problem.Problem{Op: op + " " + p + " on", On: m.name, Err: err}
}

func (m *machine) check(op string, paths ...*string) error {
	for _, p := range paths {
		if !path.IsAbs(*p) || strings.ContainsRune(*p, 0) {
			return &problem.Problem{Op: op, On: m.name, Err: fmt.Errorf("%q is not an absolute path", *p)}
		}
		*p = path.Clean(*p)
	}
	return nil
}

// query checks a path, calls a function of the store, and adds the host to its error.
func query[T any](ctx context.Context, m *machine, op, p string, read func(context.Context, string) (T, error)) (out T, err error) {
	if err = m.check(op, &p); err == nil {
		out, err = read(ctx, p)
	}
	return out, m.on(op, p, err)
}

func (m *machine) Stat(ctx context.Context, p string) (FileInfo, error) {
	return query(ctx, m, "stat", p, m.store.stat)
}

func (m *machine) ReadFile(ctx context.Context, p string) ([]byte, error) {
	return query(ctx, m, "read", p, m.store.readFile)
}

func (m *machine) ReadDir(ctx context.Context, p string) ([]FileInfo, error) {
	infos, err := query(ctx, m, "read", p, m.store.readDir)
	slices.SortFunc(infos, func(a, b FileInfo) int { return strings.Compare(a.Name, b.Name) })
	return infos, err
}

func (m *machine) SHA256(ctx context.Context, p string) (string, error) {
	return query(ctx, m, "read", p, m.store.sum)
}

func (m *machine) WriteFile(ctx context.Context, p string, data []byte, meta FileMeta) error {
	return m.Upload(ctx, p, Source{Reader: bytes.NewReader(data), Size: int64(len(data))}, meta, nil)
}

func (m *machine) Upload(ctx context.Context, p string, src Source, meta FileMeta, progress func(int64)) error {
	if err := m.check("write", &p); err != nil {
		return err
	}
	salt := ""
	if _, script := m.store.(*shellStore); script && meta.Mode&0o004 == 0 { // users who may not read the file see the arguments
		salt = rand.Text()
	}
	plain := sha256.New()
	sum, err := digest(io.MultiReader(strings.NewReader(salt), io.TeeReader(&ctxReader{ctx: ctx, r: src.open()}, plain)))
	if err == nil && src.SHA256 != "" && src.SHA256 != hex.EncodeToString(plain.Sum(nil)) {
		err = errors.New("the file on this machine has changed since it was checked; run the command again when it is complete")
	}
	if err != nil {
		return &problem.Problem{Op: "write " + p + " on", On: m.name, Err: fmt.Errorf("read the content: %w", err)}
	}
	tell := forward(progress)
	open := func() io.Reader { return &ctxReader{ctx: ctx, r: src.open(), tell: tell} }
	return m.on("write", p, m.store.put(ctx, newFile{path: p, temp: tempFor(p), open: open, sha256: sum, salt: salt, size: src.Size, meta: meta}))
}

// forward returns a function that calls progress only with growing numbers, even if the transfer is restarted.
func forward(progress func(int64)) func(int64) {
	var most int64
	return func(n int64) {
		if n > most && progress != nil {
			most = n
			progress(n)
		}
	}
}

// TemporaryTag marks the names of temporary files: a dot, the file's name, TemporaryTag and a random part.
const TemporaryTag = ".zkctl-"

// IsTemporary reports whether name, without its directory, is that of a temporary file. These remain if the host or the
// connection fails during a write.
func IsTemporary(name string) bool {
	return strings.HasPrefix(name, ".") && strings.Contains(name, TemporaryTag)
}

// tempFor returns the name of a temporary file in the directory of p.
func tempFor(p string) string {
	base := path.Base(p)
	return path.Join(path.Dir(p), "."+base[:min(len(base), 100)]+TemporaryTag+rand.Text())
}

// change is [query] for a function that has no result.
func (m *machine) change(op, p string, do func(string) error) error {
	if err := m.check(op, &p); err != nil {
		return err
	}
	return m.on(op, p, do(p))
}

func (m *machine) SetMeta(ctx context.Context, p string, meta FileMeta) error {
	return m.change("set mode and owner of", p, func(p string) error { return m.store.setMeta(ctx, p, meta) })
}

func (m *machine) MkdirAll(ctx context.Context, p string, meta FileMeta) error {
	return m.change("make directory", p, func(p string) error { return m.store.mkdirAll(ctx, p, meta) })
}

func (m *machine) Remove(ctx context.Context, p string) error {
	return m.change("remove", p, func(p string) error { return m.store.remove(ctx, p) })
}

func (m *machine) RemoveAll(ctx context.Context, p string) error {
	if path.Clean(p) == "/" {
		return m.on("remove", "/", errors.New("this would remove all files"))
	}
	return m.change("remove", p, func(p string) error { return m.store.removeAll(ctx, p) })
}

func (m *machine) Rename(ctx context.Context, oldPath, newPath string) error {
	if err := m.check("rename", &oldPath, &newPath); err != nil {
		return err
	}
	return m.on("rename", oldPath, m.store.rename(ctx, oldPath, newPath))
}

func (m *machine) Symlink(ctx context.Context, target, p string) error {
	if target == "" || strings.ContainsRune(target, 0) {
		return m.on("link", p, fmt.Errorf("%q is not a valid target", target))
	}
	return m.change("link", p, func(p string) error { return m.store.symlink(ctx, target, p, tempFor(p)) })
}
