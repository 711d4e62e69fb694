package trees

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/shell/command"
	"github.com/zkctl/zkctl/pkg/shell/trees"
	"github.com/zkctl/zkctl/test/ensemble"
)

func (u *user) create(path string, options ...client.CreateOption) string {
	u.t.Helper()
	made, err := u.c.Create(u.ctx, path, nil, options...)
	u.check(err)
	return made
}

func (u *user) check(err error) {
	u.t.Helper()
	testutil.Must(u.t, err)
}

// plantCounters makes parents that have given out three numbers each: log has lost its first child, blocks all of them,
// and locked does not let anyone delete children any more.
func (u *user) plantCounters(root string) {
	u.t.Helper()
	u.create(root)
	for name, deleted := range map[string]int{"/log": 1, "/blocks": 3, "/locked": 2} {
		u.create(root + name)
		for i := range 3 {
			if made := u.create(root+name+"/n-", client.Sequential); i < deleted {
				u.check(u.c.Delete(u.ctx, made, client.AnyVersion))
			}
		}
	}
	acl := client.WorldACL()
	acl[0].Perms &^= client.PermDelete
	_, err := u.c.SetACL(u.ctx, root+"/locked", acl, client.AnyVersion)
	u.check(err)
}

func (u *user) goesOn(root string) {
	u.t.Helper()
	for _, name := range []string{"/log", "/blocks", "/locked"} {
		if made := u.create(root+name+"/n-", client.Sequential); made != root+name+"/n-0000000003" {
			u.t.Errorf("the next znode is %s", made)
		}
	}
}

// TestCountersGoOn copies parents of sequential znodes in each way.
func TestCountersGoOn(t *testing.T) {
	for name, launcher := range map[string]func(testing.TB) ensemble.Launcher{"zkctl": ensemble.Zkctl, "Apache": ensemble.Java} {
		t.Run(name, func(t *testing.T) {
			e := start(t, launcher(t))
			u := newUser(t, e, client.Config{})
			u.plantCounters("/src")
			u.must("cp", "-r", "/src", "/cp")
			u.must("diff", "/src", "/cp")
			u.goesOn("/cp")
			for _, format := range []string{"json", "tar"} {
				file := filepath.Join(t.TempDir(), "src."+format)
				u.must("export", "/src", file)
				u.must("import", file, "/"+format)
				u.must("diff", "/"+file, "/"+format)
				u.goesOn("/" + format)
			}

			u.must("cp", "-r", "-counters=reset", "/src", "/reset")
			for _, pair := range [][]string{{"/src", "/reset"}, {"/reset", "/src"}} {
				if out, err := u.run("diff", pair[0], pair[1]); !errors.Is(err, command.Status(1)) || !strings.Contains(out, "changed next sequence number of /log: ") {
					t.Errorf("diff %v: %v\n%s", pair, err, out)
				}
			}
			if _, err := u.run("cp", "-r", "-force", "/src", "/reset"); !errors.Is(err, client.ErrNoAuth) || !strings.HasPrefix(err.Error(), "nothing was changed") {
				t.Errorf("a copy onto a znode whose ACL forbids steps: %v", err)
			}
			for _, root := range []string{"/src", "/reset"} {
				_, err := u.c.SetACL(u.ctx, root+"/locked", client.WorldACL(), client.AnyVersion)
				u.check(err)
			}
			u.must("cp", "-r", "-force", "/src", "/reset")
			u.goesOn("/reset")

			u.must("mv", "/src", "/at-once")
			root, err1 := u.c.Stat(u.ctx, "/at-once")
			blocks, err2 := u.c.Stat(u.ctx, "/at-once/blocks")
			if u.check(errors.Join(err1, err2)); blocks.Pzxid != root.Czxid {
				t.Error("the move was not one transaction")
			}
			u.must("mv", "/at-once", e.Addr(1)+":/by-copy")
			u.goesOn("/by-copy")

			// A file without counters, as earlier releases wrote it.
			file := filepath.Join(t.TempDir(), "old.json")
			u.check(os.WriteFile(file, []byte(`{"zkctlExport": 1, "znodes": [{"path": "/n-0000001500"}, {"path": "/at-1700000000"}]}`), 0o600))
			u.must("import", file, "/old")
			if made := u.create("/old/n-", client.Sequential); made != "/old/n-0000001501" {
				t.Errorf("after an old file, the next znode is %s", made)
			}
		})
	}
}

