package install

import (
	"context"
	"path"
	"strconv"
	"strings"
	"sync"

	"github.com/zkctl/zkctl/internal/epoch"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// Files in version-2 that begin with an epoch. The last one also means that the server has no vote.
const (
	acceptedEpochFile = "acceptedEpoch"
	currentEpochFile  = "currentEpoch"
	rejoinFile        = "zkctl.rejoin"
)

// readEpoch reads one of the epoch files of a server. The epoch is 0 if the file is missing or has no number.
func (m *machine) readEpoch(ctx context.Context, v inventory.Server, name string) (int64, error) {
	text, err := readIfExists(ctx, m.host, path.Join(v.Paths.DataDir, "version-2", name))
	line, _, _ := strings.Cut(string(text), "\n")
	if n, parseErr := strconv.ParseInt(strings.TrimSpace(line), 10, 32); parseErr == nil {
		return n, err
	}
	return 0, err
}

// sharedEpoch is the epoch that all servers of one run get. It is chosen when the first of them needs it.
type sharedEpoch struct {
	s     *Session
	known int64

	once sync.Once
	next int64
	err  error
}

func (e *sharedEpoch) get(ctx context.Context) (int64, error) {
	e.once.Do(func() { e.next, e.err = e.s.nextEpoch(ctx, e.known) })
	return e.next, e.err
}

// nextEpoch returns an epoch above known and above those on all connected hosts. Call it when the servers are stopped.
func (s *Session) nextEpoch(ctx context.Context, known int64) (int64, error) {
	for _, v := range s.servers {
		m := s.machineOf(v.Name)
		if m == nil {
			continue
		}
		v = m.installed(v)
		files, err := m.readData(ctx, dataDirs(v))
		known = max(known, epoch.Of(files.zxid))
		for _, name := range []string{acceptedEpochFile, currentEpochFile, rejoinFile} {
			if err == nil {
				var n int64
				n, err = m.readEpoch(ctx, v, name)
				known = max(known, n)
			}
		}
		if err != nil {
			return 0, &problem.Problem{Op: "read the epoch of", On: v.Name, Err: err}
		}
	}
	return epoch.Next(ctx, known)
}
