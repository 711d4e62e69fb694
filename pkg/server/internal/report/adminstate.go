package report

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/zkctl/zkctl/internal/epoch"
	"github.com/zkctl/zkctl/pkg/server/admin"
	"github.com/zkctl/zkctl/pkg/server/pipeline"
	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// fileTime returns the modification time of a file, in seconds since the Unix epoch.
func fileTime(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.ModTime().Unix()
}

// snapshot writes a snapshot and sends it, unless only the file is requested
// (Commands.java, SnapshotCommand).
func (a *adminServer) snapshot(r admin.Request) admin.Response {
	s := a.w.s
	switch {
	case !s.Config.Admin.SnapshotEnabled:
		return admin.Response{Status: http.StatusServiceUnavailable, Error: "Snapshot command is disabled (admin.snapshot.enabled)"}
	case !a.snapshots.Allow(time.Now()):
		s.Metrics.SnapshotsLimited.Inc()
		return limited(a.snapshots.Every)
	}
	r.OwnTime()
	if kept := s.InMemory(); kept != nil {
		return snapshotFromMemory(r, kept)
	}
	info, err := s.Pipeline.TakeSnapshot()
	if err != nil && s.Store.Check() != nil { // the server is about to notice it, too
		if tree, digest, err := s.Pipeline.Frozen(); err == nil {
			return snapshotFromMemory(r, &MemoryCopy{s.Store, tree, digest})
		}
	}
	if err != nil {
		s.Log.Error("cannot write the requested snapshot", "err", err)
		return admin.Response{Status: http.StatusInternalServerError, Error: err.Error()}
	}
	if err := a.viewer(r.HTTP).mayAct(); err != nil { // a znode may have been protected meanwhile
		return admin.Response{Status: http.StatusForbidden, Error: admin.ErrNotAuthorized.Error()}
	}
	out := admin.Response{Header: snapshotHeader(info.Zxid, info.Size)}
	if r.Query.Get("streaming") == "false" {
		return out
	}
	f, err := os.Open(info.Path)
	if err != nil {
		return admin.Response{Status: http.StatusInternalServerError, Error: err.Error()}
	}
	out.Stream, out.Size = f, info.Size
	return out
}

func snapshotHeader(zxid, size int64) map[string]string {
	return map[string]string{"last_zxid": fmt.Sprintf("0x%x", uint64(zxid)), "snapshot_size": strconv.FormatInt(size, 10)}
}

// snapshotFromMemory sends the tree of a server whose files are gone. It writes no file.
func snapshotFromMemory(r admin.Request, kept *MemoryCopy) admin.Response {
	if r.Query.Get("streaming") == "false" {
		return admin.Response{Status: http.StatusServiceUnavailable, Error: "the server's files are gone, so it writes no snapshot; leave out streaming=false to receive one"}
	}
	stream, size, err := kept.stream()
	if err != nil {
		return admin.Response{Status: http.StatusInternalServerError, Error: err.Error()}
	}
	return admin.Response{Header: snapshotHeader(kept.Tree.Zxid(), size), Stream: stream, Size: size}
}

// forSession returns a command that closes something of the session with the id in the argument session. Apache has no
// such commands.
func forSession(name string, closes func(id int64) error) admin.Command {
	return admin.Command{Name: name, NeedsServer: true, Post: true, Restricted: true, Run: func(r admin.Request) admin.Response {
		id, err := strconv.ParseUint(r.Query.Get("session"), 0, 64)
		if err != nil {
			return admin.Response{Status: http.StatusBadRequest, Error: name + " needs the argument session, such as session=0x100000fe64a0001"}
		}
		switch err := closes(int64(id)); {
		case errors.Is(err, pipeline.ErrNoSession):
			return admin.Response{Status: http.StatusNotFound, Error: err.Error()}
		case errors.Is(err, pipeline.ErrLocalSession):
			return admin.Response{Status: http.StatusConflict, Error: err.Error()}
		case err != nil:
			return admin.Response{Status: http.StatusServiceUnavailable, Error: err.Error()}
		}
		return admin.Response{Data: admin.Object{{Name: "session_id", Value: int64(id)}}}
	}}
}

// maxShedBody limits the body of shed_connections, in bytes.
const maxShedBody = 4 << 10

// shedConnections disconnects a part of this server's clients, so that they spread over the ensemble
// (Commands.java, ShedConnectionsCommand).
func (a *adminServer) shedConnections(r admin.Request) admin.Response {
	var body struct {
		Percentage json.Number `json:"percentage"`
	}
	err := json.NewDecoder(io.LimitReader(r.Body, maxShedBody)).Decode(&body)
	percent, invalid := strconv.Atoi(body.Percentage.String())
	if err != nil || invalid != nil || percent < 0 || percent > 100 {
		return admin.Response{Status: http.StatusBadRequest, Error: `shed_connections needs a body with a whole number from 0 to 100, such as {"percentage": 25}`}
	}
	s, closed := a.w.s, 0
	for _, f := range s.Fronts {
		closed += f.Shed(percent)
	}
	s.Log.Info("connections were shed", "connections", closed, "percent", percent, "by", r.HTTP.RemoteAddr)
	return admin.Response{Data: admin.Object{{Name: "connections_shed", Value: closed}, {Name: "percentage_requested", Value: percent}}}
}

