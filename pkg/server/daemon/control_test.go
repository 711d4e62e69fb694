package daemon

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// A server answers commands on its socket, also in a directory with a long name, and after
// a crash that left the socket.
func TestControl(t *testing.T) {
	for name, dir := range map[string]string{"short": t.TempDir(), "long": filepath.Join(t.TempDir(), strings.Repeat("long/", 30))} {
		t.Run(name, func(t *testing.T) {
			testutil.Must(t, os.MkdirAll(dir, 0o755))
			path := filepath.Join(dir, ControlName)
			if err := Command(t.Context(), path, "x"); !errors.Is(err, ErrNoControl) {
				t.Errorf("without a server: %v", err)
			}
			for range 2 { // the second one replaces the socket of the first
				stop, err := Control(t.Context(), path, func(_ context.Context, command string) error {
					if command != "good 1" {
						return errors.New("refused " + command)
					}
					return nil
				})
				testutil.Must(t, err)
				t.Cleanup(stop)
			}
			if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
				t.Errorf("mode %v, %v: others could connect", info.Mode(), err)
			}
			if err := Command(t.Context(), path, "good 1"); err != nil {
				t.Error(err)
			}
			var refusal Refusal
			if err := Command(t.Context(), path, "bad"); !errors.As(err, &refusal) || refusal != "refused bad" {
				t.Errorf("a refused command: %v", err)
			}
		})
	}
}

// Stopping removes the socket, and a command fails then like one without a server.
func TestControlStops(t *testing.T) {
	path := filepath.Join(t.TempDir(), ControlName)
	stop, err := Control(t.Context(), path, func(context.Context, string) error { return nil })
	testutil.Must(t, err)
	stop()
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the socket is still there: %v", err)
	}
	if err := Command(t.Context(), path, "x"); !errors.Is(err, ErrNoControl) {
		t.Errorf("error %v", err)
	}
}
