package support

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"flag"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/targz"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

var update = flag.Bool("update", false, "rewrite testdata/README.txt")

// unpack returns the files of an archive, in their order.
func unpack(t *testing.T, archive string) (names []string, texts map[string]string) {
	t.Helper()
	texts = make(map[string]string)
	for _, f := range targz.Files(t, archive) {
		if !filepath.IsLocal(f.Name) || f.Typeflag != tar.TypeReg || f.Mode != 0o600 {
			t.Errorf("%q, type %c, mode %o", f.Name, f.Typeflag, f.Mode)
		}
		names = append(names, f.Name)
		texts[f.Name] = f.Text
	}
	return names, texts
}

func newBundle(t *testing.T) *Bundle {
	t.Helper()
	b, err := New(t.TempDir())
	testutil.Must(t, err)
	t.Cleanup(func() {
		if err := b.Remove(); err != nil {
			t.Error(err)
		}
	})
	return b
}

// The table of contents comes first, and says what each file is, what was masked and what is missing.
func TestContents(t *testing.T) {
	b := newBundle(t)
	at := time.Date(2026, 12, 23, 3, 12, 0, 0, time.UTC)
	b.Contents = Contents{Ensemble: "shop", Time: at, Since: at.Add(-24 * time.Hour), Command: "zkctl support-bundle -i hosts.yaml", Version: "v1.0.0"}
	testutil.Must(t, b.Text("hosts/zk1/zoo.cfg", "configuration", Settings, "tickTime=2000\nssl.keyStore.password=Secret-12\n"))
	testutil.Must(t, b.Text("doctor.txt", "what is wrong: zkctl doctor", Prose, "no findings\n"))
	testutil.Must(t, b.Text("events.txt", "what happened: zkctl events", Prose, ""))
	testutil.Must(t, b.Text("hosts/zk1/words/srvr.txt", "answer to srvr", Prose, "Mode: leader\n"))
	testutil.Must(t, b.Text("hosts/zk1/words/conf.txt", "answer to conf", Prose, "clientPort=2181\n"))
	testutil.Must(t, b.Add("hosts/zk1"+logName, "log of the server, with rotated files", Prose, func(w io.Writer) (string, error) {
		_, err := io.WriteString(w, strings.Repeat("x", 5000)+" Secret-12\n")
		return "only the end of zookeeper.log", err
	}))
	b.Lacks("zk2", "files of the host", errors.New("no route\nto host"))
	file := filepath.Join(t.TempDir(), "zkctl-support-shop.tar.gz")
	size, err := b.Save(file)
	testutil.Must(t, err)
	info, err := os.Stat(file)
	if err != nil || info.Size() != size || info.Mode().Perm() != 0o600 {
		t.Errorf("%v %v, want %d bytes", info, err, size)
	}
	names, texts := unpack(t, file)
	want := []string{"README.txt", "doctor.txt", "hosts/zk1/server.log", "hosts/zk1/words/conf.txt", "hosts/zk1/words/srvr.txt", "hosts/zk1/zoo.cfg"}
	for i := range want {
		want[i] = "zkctl-support-shop/" + want[i]
	}
	if !slices.Equal(names, want) {
		t.Errorf("%q\nwant %q", names, want)
	}
	for name, text := range texts {
		if strings.Contains(text, "Secret-12") {
			t.Errorf("%s has the password", name)
		}
	}
	testutil.Golden(t, *update, "testdata/README.txt", texts["zkctl-support-shop/README.txt"])
	if got, want := b.Summary(), "findings, status, configuration, logs, four-letter words of 1 server, in 6 files"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	if _, err := b.Save(file); !errors.Is(err, fs.ErrExist) {
		t.Errorf("the file is replaced: %v", err)
	}
}

func TestSafeNames(t *testing.T) {
	for name, want := range map[string]string{
		"zk1": "zk1", "zk1.example.com": "zk1.example.com", "../../etc": "_.._.._etc", "/abs": "_abs", `a\b:c*`: "a_b_c_", "": "_", ".": "_", "..": "_",
		"con": "_con", "NUL.txt": "_NUL.txt", "a. ": "a._", "x.": "x", "-rf": "_-rf", "zürich": "z_rich", "[::1]:2181": "___1__2181", strings.Repeat("a", 300): strings.Repeat("a", 100),
	} {
		if got := SafeName(name); got != want {
			t.Errorf("%q becomes %q, want %q", name, got, want)
		}
	}
	if got := SafeNames([]string{"a:1", "a_1", "A_1", "b"}); !slices.Equal(got, []string{"a_1", "a_1_2", "A_1_3", "b"}) {
		t.Errorf("%q", got)
	}
}

// TestLogs reads rotated logs of this machine: only what is new enough, and only the end if there is too much.
func TestLogs(t *testing.T) {
	dir := t.TempDir()
	now := time.Now()
	line := func(age time.Duration, text string) string {
		return "time=" + now.Add(-age).UTC().Format("2006-01-02T15:04:05.000Z") + " msg=" + text + "\n"
	}
	write := func(name string, age time.Duration, text string) {
		t.Helper()
		file := filepath.Join(dir, name)
		testutil.Must(t, errors.Join(os.WriteFile(file, []byte(text), 0o600), os.Chtimes(file, now.Add(-age), now.Add(-age))))
	}
	var packed bytes.Buffer
	zip := gzip.NewWriter(&packed)
	_, err := io.WriteString(zip, line(50*time.Hour, "too-old")+line(20*time.Hour, "packed"))
	testutil.Must(t, err)
	testutil.Must(t, zip.Close())
	write("zookeeper.log.3", 48*time.Hour, line(49*time.Hour, "older"))
	write("zookeeper.log.2.gz", 19*time.Hour, packed.String())
	write("zookeeper.log.1", 9*time.Hour, line(10*time.Hour, "rotated")+"a second line\n")
	write("zookeeper.log", 0, line(time.Hour, "current"))
	write("zookeeper-h1.out", 30*time.Minute, "undated\n")
	write("zookeeper_audit.log", 0, line(time.Hour, "audit"))
	p := Place{Name: "zk1", Folder: "hosts/zk1", Log: filepath.Join(dir, "zookeeper.log"), Patterns: []string{"zookeeper.log", "zookeeper.log.*", "zookeeper*.log", "zookeeper*.out"}}
	for name, c := range map[string]struct {
		most int64
		want []string
		note string
	}{
		"all": {1 << 20, []string{"==> zookeeper.log.2.gz <==", "packed", "==> zookeeper.log.1 <==", "rotated", "a second line", "==> zookeeper-h1.out <==", "undated", "==> zookeeper.log <==", "current"}, ""},
		"cut": {98, []string{"==> zookeeper.log.1 <==", "a second line", "==> zookeeper-h1.out <==", "undated", "==> zookeeper.log <==", "current"}, "only the end of zookeeper.log.1; zookeeper.log.2.gz is left out"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBundle(t)
			testutil.Must(t, b.Logs(t.Context(), transport.Local("zk1", nil), p, now.Add(-24*time.Hour), c.most))
			if len(b.Files) != 1 || b.Files[0].Note != c.note {
				t.Fatalf("%+v", b.Files)
			}
			text := testutil.ReadFile(t, b.Files[0].temp)
			var got []string
			for l := range strings.Lines(string(text)) {
				_, msg, found := strings.Cut(strings.TrimSpace(l), "msg=")
				if !found {
					msg = strings.TrimSpace(l)
				}
				got = append(got, msg)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%q\nwant %q", got, c.want)
			}
		})
	}
}
