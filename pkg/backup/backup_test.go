package backup

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/server/inspect"
)

// sample is a snapshot of an Apache ZooKeeper server.
const sample = "../server/storage/testdata/apache-3.9/version-2/snapshot.a"

var noon = time.Date(2026, 12, 22, 12, 0, 0, 0, time.UTC)

func write(t testing.TB, dir string, m Manifest) string {
	t.Helper()
	path, _, err := Write(t.Context(), dir, sample, m)
	testutil.Must(t, err)
	return path
}

func atLeast(zxid int64) func(Manifest) (int64, error) {
	return func(Manifest) (int64, error) { return zxid, nil }
}

func TestWriteAndRead(t *testing.T) {
	dir := t.TempDir()
	path := write(t, dir, Manifest{Ensemble: "shop", Time: noon, Server: "zk2", Version: "v1"})
	if want := filepath.Join(dir, "shop-20261222T120000Z-a.tar.gz"); path != want {
		t.Errorf("written to %s, not to %s", path, want)
	}
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
	m, err := Verify(t.Context(), path)
	if err != nil || m.Format != 1 || m.Zxid != 10 || m.Epoch != 0 || m.Ensemble != "shop" || m.Server != "zk2" || !m.Time.Equal(noon) || m.Znodes < 5 || m.Bytes() < 1000 {
		t.Errorf("%+v, %v", m, err)
	}
	to := t.TempDir()
	_, snapshot, err := Extract(t.Context(), path, to, atLeast(0))
	testutil.Must(t, err)
	if d, err := inspect.Diff(t.Context(), sample, snapshot, inspect.Filter{}); err != nil || d.Added != 0 || d.Changed != 1 || d.Removed != 1 ||
		len(d.SessionsAdded) != 0 || len(d.SessionsRemoved) != 1 {
		t.Errorf("the snapshot must lack only the session and its ephemeral znode: %+v, %v", d, err)
	}
	if _, later, err := Extract(t.Context(), path, t.TempDir(), atLeast(0x20)); err != nil || filepath.Base(later) != "snapshot.20" {
		t.Errorf("with a later zxid: %s, %v", later, err)
	}
	testutil.WantEntries(t, dir, 1)
}

// A write that fails leaves no file.
func TestWriteOfDamagedSnapshot(t *testing.T) {
	text, err := os.ReadFile(sample)
	testutil.Must(t, err)
	text[200] ^= 1
	snapshot, dir := filepath.Join(t.TempDir(), "snapshot.a"), t.TempDir()
	testutil.Must(t, os.WriteFile(snapshot, text, 0o600))
	if _, _, err = Write(t.Context(), dir, snapshot, Manifest{Ensemble: "shop", Time: noon}); !errors.Is(err, ErrDamaged) {
		t.Errorf("wrote a damaged snapshot: %v", err)
	}
	testutil.WantEntries(t, dir, 0)
}

// Every damage is an error that names the file.
func TestDamage(t *testing.T) {
	whole := testutil.ReadFile(t, write(t, t.TempDir(), Manifest{Ensemble: "shop", Time: noon}))
	path := filepath.Join(t.TempDir(), "shop.tar.gz")
	check := func(what string, b []byte) {
		t.Helper()
		testutil.Must(t, os.WriteFile(path, b, 0o600))
		if _, err := Verify(t.Context(), path); !errors.Is(err, ErrDamaged) || !strings.HasPrefix(err.Error(), path) {
			t.Errorf("%s: %v", what, err)
		}
	}
	for at := 0; at < len(whole); at += 61 {
		if at >= 3 && at < 10 { // gzip's header has a time and a system, which do not matter
			continue
		}
		flipped := bytes.Clone(whole)
		flipped[at] ^= 4
		check("a bit flipped", flipped)
		check("cut off", whole[:at])
	}
	check("the last byte missing", whole[:len(whole)-1])
	check("a text", []byte("hello"))
}

// archived returns an archive with these members, each given by its name and its content.
func archived(t testing.TB, members ...string) []byte {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for i := 0; i < len(members); i += 2 {
		testutil.Must(t, w.WriteHeader(&tar.Header{Name: members[i], Size: int64(len(members[i+1])), Mode: 0o600}))
		_, err := w.Write([]byte(members[i+1]))
		testutil.Must(t, err)
	}
	testutil.Must(t, w.Close())
	return b.Bytes()
}

func pressed(t testing.TB, b []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err := w.Write(b)
	testutil.Must(t, err)
	testutil.Must(t, w.Close())
	return out.Bytes()
}

const emptyFile = `{"format":1,"zxid":"0xa","files":[{"name":"snapshot.a","bytes":0,"sha256":"e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"}]}`