// TestLargeCounter keeps a counter whose steps would take hours.
func TestLargeCounter(t *testing.T) {
	e := ensemble.Start(t, ensemble.Options{Idle: true, Config: map[string]string{"tickTime": "2000"}})
	e.StartWithCounter("/src", 2_000_000_000)
	u := newUndoer(t, e, client.Config{})
	file := filepath.Join(t.TempDir(), "src.json")
	u.must("export", "/src", file)
	u.create("/existing")
	u.must("import", file, "/import")
	u.must("cp", "-r", "/src", "/cp")
	u.must("cp", "-r", "-force", "/src", "/existing")
	at := u.now("/").Zxid.String()
	u.must("mv", "/src", "/mv")
	u.restored("warning: --counters reset lets numbers repeat", "/src", at, "counters=reset", "dry-run")
	u.restored("created: 1,", "/src", at)
	for _, node := range []string{"/import", "/cp", "/existing", "/mv", "/src"} {
		if made := u.create(node+"/n-", client.Sequential); made != node+"/n-2000000000" {
			t.Errorf("the next znode is %s", made)
		}
	}
}

// TestLargeCounterUnderApache refuses a copy whose counter would take hours, before it changes anything.
func TestLargeCounterUnderApache(t *testing.T) {
	java := ensemble.Java(t)
	const next = 2_000_000_000
	e := ensemble.Start(t, ensemble.Options{Idle: true, Launch: func(int) ensemble.Launcher { return java }, Config: map[string]string{"tickTime": "2000"}})
	e.StartWithCounter("/src", next)
	u := newUser(t, e, client.Config{})
	file := filepath.Join(t.TempDir(), "src.json")
	u.must("export", "/src", file)
	for _, words := range [][]string{{"cp", "-r", "/src"}, {"mv", "/src"}, {"import", file}} {
		if _, err := u.run(append(words, "-p", "/new/copy")...); err == nil || !strings.Contains(err.Error(), fmt.Sprint("/new/copy would have to be ", next)) {
			t.Errorf("%s: %v", words[0], err)
		}
		if _, err := u.c.Stat(u.ctx, "/new"); !errors.Is(err, client.ErrNoNode) {
			t.Errorf("%s has changed the tree: %v", words[0], err)
		}
	}
	u.must("mv", "-counters=reset", "/src", "/copy")
}

// writeSpy is a connection that shows each write to a function first.
type writeSpy struct {
	net.Conn
	see func([]byte)
}

func (s writeSpy) Write(b []byte) (int, error) {
	s.see(b)
	return s.Conn.Write(b)
}

// TestExportOfChangingTree writes a znode after the export has listed its parent.
func TestExportOfChangingTree(t *testing.T) {
	e := start(t, nil)
	other := newUser(t, e, client.Config{})
	other.create("/app")
	other.create("/app/child")
	var armed atomic.Bool
	u := newUser(t, e, client.Config{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		nc, err := new(net.Dialer).DialContext(ctx, network, address)
		return writeSpy{nc, func(request []byte) {
			if bytes.Contains(request, []byte("/app/child")) && armed.Swap(false) {
				if _, err := other.c.Set(other.ctx, "/app/child", []byte("new"), client.AnyVersion); err != nil {
					t.Error(err)
				}
			}
		}}, err
	}})
	all := trees.Commands()
	export := all[slices.IndexFunc(all, func(c command.Command) bool { return c.Name == "export" })]
	for _, changes := range []bool{false, true} {
		armed.Store(changes)
		var said strings.Builder
		u.check(export.Run(u.ctx, &command.Session{Client: u.c, Out: io.Discard, Err: &said}, command.Args{Rest: []string{"/app", "-"}}))
		if strings.Contains(said.String(), "1 znode changed while the tree was read") != changes {
			t.Errorf("with a change: %t; export says %q", changes, said.String())
		}
	}
}
