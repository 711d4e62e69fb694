package recipes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/configfile"
	"github.com/zkctl/zkctl/pkg/recipes"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/need"
)

// writeStates changes the tree as fast as it can. After transaction n, each of its ten values is n, and the names of its two
// members start with n. /odd exists if n is odd. It pauses after every fifth transaction.
func writeStates(ctx context.Context, c *client.Client, pause time.Duration, started chan<- struct{}) error {
	for n := 0; ctx.Err() == nil; n++ {
		data := fmt.Append(nil, n)
		var ops []client.Op
		if n == 0 {
			ops = []client.Op{client.CreateOp("/values", nil), client.CreateOp("/members", nil)}
		}
		for i := range 10 {
			if path := fmt.Sprint("/values/", i); n == 0 {
				ops = append(ops, client.CreateOp(path, data))
			} else {
				ops = append(ops, client.SetOp(path, data, client.AnyVersion))
			}
		}
		for _, name := range []string{"a", "b"} {
			if ops = append(ops, client.CreateOp(fmt.Sprintf("/members/%d%s", n, name), data)); n > 0 {
				ops = append(ops, client.DeleteOp(fmt.Sprintf("/members/%d%s", n-1, name), client.AnyVersion))
			}
		}
		if n%2 == 1 {
			ops = append(ops, client.CreateOp("/odd", data))
		} else if n > 0 {
			ops = append(ops, client.DeleteOp("/odd", client.AnyVersion))
		}
		if _, err := c.Multi(ctx, ops...); err != nil && ctx.Err() == nil {
			return err
		}
		if n == 0 {
			close(started)
		}
		if n%5 == 4 {
			time.Sleep(pause)
		}
	}
	return nil
}

// TestRenderShowsOneState renders two templates while transactions change all that they read.
func TestRenderShowsOneState(t *testing.T) {
	for name, launcher := range map[string]func(testing.TB) ensemble.Launcher{
		"zkctl": ensemble.Zkctl, "Apache": ensemble.Java,
		"Apache 3.4": func(t testing.TB) ensemble.Launcher { return ensemble.JavaOf(t, ensemble.Line34) },
	} {
		t.Run(name, func(t *testing.T) {
			launch := launcher(t)
			e := ensemble.Start(t, ensemble.Options{Config: map[string]string{"tickTime": "2000"}, Launch: func(int) ensemble.Launcher { return launch }})
			ctx, stop := context.WithCancel(t.Context())
			stalled := time.AfterFunc(2*ensemble.Patience, stop) // each new state restarts it
			defer stalled.Stop()
			var writer sync.WaitGroup
			defer writer.Wait()
			defer stop()
			started, other, c := make(chan struct{}), open(t, e), open(t, e)
			var pause time.Duration
			if name == "Apache 3.4" { // without multiRead, a render needs a moment without changes
				pause = 100 * time.Millisecond
			}
			writer.Go(func() {
				if err := writeStates(ctx, other, pause, started); err != nil {
					t.Error(err)
					stop()
				}
			})
			select {
			case <-started:
			case <-ctx.Done():
			}
			var templates []*configfile.Template
			for _, text := range []string{`{{range tree "/values"}}{{.Data}} {{end}}`, `{{range members "/members"}}{{.Data}} {{end}}{{getOr "/odd" "even"}}`} {
				template, err := configfile.ParseTemplate("t", text)
				must(t, err)
				templates = append(templates, template)
			}
			source := configfile.NewSource(c)
			for states := make(map[int]bool); len(states) < 30; {
				texts, err := source.Render(ctx, templates)
				must(t, err)
				var n int
				_, err = fmt.Sscan(string(texts[0]), &n)
				want := strings.Repeat(fmt.Sprint(n, " "), 12) + []string{"even", fmt.Sprint(n)}[n%2]
				if got := string(slices.Concat(texts...)); err != nil || got != want {
					t.Fatalf("the files have %q, want %q", got, want)
				}
				if !states[n] {
					states[n] = true
					stalled.Reset(2 * ensemble.Patience)
				}
				select {
				case <-source.Changed():
				case <-ctx.Done():
				}
			}
		})
	}
}

// TestMembersShowsOneState changes the second member after the first one was read.
func TestMembersShowsOneState(t *testing.T) {
	e := ensemble.Start(t, ensemble.Options{})
	other := open(t, e)
	_, err := other.Multi(t.Context(), client.CreateOp("/m", nil), client.CreateOp("/m/a", nil), client.CreateOp("/m/b", nil))
	must(t, err)
	reads := 0
	c := openThrough(t, e, func(request []byte) {
		if strings.Contains(string(request), "/m/") {
			if reads++; reads == 2 {
				_, err = other.Multi(t.Context(), client.SetOp("/m/a", []byte("new"), client.AnyVersion), client.SetOp("/m/b", []byte("new"), client.AnyVersion))
			}
		}
	})
	list, failed := recipes.Members(t.Context(), c, "/m")
	if err != nil || failed != nil || len(list) != 2 || string(list[0].Data) != "new" || string(list[1].Data) != "new" {
		t.Errorf("%+v: %v, %v", list, err, failed)
	}
}

