package install

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/zkctl/zkctl/pkg/install/transport"
)

func TestLogTail(t *testing.T) {
	host := transport.Local("here", nil)
	file := filepath.Join(t.TempDir(), "zookeeper.log")
	tail := NewLogTail(LogSource{File: file})
	write := func(name, text string) {
		t.Helper()
		f, err := os.OpenFile(name, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
		must(t, err)
		if _, err := f.WriteString(text); errors.Join(err, f.Close()) != nil {
			t.Fatal(err)
		}
	}
	next := func(want string) {
		t.Helper()
		got, err := tail.Next(t.Context(), host, "zk1")
		if err != nil || string(got) != want {
			t.Errorf("%q, %v; want %q", got, err, want)
		}
	}
	next("") // there is no file yet
	write(file, "first\n")
	next("first\n")
	next("")
	write(file, "second\nhalf a ")
	next("second\n")
	write(file, "line\nbefore\n")
	must(t, os.Rename(file, filepath.Join(filepath.Dir(file), "zookeeper-1.log")))
	write(file, "after\nin")
	next("half a line\nbefore\nafter\n")
	write(file, "complete\n")
	next("incomplete\n")
	must(t, os.Truncate(file, 0))
	next("")
	write(file, "new\n")
	next("new\n")
	must(t, os.WriteFile(file, []byte("a\n"), 0o644)) // truncated and written between two calls
	next("")
	next("a\n")

	other := NewLogTail(LogSource{File: file}) // begins at the end
	tail = other
	next("")
	write(file, "newer\n")
	next("newer\n")
}
