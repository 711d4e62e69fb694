package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// versionDir returns a directory version-2 with these files.
func versionDir(t *testing.T, files map[string]string) string {
	dir := filepath.Join(t.TempDir(), "version-2")
	testutil.Must(t, os.Mkdir(dir, 0o700))
	for name, text := range files {
		testutil.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return dir
}

func TestOrigin(t *testing.T) {
	const one = "server.1=a:2888:3888:participant\nserver.3=c:2888:3888:observer\n"
	const two = one + "server.2=b:2888:3888:participant;0.0.0.0:2181\n"
	for name, c := range map[string]struct {
		files map[string]string
		want  Origin
	}{
		"Apache, standalone": {nil, Origin{Alone: true}},
		"Apache, a member":   {map[string]string{"currentEpoch": "1"}, Origin{}},
		"an older copy":      {map[string]string{"zkctl.origin": "database b\nalone\n", "zkctl.origin.copy": "database a\n"}, Origin{History: 0xb, Alone: true}},
		"only the copy":      {map[string]string{"zkctl.origin.copy": "database a\n"}, Origin{History: 0xa}},
		"set aside":          {map[string]string{"zkctl.origin.copy": "database a\n", "zkctl.rejoin": "1", "currentEpoch": "0"}, Origin{}},
		"one voter":          {map[string]string{"zkctl.origin": "database a\n--\n" + one + "\n--\n" + two}, Origin{History: 0xa, Voters: 1}},
		"two voters":         {map[string]string{"zkctl.origin": "database a\n--\n" + two + "\n--\n" + one}, Origin{History: 0xa, Voters: 2}},
	} {
		got, err := ReadOrigin(t.Context(), transport.Local("zk1", nil), versionDir(t, c.files))
		if err != nil || got != c.want {
			t.Errorf("%s: got %+v, %v; want %+v", name, got, err, c.want)
		}
	}
}

func TestListFindsNeededFiles(t *testing.T) {
	dir := versionDir(t, map[string]string{"snapshot.9": "", "snapshot.10": "", "log.1": "1", "log.a": "22", "log.20": "4444"})
	files, err := List(t.Context(), transport.Local("zk1", nil), []string{filepath.Dir(dir)})
	if err != nil || files.Newest.Name != "snapshot.10" || files.NewestZxid != 0x10 || files.Count != 2 {
		t.Fatalf("got %+v, %v", files, err)
	}
	for zxid, want := range map[int64]int64{0: 7, 0x11: 6, 0x20: 4} {
		if got := files.LogsFrom(zxid); got != want {
			t.Errorf("the logs from %#x have %d bytes, want %d", zxid, got, want)
		}
	}
}
