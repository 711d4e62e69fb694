package migrate

import (
	"reflect"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/apache/discover"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// A line that came back changed would not be found in its file, and would go on starting the old server.
func TestRecordKeepsBytes(t *testing.T) {
	const text = "zkServer.sh start # \xc6\xf4\xb6\xaf caf\xe9 \x95\\ é \ufffd \U0010fee9"
	record := func() Record {
		line := discover.Line{File: "/etc/rc.local", Text: text}
		return Record{Phase: Migrated, Paths: map[string]string{text: text},
			Old: discover.Installation{Argv: []string{text}, Env: []string{text}, Starters: []discover.Line{line}, Cleanups: []discover.Cleanup{{Line: line}}}}
	}
	h, v, written := transport.Local("zk1", nil), inventory.Server{Paths: inventory.Paths{ConfDir: t.TempDir()}}, record()
	testutil.Must(t, written.Write(t.Context(), h, v))
	read, err := Read(t.Context(), h, v)
	testutil.Must(t, err)
	if read.Note = ""; !reflect.DeepEqual(read, record()) || !reflect.DeepEqual(written, record()) {
		t.Errorf("wrote %#v\nread %#v", written, read)
	}
}