func TestOtherArchives(t *testing.T) {
	for _, tc := range []struct {
		name, want string
		members    []string
	}{
		{"nothing", "its end is missing", nil},
		{"another file", `starts with "a.txt"`, []string{"a.txt", "x"}},
		{"no JSON", "manifest.json: invalid character", []string{"manifest.json", "x"}},
		{"a later format", "use a newer zkctl", []string{"manifest.json", `{"format":2}`}},
		{"no files", "does not describe one snapshot", []string{"manifest.json", `{"format":1}`}},
		{"a path", "instead of the snapshot of 0xa", []string{"manifest.json", strings.Replace(emptyFile, "snapshot.a", "../snapshot.a", 1)}},
		{"another zxid", "instead of the snapshot of 0xb", []string{"manifest.json", strings.Replace(emptyFile, "0xa", "0xb", 1)}},
		{"no snapshot", "its end is missing", []string{"manifest.json", emptyFile}},
		{"another snapshot", `it has "snapshot.b" with 0 bytes`, []string{"manifest.json", emptyFile, "snapshot.b", ""}},
		{"another length", `it has "snapshot.a" with 1 bytes`, []string{"manifest.json", emptyFile, "snapshot.a", "x"}},
		{"one more file", `it also has "b"`, []string{"manifest.json", emptyFile, "snapshot.a", "", "b", ""}},
		{"an empty snapshot", "snapshot.a", []string{"manifest.json", emptyFile, "snapshot.a", ""}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			path := testutil.TempFile(t, "b.tar.gz", string(pressed(t, archived(t, tc.members...))))
			if _, err := Verify(t.Context(), path); err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("got %v, want %s", err, tc.want)
			}
		})
	}
}

func TestPrune(t *testing.T) {
	dir := t.TempDir()
	var ours []string
	for i := range 4 {
		ours = append(ours, write(t, dir, Manifest{Ensemble: "shop", Time: noon.Add(time.Duration(i) * time.Hour)}))
	}
	others := []string{
		write(t, dir, Manifest{Ensemble: "shop-eu", Time: noon.Add(-time.Hour)}),
		filepath.Join(dir, "shop-20200101T000000Z-a.tar.gz"), // a renamed backup
		filepath.Join(dir, "shop-20200102T000000Z-a.tar.gz"), // no backup
		filepath.Join(dir, "notes.txt"),
	}
	text := testutil.ReadFile(t, ours[0])
	for i, text := range [][]byte{text, []byte("x"), []byte("x")} {
		testutil.Must(t, os.WriteFile(others[i+1], text, 0o600))
	}
	list, err := List(dir)
	if err != nil || len(list) != 7 || list[0].Error == "" || list[1].Ensemble != "shop-eu" || list[6].File != ours[3] {
		t.Errorf("%+v, %v", list, err)
	}
	for _, tc := range []struct {
		newest string
		keep   int
		want   []string
	}{
		{ours[3], 4, nil},
		{ours[3], 2, ours[:2]},
		{ours[2], 1, ours[3:]}, // the clock went back: the one that was written last stays
	} {
		if got, err := Prune(dir, tc.newest, tc.keep); err != nil || !slices.Equal(got, tc.want) {
			t.Errorf("keep %d: deleted %v instead of %v, %v", tc.keep, got, tc.want, err)
		}
	}
	for _, path := range append(others, ours[2]) {
		if _, err := os.Stat(path); err != nil {
			t.Error(err)
		}
	}
}

// FuzzVerify checks that any archive is a valid backup or gets an error, and that it writes no other file.
func FuzzVerify(f *testing.F) {
	file, err := os.Open(write(f, f.TempDir(), Manifest{Ensemble: "shop", Time: noon}))
	testutil.Must(f, err)
	defer file.Close()
	packed, err := gzip.NewReader(file)
	testutil.Must(f, err)
	whole, err := io.ReadAll(packed)
	testutil.Must(f, err)
	f.Add(whole)
	f.Add(archived(f, "manifest.json", emptyFile, "snapshot.a", ""))
	f.Fuzz(func(t *testing.T, b []byte) {
		dir := t.TempDir()
		path, to := filepath.Join(dir, "b.tar.gz"), filepath.Join(dir, "to")
		testutil.Must(t, errors.Join(os.WriteFile(path, pressed(t, b), 0o600), os.Mkdir(to, 0o700)))
		m, _, err := Extract(t.Context(), path, to, atLeast(0))
		if err == nil && m.Znodes < 1 {
			t.Errorf("accepted %+v", m)
		}
		testutil.WantEntries(t, dir, 2)
	})
}

// Ensembles with the same name do not delete or overwrite each other's backups, nor those without an id.
func TestPruneKeepsOtherIDs(t *testing.T) {
	dir := t.TempDir()
	var files []string
	for _, id := range []string{"", "aaaaaaaaaaaaaaaa", "bbbbbbbbbbbbbbbb"} {
		files = append(files, write(t, dir, Manifest{Ensemble: "zookeeper", EnsembleID: id, Time: noon}))
	}
	newest := write(t, dir, Manifest{Ensemble: "zookeeper", EnsembleID: "bbbbbbbbbbbbbbbb", Time: noon.Add(time.Hour)})
	deleted, err := Prune(dir, newest, 1)
	if list, _ := List(dir); err != nil || len(deleted) != 1 || deleted[0] != files[2] || len(list) != 3 {
		t.Errorf("deleted %q of %q and left %d: %v", deleted, files, len(list), err)
	}
}

func TestPruneKeepsLaterEpochs(t *testing.T) {
	dir := t.TempDir()
	givenUp := write(t, dir, Manifest{Ensemble: "shop", Time: noon})
	_, snapshot, err := Extract(t.Context(), givenUp, t.TempDir(), atLeast(9<<32))
	testutil.Must(t, err)
	_, _, err = Write(t.Context(), dir, snapshot, Manifest{Ensemble: "shop", Time: noon.Add(-time.Hour)})
	testutil.Must(t, err)
	if got, err := Prune(dir, givenUp, 1); err != nil || len(got) != 0 {
		t.Errorf("deleted %v, %v", got, err)
	}
}
