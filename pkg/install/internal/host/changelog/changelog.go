// Package changelog appends to and reads changes.log, the file in which each host records who changed it. The caller
// formats the lines.
package changelog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/host/lock"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// The name and the limits of the file.
const (
	Name    = "changes.log"
	MaxSize = 2 << 20         // the file is renamed to changes.log.1 when it is larger
	pause   = 2 * time.Second // entries wait at most so long for the next change, to save round trips
	Grace   = 10 * time.Second
)

// File returns the path of a server's changes.log.
func File(v inventory.Server) string { return path.Join(v.Paths.LogDir, Name) }

// Script appends standard input to changes.log in the directory $1 with the script $3. With $2=create it creates
// the directory if necessary. The server's account can write there. Root must therefore not open a file in it, which
// could be a symbolic link: the remaining arguments run the same script as that account. They are not used if the
// directory belongs to the current user, as when the account does not exist yet.
const Script = `[ -d "$1" ] || { [ "$2" = create ] && mkdir -p -- "$1"; } || exit 3
[ -O "$1" ] && exec /bin/sh -c "$3" sh "$1" "$4"
shift 4; exec "$@"`

// appendScript appends standard input to changes.log in the directory $1. If the file has more than $2 bytes, or is
// left from an installation as another user, it first becomes changes.log.1.
const appendScript = `cd -- "$1" || exit 1
umask 027
if [ -e changes.log ]; then
  size=$(wc -c 2>/dev/null <changes.log) || size=$2
  [ "$size" -lt "$2" ] && [ -w changes.log ] || mv -f changes.log changes.log.1
fi
cat >>changes.log`

// A Page has the entries of a run that are not on their host yet. It may be used concurrently.
type Page struct {
	Host driver.Host
	Now  func() time.Time

	mu      sync.Mutex
	servers []inventory.Server // whose files have entries of this run
	waiting []line
	written time.Time
}

type line struct {
	v    inventory.Server
	text []byte
}

// Add adds a line for the file of a server.
func (page *Page) Add(v inventory.Server, text []byte) {
	page.mu.Lock()
	defer page.mu.Unlock()
	page.waiting = append(page.waiting, line{v, text})
	if !slices.ContainsFunc(page.servers, func(o inventory.Server) bool { return o.Name == v.Name }) {
		page.servers = append(page.servers, v)
	}
}

// Servers returns the servers for which lines were added.
func (page *Page) Servers() []inventory.Server {
	page.mu.Lock()
	defer page.mu.Unlock()
	return slices.Clone(page.servers)
}

// Write writes the waiting entries to the host, unless it did so a moment ago and last is false.
// Entries that cannot be written wait for the next call: the directory may not exist yet.
func (page *Page) Write(ctx context.Context, last bool) (err error) {
	page.mu.Lock()
	defer page.mu.Unlock()
	if !last && lock.Passed(page.written, page.Now()) < pause {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), Grace)
	defer cancel()
	for len(page.waiting) > 0 {
		v, text, n := page.waiting[0].v, []byte(nil), 0
		for n < len(page.waiting) && page.waiting[n].v.Name == v.Name {
			text = append(text, page.waiting[n].text...)
			n++
		}
		if err = Append(ctx, page.Host, v, text, last); err != nil {
			break
		}
		page.waiting = page.waiting[n:]
	}
	page.written = page.Now()
	return err
}

// Append appends text to the file of a server. It creates the directory only if create is true.
func Append(ctx context.Context, h driver.Host, v inventory.Server, text []byte, create bool) error {
	dir, size, missing := v.Paths.LogDir, strconv.Itoa(MaxSize), "keep"
	if create {
		missing = "create"
	}
	argv := transport.Script("record the change", Script, dir, missing, appendScript, size)
	argv = append(argv, h.As(v, transport.Script("record the change", appendScript, dir, size))...)
	_, err := h.Conn.Run(ctx, transport.Command{Argv: argv, Stdin: bytes.NewReader(text), Dir: "/", Brief: true})
	return err
}

// ReadScript prints the last $2 lines of the files $3 and $4 in the directory $1.
const ReadScript = `[ -d "$1" ] || exit 0
cd -- "$1" || exit 1
for f in "$3" "$4"; do [ ! -e "$f" ] || [ -r "$f" ] || { echo "$f: permission denied" >&2; exit 1; }; done
for f in "$3" "$4"; do [ ! -e "$f" ] || cat "$f"; done | tail -n "$2"`

// Tail returns the last lines of a file and of its predecessor in the same directory, oldest first.
func Tail(ctx context.Context, host transport.Host, dir, former, name string, last int) ([]byte, error) {
	res, err := host.Run(ctx, transport.Command{Argv: transport.Script("read the history", ReadScript, dir, strconv.Itoa(last), former, name), Reads: true})
	return res.Stdout, err
}

// Open opens a changes.log on this machine, like appendScript. Root does not follow a symbolic link that the server's
// account could have made.
func Open(file string) (*os.File, error) {
	for {
		f, err := os.OpenFile(file, os.O_APPEND|os.O_CREATE|os.O_WRONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0o640)
		if err != nil {
			return nil, err
		}
		info, err := f.Stat()
		if err == nil && !info.Mode().IsRegular() {
			err = fmt.Errorf("%s is not a regular file", file)
		}
		if err == nil && info.Size() == 0 && os.Geteuid() == 0 {
			err = giveLikeFolder(f)
		}
		if err == nil && info.Size() < MaxSize {
			return f, nil
		}
		if err = errors.Join(err, f.Close()); err == nil {
			err = os.Rename(file, file+".1")
		}
		if err != nil {
			return nil, err
		}
	}
}

// giveLikeFolder gives a file to the owner of its directory.
func giveLikeFolder(f *os.File) error {
	info, err := os.Stat(filepath.Dir(f.Name()))
	if err != nil {
		return err
	}
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return f.Chown(int(st.Uid), int(st.Gid))
	}
	return nil
}
