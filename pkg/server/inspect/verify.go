package inspect

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/zkctl/zkctl/internal/logwalk"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// Grade is the severity of a finding.
type Grade string

// The grades.
const (
	Note    Grade = "note"    // unusual, but harmless
	Torn    Grade = "torn"    // the next start of a server cuts it; nothing acknowledged is lost
	Unknown Grade = "unknown" // a gap that a snapshot may cover; it takes the data directory to tell
	Damage  Grade = "damage"  // a server refuses to start, or has lost transactions
)

// Finding describes a problem at one place.
type Finding struct {
	Grade  Grade  `json:"grade"`
	File   string `json:"file"`
	Offset int64  `json:"offset"`         // in the file, in bytes
	Zxid   Zxid   `json:"zxid,omitempty"` // of the last valid record before that place; 0x0 if there is none
	What   string `json:"what"`
	Do     string `json:"do,omitempty"`
}

// String returns a line of text without the advice.
func (f Finding) String() string {
	place := ""
	switch {
	case f.Zxid != 0:
		place = fmt.Sprintf(" at offset %d, after zxid %v", f.Offset, f.Zxid)
	case f.Offset != 0:
		place = fmt.Sprintf(" at offset %d, before any transaction", f.Offset)
	}
	return fmt.Sprintf("%s: %s%s: %s", f.Grade, f.File, place, f.What)
}

// LogFile describes a verified log file.
type LogFile struct {
	File    string `json:"file"`
	Records int64  `json:"records"`
	First   Zxid   `json:"first"` // zxids; 0x0 in a file without records
	Last    Zxid   `json:"last"`
	End     int64  `json:"end"`     // end of the last record, in bytes
	Bytes   int64  `json:"bytes"`   // of the file
	Digests int64  `json:"digests"` // number of records with a digest of the tree
}

// LogReport is the result of VerifyLogs.
type LogReport struct {
	Files    []LogFile    `json:"files"`
	Digests  *DigestCheck `json:"digest_check,omitempty"` // absent if they were not to be compared
	Findings []Finding    `json:"findings"`
}

// VerifyOptions configure VerifyLogs.
type VerifyOptions struct {
	NoDigests bool     // skip the digests, which need the tree in memory
	ReplayOn  []string // the snapshots for the digests, if not those of the files
}

// Worst returns the highest grade of the findings, or "" if there are none.
func (r *LogReport) Worst() Grade { return Worst(r.Findings) }

// Worst returns the highest grade in a list, or "" if it is empty.
func Worst(list []Finding) Grade {
	for _, g := range []Grade{Damage, Unknown, Torn, Note} {
		if slices.ContainsFunc(list, func(f Finding) bool { return f.Grade == g }) {
			return g
		}
	}
	return ""
}

// verifier checks a history that spans several files.
type verifier struct {
	*logScanner
	report   LogReport
	started  bool // there was a record
	digest   *digestCheck
	recorded logwalk.Record
}

// VerifyLogs reads log files completely. It checks the checksums, the contents of the records, that
// no transactions are missing, and the digests of the tree, by replaying the log on a snapshot. The
// files of a directory must form one history, except for gaps that a snapshot covers; files given
// by name need not. An error is one of the disk; problems of the files are in the report.
func VerifyLogs(ctx context.Context, files Files, o VerifyOptions) (*LogReport, error) {
	scanner, err := newLogScanner(ctx, files)
	if err != nil {
		return nil, err
	}
	defer scanner.fs.Close()
	v := &verifier{logScanner: scanner}
	v.recorded, _ = files.recorded(v.fs) // the logs can be checked without it
	if !o.NoDigests {
		if o.ReplayOn != nil {
			files.Snapshots = o.ReplayOn
		}
		v.digest = newDigestCheck(files, v.recorded)
	}
	for i, path := range v.logs {
		in := LogFile{File: path}
		var err error
		in.End, in.Bytes, err = v.scan(i, func(at int64, rec storage.Record) error { return v.record(&in, at, rec) })
		if err != nil {
			return nil, err
		}
		if n := len(v.findings); in.Records == 0 && (n == 0 || v.findings[n-1].File != path) {
			v.addEmpty(path, in.Bytes)
		}
		v.report.Files = append(v.report.Files, in)
	}
	if v.digest != nil {
		v.report.Digests = v.digest.result()
	}
	v.report.Findings = v.findings
	return &v.report, nil
}

// record checks a record.
func (v *verifier) record(in *LogFile, at int64, rec storage.Record) error {
	if in.Records == 0 {
		in.First = Zxid(rec.Zxid)
		v.checkName(in, at)
	}
	v.checkOrder(in, at, rec.Zxid)
	x, err := txn.Decode(rec.Data)
	switch {
	case err != nil:
		v.addUnknown(in.File, at, err)
	case x.Digest != nil:
		in.Digests++
	}
	if err == nil && v.digest != nil {
		if err := v.digest.record(v.logScanner, in.File, at, x); err != nil {
			return err
		}
	}
	in.Records++
	in.Last, v.started = Zxid(rec.Zxid), true
	return nil
}

// AdviceDataDir is the remedy for a gap that cannot be judged.
const AdviceDataDir = "run it again with both directories: the dataDir of zoo.cfg, and then its dataLogDir"

const (
	mayBeCovered = "only the data directory shows whether a snapshot has the transactions in between"
	adviceTorn   = "nothing: the server cuts it at its next start"
	adviceDamage = "in an ensemble: zkctl server rejoin --config zoo.cfg --yes; a server alone: restore a backup, or zkctl txnlog cut at the last good zxid and lose what follows"
)

func (v *verifier) checkName(in *LogFile, at int64) {
	kind, zxid := storage.ParseName(filepath.Base(in.File))
	if kind == storage.KindLog && zxid != int64(in.First) {
		v.add(Note, in.File, at, fmt.Sprintf("the file is named after %v, but starts with %v", Zxid(zxid), in.First), "")
	}
}

// checkOrder compares a zxid with the previous one.
func (v *verifier) checkOrder(in *LogFile, at, zxid int64) {
	sameHistory := v.files.Dir || in.Records > 0
	switch {
	case !v.started || !sameHistory || v.recorded.Follows(v.last, zxid):
	case zxid == v.last:
		v.add(Note, in.File, at, fmt.Sprintf("zxid %v occurs twice", Zxid(zxid)), "")
	case zxid < v.last:
		v.add(Damage, in.File, at, fmt.Sprintf("zxids go back from %v to %v", Zxid(v.last), Zxid(zxid)), adviceDamage)
	case v.coveredBySnapshot(zxid):
		v.add(Note, in.File, at, fmt.Sprintf("zxids go on with %v after %v; a snapshot has the transactions in between", Zxid(zxid), Zxid(v.last)), "")
	case !v.files.DataDir:
		v.add(Unknown, in.File, at, fmt.Sprintf("zxids go on with %v after %v; %s", Zxid(zxid), Zxid(v.last), mayBeCovered), AdviceDataDir)
	default:
		v.add(Damage, in.File, at, fmt.Sprintf("transactions are missing between %v and %v", Zxid(v.last), Zxid(zxid)), adviceDamage)
	}
}

// coveredBySnapshot reports whether a snapshot has everything before zxid, as after a server copied
// its state from a leader.
func (v *verifier) coveredBySnapshot(zxid int64) bool {
	for _, path := range v.files.Snapshots {
		_, at := storage.ParseName(filepath.Base(path))
		if (at >= zxid || v.recorded.Follows(at, zxid)) && storage.VerifySnapshotOn(v.fs, path) == nil {
			return true
		}
	}
	return false
}
