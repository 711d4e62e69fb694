package ensemble

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/txn"
)

// StartWithCounter writes the first files of an idle standalone server and starts it. It has a znode below the root, whose
// next sequential child gets a number that would take hours to reach.
func (e *Ensemble) StartWithCounter(path string, next int32) {
	e.t.Helper()
	data, logs := filepath.Join(e.Dir(1), "zkdata"), filepath.Join(e.Dir(1), "zkdatalog")
	e.check(os.MkdirAll(logs, 0o755))
	s, err := storage.Open(storage.Options{DataDir: data, LogDir: logs})
	e.check(err)
	_, err = s.Recover(e.t.Context())
	e.check(err)
	for i, x := range []*txn.Txn{
		{Header: txn.Header{Type: proto.OpCreate}, Body: &txn.Create{Path: path, ACL: proto.WorldAnyone(), ParentCVersion: 1}},
		{Header: txn.Header{Type: proto.OpCreate}, Body: &txn.Create{Path: path + "/last", ACL: proto.WorldAnyone(), ParentCVersion: next}},
		{Header: txn.Header{Type: proto.OpDelete}, Body: &txn.Delete{Path: path + "/last"}},
	} {
		x.Zxid = int64(i + 1)
		err = errors.Join(err, s.Append([]storage.Record{{Zxid: x.Zxid, Data: x.Append(nil)}}))
	}
	e.check(errors.Join(err, s.Close()))
	e.Restart(1)
	e.WaitAll()
}
