package transport

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// fenceChanges are the ways to write "new" into a file. Each calls lose just before the host can make the change.
var fenceChanges = map[string]func(ctx context.Context, h Host, file string, lose func()) error{
	"command": func(ctx context.Context, h Host, file string, lose func()) error {
		lose()
		_, err := h.Run(ctx, Command{Argv: Script("append", `cat >>"$1"`, file), Stdin: strings.NewReader("new")})
		return err
	},
	"brief command": func(ctx context.Context, h Host, file string, lose func()) error {
		lose()
		_, err := h.Run(ctx, Command{Argv: Script("append", `cat >>"$1"`, file), Stdin: strings.NewReader("new"), Brief: true})
		return err
	},
	"file": func(ctx context.Context, h Host, file string, lose func()) error {
		lose()
		return h.WriteFile(ctx, file, []byte("new"), FileMeta{Mode: 0o600})
	},
	"upload": func(ctx context.Context, h Host, file string, lose func()) error {
		text := strings.NewReader("new" + strings.Repeat(" ", 2*keptInput))
		return h.Upload(ctx, file, Source{Reader: text, Size: text.Size()}, FileMeta{Mode: 0o600}, func(int64) { lose() })
	},
}

// fenceIn gives a host a lock file as its fence, and returns that file and an empty one.
func fenceIn(t *testing.T, h Host) (lock, file string) {
	t.Helper()
	dir := t.TempDir()
	lock = testutil.WriteFile(t, filepath.Join(dir, "it's 100%s"), `{"run":"OURS"}`+"\n", 0o600)
	Fence(Shared(NewRecall(h)), lock, "OURS")
	return lock, testutil.WriteFile(t, filepath.Join(dir, "file"), "", 0o600)
}

func wantText(t *testing.T, file, want string) {
	t.Helper()
	got, err := os.ReadFile(file)
	must(t, err)
	if got = bytes.TrimSpace(got); string(got) != want {
		t.Errorf("the file has %.20q, want %q", got, want)
	}
}

// A caller that still waits gets its change, exactly once, even without the lock.
func TestFenceLetsCallerFinish(t *testing.T) {
	hosts(t, func(t *testing.T, h Host) {
		for name, change := range fenceChanges {
			t.Run(name, func(t *testing.T) {
				lock, file := fenceIn(t, h)
				_, err := h.Stat(t.Context(), file) // it opens the kept shell
				must(t, err)
				must(t, change(testContext(t), h, file, func() { _ = os.Remove(lock) }))
				wantText(t, file, "new")
			})
		}
	})
}

// lastStarter loses its connection after one script.
type lastStarter struct {
	starter
	used atomic.Bool
}

func (s *lastStarter) start(ctx context.Context, script string, r rank) (*process, error) {
	if s.used.Swap(true) {
		return nil, ErrConnectionLost
	}
	return s.starter.start(ctx, script, r)
}

// TestLateChange in test/hosts/operations has a request that waits in the network, for the kept shell.
func TestFenceDropsLateChange(t *testing.T) {
	locks := map[string]struct {
		lose func(lock string) error
		err  error
		text string
	}{
		"held":     {func(string) error { return nil }, nil, "new"},
		"taken":    {func(lock string) error { return os.WriteFile(lock, []byte(`{"run":"THEIRS"}`+"\n"), 0o600) }, ErrConnectionLost, ""},
		"released": {os.RemoveAll, ErrConnectionLost, ""},
	}
	hosts(t, func(t *testing.T, h Host) {
		e := h.(*machine).engine
		if e.fence == nil { // this machine has none
			e.fence = &fence{}
		}
		sessions := e.starter
		e.keeper = nil
		for name, change := range fenceChanges {
			if _, native := h.(*machine).store.(nativeStore); native && !strings.HasSuffix(name, "command") {
				continue
			}
			for state, c := range locks {
				t.Run(name+"/"+state, func(t *testing.T) {
					e.starter = &lastStarter{starter: sessions}
					lock, file := fenceIn(t, h)
					if err := change(testContext(t), h, file, func() { must(t, c.lose(lock)) }); !errors.Is(err, c.err) {
						t.Errorf("the change returns %v, want %v", err, c.err)
					}
					wantText(t, file, c.text)
				})
			}
		}
	})
}
