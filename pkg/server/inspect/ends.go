package inspect

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/zkctl/zkctl/internal/held"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// logScanner reads log files and collects findings about them.
type logScanner struct {
	ctx      context.Context
	fs       *held.Files
	files    Files
	logs     []string
	findings []Finding
	last     int64 // zxid of the last record that was read, of all files
}

// newLogScanner holds the files of a server that may be running, until the caller closes its fs. If a purge has just
// removed a log, it leaves out the earlier ones too.
func newLogScanner(ctx context.Context, files Files) (*logScanner, error) {
	e := &logScanner{ctx: ctx, fs: held.On(disk.OS{}), files: files, logs: files.Logs, findings: []Finding{}}
	for _, path := range files.Snapshots {
		_, _ = e.fs.Hold(path) // if it is needed, reading it reports the error
	}
	for i, path := range slices.Backward(files.Logs) {
		found, err := e.fs.Hold(path)
		if err != nil {
			e.fs.Close()
			return nil, fmt.Errorf("open log: %w", err)
		}
		if !found && i+1 < len(files.Logs) { // a purge never removes the newest
			e.logs = files.Logs[i+1:]
			e.add(Note, path, 0, removedMeanwhile, "")
			break
		}
	}
	return e, nil
}

const removedMeanwhile = "the file was removed just now, as by a purge"

// scan calls visit with the records of file i. It returns the end of the last readable record and
// the length of the file. Damage at the end becomes a finding; an error is one of the disk or of
// visit. If visit returns errSkip, scan ignores the rest of the file.
func (e *logScanner) scan(i int, visit func(at int64, rec storage.Record) error) (end, size int64, err error) {
	l, err := storage.OpenLogOn(e.fs, e.logs[i])
	if err != nil {
		return 0, 0, err
	}
	defer l.Close()
	err = eachRecordOf(e.ctx, l, func(at int64, rec storage.Record) error {
		err := visit(at, rec)
		if err == nil {
			e.last = rec.Zxid
		}
		return err
	})
	var d *storage.DamageError
	switch {
	case err == nil:
		err = e.checkEnd(l, e.logs[i])
	case errors.Is(err, errSkip):
		err = nil
	case errors.As(err, &d) && d.Path == e.logs[i]:
		err = e.addDamage(l, d, i)
	}
	return l.Offset(), l.Size(), err
}

// checkEnd adds a finding if a file has lost its end.
func (e *logScanner) checkEnd(l *storage.LogReader, path string) error {
	lost, err := l.CheckEnd()
	switch {
	case err != nil || lost == "":
	case l.Size() == l.Offset() && storage.ApacheWrote(e.fs, filepath.Dir(path)):
		e.add(Note, path, l.Offset(), "an Apache server has truncated the file", "")
	default:
		e.add(Damage, path, l.Offset(), "the file has lost its end: "+lost, adviceDamage)
	}
	return err
}

// checkNext checks a torn end of the previous file with the next record. Apache's servers also
// leave torn ends, but only where no transaction is lost.
func (e *logScanner) checkNext(zxid int64) {
	if len(e.findings) == 0 {
		return
	}
	f := &e.findings[len(e.findings)-1]
	if f.Grade != Note || f.What == removedMeanwhile || f.Zxid != Zxid(e.last) || zxid <= e.last || storage.Follows(e.last, zxid) {
		return
	}
	switch {
	case slices.ContainsFunc(e.files.Snapshots, func(path string) bool { return storage.Follows(parseFile(path).zxid, zxid) }): // from a leader
	case e.files.DataDir:
		f.Grade, f.Do = Damage, adviceDamage
		f.What += fmt.Sprintf("; transactions are missing: the next file goes on with %v", Zxid(zxid))
	default:
		f.Grade, f.Do = Unknown, AdviceDataDir
		f.What += fmt.Sprintf("; the next file goes on with %v, and %s", Zxid(zxid), mayBeCovered)
	}
}

// add adds a finding.
func (e *logScanner) add(g Grade, file string, at int64, what, do string) {
	e.findings = append(e.findings, Finding{Grade: g, File: file, Offset: at, Zxid: Zxid(e.last), What: what, Do: do})
}