// TestUploadsDoNotMix plans two uploads that each change another file. The second must fail.
func TestUploadsDoNotMix(t *testing.T) {
	e := ensemble.Start(t, ensemble.Options{})
	c := open(t, e)
	plan := func(a, b string) *configfile.Upload {
		dir := t.TempDir()
		must(t, os.WriteFile(filepath.Join(dir, "a"), []byte(a), 0o600))
		must(t, os.WriteFile(filepath.Join(dir, "b"), []byte(b), 0o600))
		u, err := configfile.PlanUpload(t.Context(), c, dir, "/app", false)
		must(t, err)
		return u
	}
	must(t, plan("old", "old").Apply(t.Context(), c))
	first, second := plan("new", "old"), plan("old", "new")
	must(t, first.Apply(t.Context(), c))
	if err := second.Apply(t.Context(), c); !errors.Is(err, client.ErrBadVersion) {
		t.Errorf("the second upload: %v", err)
	}
}

// TestSlowReload lets the command of config render --once run until zkctl has reported it, long after --timeout.
func TestSlowReload(t *testing.T) {
	t.Parallel()
	e := ensemble.Start(t, ensemble.Options{})
	cmd := zkctl(t, "config", "render", "--once", "--timeout", "5s", "t:out", "--servers", e.ConnectString(), "--",
		"sh", "-c", "until grep -q 'is still runn[i]ng after 1' log; do sleep 0.2; done; echo reloaded")
	cmd.Dir = t.TempDir()
	must(t, os.WriteFile(filepath.Join(cmd.Dir, "t"), []byte("text"), 0o600))
	log, err := os.Create(filepath.Join(cmd.Dir, "log"))
	must(t, err)
	defer log.Close()
	cmd.Stderr = log
	err = cmd.Run()
	if text, _ := os.ReadFile(log.Name()); err != nil || !strings.HasSuffix(string(text), "\nreloaded\n") {
		t.Errorf("%v\n%s", err, text)
	}
}

// TestRenderDuringOutage keeps the file while no server runs, follows changes afterwards, and repeats a reload that fails.
func TestRenderDuringOutage(t *testing.T) {
	t.Parallel()
	e := ensemble.Start(t, ensemble.Options{})
	cmd := zkctl(t, "config", "render", "t:out", "--servers", e.ConnectString(), "--", "sh", "-c", "test -e failed && cp out loaded || ! touch failed")
	cmd.Dir = t.TempDir()
	must(t, os.WriteFile(filepath.Join(cmd.Dir, "t"), []byte(`{{getOr "/a" "first"}}`), 0o600))
	must(t, cmd.Start())
	has := func(file, want string) bool {
		text, _ := os.ReadFile(filepath.Join(cmd.Dir, file))
		return string(text) == want
	}
	ensemble.Eventually(t, "the second reload", func() bool { return has("loaded", "first") })
	e.Kill(1)
	e.Restart(1)
	if e.WaitAll(); !has("out", "first") {
		t.Error("the file has changed during the outage")
	}
	_, err := open(t, e).Create(t.Context(), "/a", []byte("second"))
	must(t, err)
	ensemble.Eventually(t, "the new text", func() bool { return has("loaded", "second") })
	must(t, cmd.Process.Signal(syscall.SIGTERM))
	must(t, cmd.Wait())
}

// TestMountedFiles writes files that are mounted as in a container, also into a directory that is read-only.
func TestMountedFiles(t *testing.T) {
	need.Root(t)
	t.Parallel()
	if out, err := exec.Command("unshare", "-rm", "true").CombinedOutput(); err != nil {
		t.Fatalf("no mount namespace: %v %s", err, out)
	}
	e := ensemble.Start(t, ensemble.Options{})
	const script = `set -e
mkdir rw ro tmp; export TMPDIR=$PWD/tmp; touch rw/f ro/f; echo a long old text | tee one >two; echo '{{env "TEXT"}}' >t
mount --bind ro ro; mount -o remount,bind,ro ro; mount --bind one rw/f; mount --bind two ro/f
for dir in rw ro; do
	TEXT=short "$0" config render --once t:$dir/f $1 --check 'grep -q short $NEW' -- false && exit 1
	TEXT=short "$0" config render --once t:$dir/f $1 -- sh -c 'cat $0/f >>loaded' $dir
	"$0" znode export --force / $dir/f $1
done
cat loaded; grep -c zkctlExport one two; stat -c %a one two; ls -A rw tmp`
	cmd := endsWithTest(exec.CommandContext(t.Context(), "unshare", "-rm", "sh", "-c", script, ensemble.Binary(t), "--servers="+e.ConnectString()))
	var stderr strings.Builder
	cmd.Dir, cmd.Stderr = t.TempDir(), &stderr
	if out, err := cmd.Output(); err != nil || string(out) != "short\nshort\none:1\ntwo:1\n600\n600\nrw:\nf\n\ntmp:\n" {
		t.Errorf("%v\n%s%s", err, out, &stderr)
	}
}

// spy is a connection that shows each write to a function first.
type spy struct {
	net.Conn
	see func([]byte)
}

func (s spy) Write(b []byte) (int, error) {
	s.see(b)
	return s.Conn.Write(b)
}

func openThrough(t *testing.T, e *ensemble.Ensemble, see func([]byte)) *client.Client {
	t.Helper()
	return zkclient.Open(t, client.Config{Servers: e.Addrs(), Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		nc, err := new(net.Dialer).DialContext(ctx, network, address)
		return spy{nc, see}, err
	}})
}
