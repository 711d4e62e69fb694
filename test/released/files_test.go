package released

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
)

// TestReleasedFiles opens files that released versions wrote. Each version has
// a folder in testdata/files with the data and logs of a standalone server and
// of a member of a three-server ensemble. This member could not write its
// zoo.cfg, so it stored its member list in zkctl.members. All data in the files
// must still be there.
func TestReleasedFiles(t *testing.T) {
	versions := testutil.Glob(t, "testdata/files/*", 1)
	for _, from := range versions {
		t.Run(filepath.Base(from), func(t *testing.T) {
			same(t, "the inventory", filepath.Join(from, "hosts.json"), checkInventory(t, filepath.Join(from, "hosts.yaml")))
			now := decode(t, runLog(t))
			for _, line := range objects(t, filepath.Join(from, "run.json")) {
				if !slices.ContainsFunc(now, func(have map[string]any) bool { return holds(line, have) }) {
					t.Errorf("the log of a run has no line with\n%v\nbut\n%v", line, now)
				}
			}
			t.Run("alone", func(t *testing.T) { open(t, filepath.Join(from, "alone"), 1) })
			t.Run("member", func(t *testing.T) { open(t, filepath.Join(from, "member"), 3) })
		})
	}
}

// open reads a copy of a server's files, then starts n servers with it and
// reads all znodes as a client. Members of an ensemble differ only by their
// myid.
func open(t *testing.T, from string, n int) {
	dirs := make([]string, n)
	for i := range dirs {
		dirs[i] = t.TempDir()
		restore(t, from, dirs[i])
		save(t, filepath.Join(dirs[i], "zkdata", "myid"), fmt.Appendln(nil, i+1))
	}
	same(t, "zoo.cfg", from+".config.json", settings(t, dirs[0]))
	same(t, "the content", from+".json", dump(t, dirs[0]))

	network := networkOf(t, from)
	claim(t, network)
	run(t, network, dirs)
	c := connect(t, network)
	readAll(t, c, objects(t, from+".json"))
	gozk.Create(t, c, "/after", "", 0)
}

// readAll checks that a client reads every znode of a dump.
func readAll(t *testing.T, c *zk.Conn, dump []map[string]any) {
	t.Helper()
	for _, line := range dump {
		if path, ok := line["path"].(string); ok {
			delete(line, "kind") // clients do not get this field
			if got := znode(t, c, path); !holds(line, got) {
				t.Errorf("a client reads\n%v\nwhere there was\n%v", got, line)
			}
		}
	}
}

func networkOf(t *testing.T, from string) string {
	t.Helper()
	cfg := testutil.ReadFile(t, filepath.Join(from, "zoo.cfg"))
	return string(regexp.MustCompile(`127\.\d+\.\d+`).Find(cfg))
}

// restore reverts keep.
func restore(t *testing.T, from, to string) {
	t.Helper()
	must(t, os.CopyFS(to, os.DirFS(from)))
	must(t, fs.WalkDir(os.DirFS(to), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasPrefix(path, "zoo.cfg") {
			return err
		}
		text, err := os.ReadFile(filepath.Join(to, path))
		save(t, filepath.Join(to, path), bytes.ReplaceAll(text, []byte("DIR"), []byte(to)))
		return err
	}))
}

// znode returns what a client sees of a znode, with the field names of zkctl
// snapshot dump -o json.
func znode(t *testing.T, c *zk.Conn, path string) map[string]any {
	t.Helper()
	data, stat, err := c.Get(path)
	must(t, err)
	acl, _, err := c.GetACL(path)
	must(t, err)
	moment := func(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339Nano) }
	z := map[string]any{
		"ctime": moment(stat.Ctime), "mtime": moment(stat.Mtime), "owner": fmt.Sprintf("0x%x", max(stat.EphemeralOwner, 0)), // a negative owner marks a container or TTL znode
		"path": path, "data_bytes": float64(len(data)), "version": float64(stat.Version), "cversion": float64(stat.Cversion),
		"aversion": float64(stat.Aversion), "children": float64(stat.NumChildren), "czxid": fmt.Sprintf("0x%x", stat.Czxid),
		"mzxid": fmt.Sprintf("0x%x", stat.Mzxid), "pzxid": fmt.Sprintf("0x%x", stat.Pzxid),
	}
	if len(data) > 0 {
		z["data"] = base64.StdEncoding.EncodeToString(data)
	}
	var who []any
	for _, a := range acl {
		perms := ""
		for _, p := range []struct {
			bit    int32
			letter string
		}{{zk.PermCreate, "c"}, {zk.PermDelete, "d"}, {zk.PermRead, "r"}, {zk.PermWrite, "w"}, {zk.PermAdmin, "a"}} {
			if a.Perms&p.bit != 0 {
				perms += p.letter
			}
		}
		who = append(who, a.Scheme+":"+a.ID+":"+perms)
	}
	z["acl"] = who
	return z
}

// same fails the test unless got has everything that is in a file of JSON
// objects.
func same(t *testing.T, what, file string, got []byte) {
	t.Helper()
	old, now := objects(t, file), decode(t, got)
	if len(old) != len(now) {
		t.Errorf("%s: %d lines, and %d when it was written", what, len(now), len(old))
	}
	for i := range min(len(old), len(now)) {
		if !holds(old[i], now[i]) {
			t.Errorf("%s: it is\n%v\nand was\n%v", what, now[i], old[i])
		}
	}
}

func objects(t *testing.T, file string) []map[string]any {
	t.Helper()
	text := testutil.ReadFile(t, file)
	return decode(t, text)
}

// decode returns the objects of a JSON array, or of a text with one object after
// the other.
func decode(t *testing.T, text []byte) (all []map[string]any) {
	t.Helper()
	if bytes.HasPrefix(text, []byte("[")) {
		must(t, json.Unmarshal(text, &all))
		return all
	}
	for d := json.NewDecoder(bytes.NewReader(text)); d.More(); {
		var one map[string]any
		must(t, d.Decode(&one))
		all = append(all, one)
	}
	return all
}

// holds reports whether now has everything that old has. Objects may have
// additional fields.
func holds(old, now any) bool {
	switch old := old.(type) {
	case map[string]any:
		now, ok := now.(map[string]any)
		for key, value := range old {
			ok = ok && holds(value, now[key])
		}
		return ok
	case []any:
		now, ok := now.([]any)
		return ok && slices.EqualFunc(old, now, holds)
	}
	return reflect.DeepEqual(old, now)
}

func TestHolds(t *testing.T) {
	old := `{"path": "/a", "acl": ["world:anyone:r"], "at": {"version": 1}}`
	for now, want := range map[string]bool{
		old: true,
		`{"path": "/a", "acl": ["world:anyone:r"], "at": {"version": 1, "more": 2}, "new": null}`: true,
		`{"path": "/a", "acl": ["world:anyone:rw"], "at": {"version": 1}}`:                        false,
		`{"path": "/a", "acl": ["world:anyone:r", "ip:10.0.0.1:r"], "at": {"version": 1}}`:        false,
		`{"path": "/a", "acl": ["world:anyone:r"], "at": {"version": 2}}`:                         false,
		`{"path": "/a", "acl": ["world:anyone:r"], "at": 1}`:                                      false,
		`{"path": "/a", "at": {"version": 1}}`:                                                    false,
	} {
		if got := holds(decode(t, []byte(old))[0], decode(t, []byte(now))[0]); got != want {
			t.Errorf("%v for %s", got, now)
		}
	}
}
