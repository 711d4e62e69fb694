package interop

import (
	"os"
	"testing"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/test/ensemble"
)

// Clients that accept read-only mode can read when only one of three servers is
// left. When the others are back, they can write again and still have their
// watches.
func TestReadOnlyClients(t *testing.T) {
	t.Run("kazoo", func(t *testing.T) {
		kazoo(t, "readonly").readOnly(t, "connected CONNECTED_RO\n")
	})
	t.Run("java", func(t *testing.T) {
		javaClient(t, "JavaReadOnly").readOnly(t, "connected CONNECTEDREADONLY\n")
	})
}

// readOnly runs the program with the last of three servers.
func (p program) readOnly(t *testing.T, connected string) {
	t.Helper()
	e := setup{config: settings{"localSessionsEnabled": "true", "readonlymode.enabled": "true"}}.start(t, ours, ours, ours)
	writer := openRaw(t, e.Addr(1), rawTimeout)
	writer.call(proto.OpCreate, createBody("/ro", []byte("x"), 0))
	e.WaitLevel()
	e.Kill(1)
	e.Kill(2)
	s := &sessionScript{t: t, e: e}
	ensemble.Eventually(t, "read-only mode", func() bool { return s.word(3, fourletter.Isro) == fourletter.ReadOnly })
	got := p.run(t, e, func(*os.Process) { e.RestartAll() })
	want := connected + "get x 0\nchildren [ro, zookeeper]\nnot in read-only mode\nset 1\nwatched\n"
	if p.args[0] == python {
		want = connected + "get x 0\nchildren ['ro', 'zookeeper']\nnot in read-only mode\nset 1\nwatched\n"
	}
	if got != want {
		t.Errorf("transcript:\n%s", difference(want, got))
	}
}