func limited(every time.Duration) admin.Response {
	return admin.Response{
		Status: http.StatusTooManyRequests,
		Error:  fmt.Sprintf("at most one in %s (admin.rateLimiterIntervalInMS)", every),
	}
}

// restore replaces the server's state by that of a snapshot (Commands.java,
// RestoreCommand). It changes nothing until the whole snapshot has been read, and its
// checksums and znodes have been verified. Unlike Apache's, it ends all sessions.
func (a *adminServer) restore(r admin.Request) admin.Response {
	s := a.w.s
	standalone, alone := s.Consensus.(*quorum.Standalone)
	switch {
	case !s.Config.Admin.RestoreEnabled:
		return admin.Response{Status: http.StatusServiceUnavailable, Error: "Restore command is disabled (admin.restore.enabled)"}
	case !alone:
		return admin.Response{Status: http.StatusServiceUnavailable, Error: "restore is for servers that stand alone: " +
			"in an ensemble the members would differ until the last one is restored; see docs/backup.md, Restore an ensemble"}
	case !a.restores.Allow(time.Now()):
		s.Metrics.RestoresLimited.Inc()
		return limited(a.restores.Every)
	}
	r.OwnTime()
	start := time.Now()
	zxid, err := s.restoreFrom(r.Context, r.Body, standalone)
	switch {
	case errors.Is(err, errNoBody):
		return admin.Response{Status: http.StatusBadRequest, Error: err.Error()}
	case err != nil:
		s.Metrics.RestoreErrors.Inc()
		s.Log.Error("nothing was restored", "err", err)
		return admin.Response{Status: http.StatusInternalServerError, Error: err.Error()}
	}
	s.Metrics.RestoreTime.Since(start)
	return admin.Response{Data: admin.Object{{Name: "last_zxid", Value: int64(zxid)}}}
}

var errNoBody = errors.New("the body must be a snapshot, as returned by the command snapshot")

func (s *Reporter) restoreFrom(ctx context.Context, body io.Reader, standalone *quorum.Standalone) (zab.Zxid, error) {
	dir, err := os.MkdirTemp(s.Config.DataDir, "restore-")
	if err != nil {
		return 0, fmt.Errorf("save the received snapshot: %w", err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, storage.SnapshotName(0))
	if err := saveTo(path, body); err != nil {
		return 0, err
	}
	t, info, err := storage.ReadSnapshotFile(path, tree.Options{ExtendedTypes: s.Config.ExtendedTypesEnabled})
	if err != nil {
		return 0, fmt.Errorf("the received snapshot is invalid: %w", err)
	}
	least := highest(t)
	if info.HasLast {
		least = max(least, info.LastZxid)
	}
	if info.HasDigest && info.DigestVersion == tree.DigestVersion && info.DigestZxid == info.LastZxid && info.Digest != t.Digest() {
		return 0, fmt.Errorf("the snapshot's znodes have digest 0x%x, but it says 0x%x", t.Digest(), info.Digest)
	}
	next, err := epoch.Next(ctx, max(epoch.Of(least), epoch.Of(s.Pipeline.LastZxid())))
	if err != nil {
		return 0, err
	}
	t.SetLastZxid(epoch.FirstZxid(next))
	t.KillSessions()
	return standalone.Restore(context.WithoutCancel(ctx), t, zab.Zxid(epoch.FirstZxid(next)))
}

// saveTo writes the received data to a file. It returns errNoBody if there is none.
func saveTo(path string, body io.Reader) error {
	f, err := os.Create(path)
	if err != nil {
		return fmt.Errorf("save the received snapshot: %w", err)
	}
	n, err := io.Copy(f, body)
	if err = errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("receive the snapshot: %w", err)
	}
	if n == 0 {
		return errNoBody
	}
	return nil
}

// highest returns the greatest zxid in the stats of all znodes.
func highest(t *tree.Tree) (zxid int64) {
	t.Snapshot().Walk(func(_ string, n *tree.Node) bool {
		st := n.Stat()
		zxid = max(zxid, st.Czxid, st.Mzxid, st.Pzxid)
		return true
	})
	return zxid
}

// A MemoryCopy is the state of a server whose files are gone.
type MemoryCopy struct {
	Store  *storage.Store
	Tree   storage.Snapshotter
	Digest *uint64
}

// countingWriter counts bytes.
type countingWriter int64

func (c *countingWriter) Write(p []byte) (int, error) {
	*c += countingWriter(len(p))
	return len(p), nil
}

// stream returns the tree as the contents of a snapshot file, and their length.
func (c *MemoryCopy) stream() (io.ReadCloser, int64, error) {
	var size countingWriter
	if err := storage.EncodeSnapshot(&size, c.Tree, c.Digest); err != nil {
		return nil, 0, err
	}
	r, w := io.Pipe()
	go func() { w.CloseWithError(storage.EncodeSnapshot(w, c.Tree, c.Digest)) }()
	return r, int64(size), nil
}
