package storage

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/zkctl/zkctl/internal/logwalk"
	"github.com/zkctl/zkctl/internal/wire/reach"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// A Surveyor finds the gaps in the history of a server, which may be running. It reads only the ends of the logs, and
// each of them once, so it does not see damage inside a file. It is not safe for concurrent use.
type Surveyor struct {
	FS              disk.FS
	DataDir, LogDir string // as in [Options]
	// Applied returns the last zxid of the running server, so that its current log need not be read. It may be nil.
	Applied func() int64

	ends map[NamedFile]int64
}

// Stretches returns those that begin with a snapshot from a zxid on, oldest first. It returns none if a file cannot be
// read, or if no snapshot leads to the newest log.
func (v *Surveyor) Stretches(from int64) (list []reach.Stretch) {
	dir := filepath.Join(v.DataDir, VersionDir)
	snapshots, _, err := List(v.FS, dir)
	logs, record, logErr := v.logs()
	if err != nil || logErr != nil {
		return nil
	}
	for _, snap := range snapshots {
		if n := len(list); snap.Zxid < from || n > 0 && snap.Zxid <= list[n-1].Last {
			continue
		}
		info, err := v.FS.Stat(filepath.Join(dir, snap.Name))
		if err != nil { // it was purged just now
			continue
		}
		s := reach.Stretch{First: snap.Zxid, Last: snap.Zxid, Since: info.ModTime.Add(time.Second).Truncate(time.Second).UTC()}
		for ; len(logs) > 0 && continues(s.Last, logs[0].first, record, snapshots); logs = logs[1:] {
			s.Last = max(s.Last, logs[0].last)
		}
		list = append(list, s)
	}
	if len(logs) > 0 {
		return nil
	}
	return list
}

// continues reports whether a log that begins with first leaves nothing out after last. Any epoch can follow any other,
// but a snapshot between the two has come from a leader.
func continues(last, first int64, record logwalk.Record, snapshots []NamedFile) bool {
	between := func(f NamedFile) bool { return last < f.Zxid && f.Zxid < first && int32(f.Zxid) != 0 }
	return first <= last || record.Follows(last, first) && !slices.ContainsFunc(snapshots, between)
}

// A logSpan is the first and the last zxid in a log.
type logSpan struct{ first, last int64 }

// logs returns the spans of the logs that have records.
func (v *Surveyor) logs() (spans []logSpan, record logwalk.Record, err error) {
	dir := filepath.Join(cmp.Or(v.LogDir, v.DataDir), VersionDir)
	_, logs, err := List(v.FS, dir)
	if err != nil {
		return nil, record, err
	}
	if record, err = Recorded(v.FS, filepath.Join(v.DataDir, VersionDir)); err != nil {
		return nil, record, err
	}
	ends := make(map[NamedFile]int64, len(logs))
	for i, f := range logs {
		last, known := v.ends[f]
		if f.Zxid == record.Log && v.Applied != nil {
			last = v.Applied()
		} else if !known {
			if last, err = lastInLog(v.FS, filepath.Join(dir, f.Name)); err != nil && !notExist(err) {
				return nil, record, err
			}
		}
		if f.Zxid != record.Log && (i+1 < len(logs) || record.Last >= f.Zxid) { // it is closed
			ends[f] = last
		}
		if last >= f.Zxid {
			spans = append(spans, logSpan{f.Zxid, last})
		}
	}
	v.ends = ends
	return spans, record, nil
}

// lastInLog returns the zxid of the last valid record of a log, or 0.
func lastInLog(fsys disk.FS, path string) (int64, error) {
	l, err := openLog(fsys, path)
	if err != nil {
		return 0, err
	}
	defer l.Close()
	if zxid, found, err := l.recordAtEnd(); found || err != nil {
		return zxid, err
	}
	for err == nil {
		_, err = l.skip()
	}
	if errors.Is(err, io.EOF) || errors.Is(err, ErrCorrupt) {
		err = nil
	}
	return l.last, err
}

// recordAtEnd looks for a short record with which the file ends, as one that was closed does.
func (l *LogReader) recordAtEnd() (zxid int64, found bool, err error) {
	from := max(l.size-readBuffer, 0)
	end := make([]byte, l.size-from)
	if _, err := l.file.ReadAt(end, from); err != nil && !errors.Is(err, io.EOF) {
		return 0, false, err
	}
	end = bytes.TrimRight(end, "\x00")
	for at := len(end) - recordExtra - minEntry; at >= 0; at-- {
		if int(binary.BigEndian.Uint32(end[at+8:])) == len(end)-at-recordExtra {
			if zxid, found, err = l.recordAt(from+int64(at), end[at:]); found || err != nil {
				return zxid, found, err
			}
		}
	}
	return 0, false, nil
}
