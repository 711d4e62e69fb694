package inspect

import (
	"context"

	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// DumpOptions configure Dump and DumpSnapshot.
type DumpOptions struct {
	Filter Filter
	Data   bool // include the data of znodes
}

// Dump reads log files in order and calls visit with each transaction that the filter selects. It
// keeps one record in memory. It returns findings about unreadable parts: a torn end, which the
// newest file of a killed server may have, damage, or that there are no transactions.
// After damage it continues with the next file. An error is one of the disk or of visit.
func Dump(ctx context.Context, files Files, o DumpOptions, visit func(*Entry) error) ([]Finding, error) {
	ends, err := newLogScanner(ctx, files)
	if err != nil {
		return nil, err
	}
	defer ends.fs.Close()
	logs := ends.logs
	sizes, any := make([]int64, len(logs)), false
	for i, path := range logs {
		_, size, err := ends.scan(i, func(at int64, rec storage.Record) error {
			any = true
			ends.checkNext(rec.Zxid)
			if to := o.Filter.To; to != 0 && uint64(rec.Zxid) > uint64(to) {
				return errSkip // the zxids in a file increase
			}
			e, err := newEntry(path, at, rec, o.Data)
			if err != nil {
				ends.addUnknown(path, at, err)
				return nil
			}
			if !o.Filter.Match(&e) {
				return nil
			}
			return visit(&e)
		})
		if err != nil {
			return ends.findings, err
		}
		sizes[i] = size
	}
	if !any && len(ends.findings) == 0 {
		for i, path := range logs {
			ends.addEmpty(path, sizes[i])
		}
	}
	return ends.findings, nil
}

// eachRecordOn calls visit with every record of a file and its offset.
func eachRecordOn(ctx context.Context, fsys disk.FS, path string, visit func(int64, storage.Record) error) error {
	l, err := storage.OpenLogOn(fsys, path)
	if err != nil {
		return err
	}
	defer l.Close()
	return eachRecordOf(ctx, l, visit)
}
