package server

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/zkctl/zkctl/pkg/server/quorum"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
	"github.com/zkctl/zkctl/pkg/server/zab"
)

// history gives quorum access to old transactions in the log, for learners.
func (s *Server) history() quorum.History {
	return logHistory{s.store, s.cfg.SnapshotSizeFactor, filepath.Join(s.cfg.DataDir, storage.VersionDir)}
}

type logHistory struct {
	store  *storage.Store
	factor float64
	dir    string // the version-2 of dataDir
}

// EpochEnds returns the last zxids of the earlier epochs, for a learner that gets a snapshot. Earlier releases have noted
// only those after which a log file begins.
func (h logHistory) EpochEnds() []int64 {
	ends := slices.AppendSeq(h.store.EpochEnds(), maps.Values(storage.EpochStarts(disk.OS{}, h.dir)))
	slices.Sort(ends)
	return slices.Compact(ends)
}

// Past implements [quorum.History]. As in ZKDatabase.java, the limit is a share of the size
// of the latest snapshot; 0 means no limit, and less that learners always get a snapshot.
func (h logHistory) Past(zxid zab.Zxid) (quorum.HistoryReader, error) {
	if h.factor < 0 {
		return nil, fmt.Errorf("%w: snapshotSizeFactor is below 0", zab.ErrNotFromLog)
	}
	reader, err := h.store.OpenHistory(int64(zxid))
	if errors.Is(err, storage.ErrPurged) {
		err = fmt.Errorf("%w: %w", zab.ErrNotFromLog, err)
	}
	if err != nil {
		return nil, err
	}
	return historyReader{reader, int64(h.factor * float64(h.store.Stats().LastSnapshot.Size))}, nil
}

// A historyReader converts a [storage.HistoryReader] to a [quorum.HistoryReader].
type historyReader struct {
	*storage.HistoryReader
	limit int64
}

// Base implements [quorum.HistoryReader].
func (r historyReader) Base() zab.Zxid { return zab.Zxid(r.HistoryReader.Base()) }

// Limit implements [quorum.HistoryReader].
func (r historyReader) Limit() int64 { return r.limit }

// Next implements [quorum.HistoryReader].
func (r historyReader) Next() (zab.Proposal, error) {
	rec, err := r.HistoryReader.Next()
	return zab.Proposal{Zxid: zab.Zxid(rec.Zxid), Data: rec.Data}, err
}