// addUnknown adds a finding about a record with a valid checksum and invalid contents.
func (e *logScanner) addUnknown(file string, at int64, err error) {
	e.add(Damage, file, at, fmt.Sprintf("a record that no server up to 3.9 writes (%v)", err), adviceDamage)
}

// addEmpty adds a finding about a file without records.
func (e *logScanner) addEmpty(file string, size int64) {
	what := "the file holds no transaction"
	switch {
	case size == 0:
		what = "the file is empty"
	case size < 16:
		what = "the file is shorter than the header of a log"
	}
	e.add(Note, file, 0, what, "")
}

// errSkip lets scan ignore the rest of a file.
var errSkip = errors.New("skip the rest of the file")

// addDamage adds a finding about damage after the last readable record of file i.
func (e *logScanner) addDamage(l *storage.LogReader, d *storage.DamageError, i int) error {
	what := string(d.Flaw)
	if d.Flaw == storage.FlawHeader {
		what, do, err := describeForeign(e.fs, d.Path)
		e.add(Damage, d.Path, d.Offset, what, do)
		return err
	}
	newest, err := e.newest(i)
	switch {
	case err != nil:
		return err
	case !newest && (d.Flaw == storage.FlawShort || d.Flaw == storage.FlawMarker):
		e.add(Note, d.Path, d.Offset, what, "") // an Apache server may leave this; checkNext checks the next file
		return nil
	case !newest:
		e.add(Damage, d.Path, d.Offset, what+"; newer log files follow", adviceDamage)
		return nil
	}
	why, err := l.CheckTorn(d)
	switch {
	case err != nil:
		return err
	case why == "":
		e.add(Torn, d.Path, d.Offset, what, adviceTorn)
	default:
		e.add(Damage, d.Path, d.Offset, what+"; this is no torn end, since "+why, adviceDamage)
	}
	return nil
}

// newest reports whether no later file has a record.
func (e *logScanner) newest(i int) (bool, error) {
	for _, path := range e.logs[i+1:] {
		l, err := storage.OpenLogOn(e.fs, path)
		if err != nil {
			return false, err
		}
		_, err = l.Next()
		l.Close()
		if !errors.Is(err, io.EOF) {
			return false, nil // scan reports damage in it
		}
	}
	return true, nil
}

// describeForeign describes a file that does not start like a log.
func describeForeign(fsys disk.FS, path string) (what, do string, err error) {
	head, err := readHead(fsys, path)
	if err != nil {
		return "", "", err
	}
	switch {
	case bytes.HasPrefix(head, []byte("ZKSN")):
		return "it is a snapshot, not a transaction log", "zkctl snapshot dump " + shellquote.Path(path), nil
	case bytes.HasPrefix(head, []byte{0x1f, 0x8b}):
		return "it is compressed, which no server does to a log", "gunzip it first, or a snapshot: zkctl snapshot dump " + shellquote.Path(path), nil
	case bytes.HasPrefix(head, []byte("\x82SNAPPY\x00")):
		return "it is a compressed snapshot, not a transaction log", "zkctl snapshot dump " + shellquote.Path(path), nil
	}
	return string(storage.FlawHeader), adviceDamage, nil
}

// readHead reads the first bytes of a file.
func readHead(fsys disk.FS, path string) ([]byte, error) {
	f, err := fsys.OpenFile(path, 0, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b := make([]byte, 16)
	n, err := f.ReadAt(b, 0)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return b[:n], err
}

// eachRecordOf calls visit with every record and its offset.
func eachRecordOf(ctx context.Context, l *storage.LogReader, visit func(int64, storage.Record) error) error {
	for n := 0; ; n++ {
		at := l.Offset()
		rec, err := l.Next()
		if errors.Is(err, io.EOF) {
			return ctx.Err()
		}
		if err == nil && n%256 == 0 {
			err = ctx.Err()
		}
		if err == nil {
			err = visit(at, rec)
		}
		if err != nil {
			return err
		}
	}
}
