package trees

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/acl"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
)

// tarOf returns a tar file with the given names and contents. A name with a slash at the end is a directory.
func tarOf(t testing.TB, files ...string) []byte {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for i := 0; i < len(files); i += 2 {
		h := &tar.Header{Name: files[i], Mode: 0o600, Size: int64(len(files[i+1])), Typeflag: tar.TypeReg}
		if strings.HasSuffix(files[i], "/") {
			h.Typeflag = tar.TypeDir
		}
		testutil.Must(t, w.WriteHeader(h))
		_, err := io.WriteString(w, files[i+1])
		testutil.Must(t, err)
	}
	testutil.Must(t, w.Close())
	return b.Bytes()
}

const head = `{"zkctlExport": 1, "znodes": [` + "\n"

func TestBadFiles(t *testing.T) {
	for _, c := range []struct {
		name, text, want string
	}{
		{"empty", "", "f is empty"},
		{"other JSON", `{"a": 1}`, `f:1: "a" is unknown here`},
		{"a list", `[]`, "f:1: this is no export"},
		{"no znodes", `{"zkctlExport": 1}`, "f:1: this is no export"},
		{"later format", `{"zkctlExport": 2, "znodes": []}`, "f:1: this is format 2"},
		{"cut off", head + `{"path": "/"},`, "f:2: unexpected end"},
		{"missing comma", head + `{"path": "/"}` + "\n" + `{"path": "/a"}]}`, "f:3: invalid character"},
		{"not UTF-8", head + "{\"path\": \"/\xff\"}]}", "f:2: this is not UTF-8"},
		{"unknown field", head + `{"path": "/", "dta": "x"}]}`, `f:2: json: unknown field "dta"`},
		{"object as data", head + `{"path": "/", "data": {"size": 3}}]}`, `f:2: "data" must be text in quotes`},
		{"text as ACL", head + `{"path": "/", "acl": "world:anyone:r"}]}`, `f:2: "acl" must be a list in brackets`},
		{"a znode alone", `{"path": "/db", "data": "x"}`, `f:1: this is no export of zkctl: want {"zkctlExport": 1`},
		{"negative counter", head + `{"path": "/", "counter": -1}]}`, "f:2: /: the counter -1 is not between"},
		{"deep path", head + `{"path": "` + strings.Repeat("/a", 30000) + `"}]}`, `f:2: the path "/a/a/a`},
		{"no path", head + `{"data": "x"}]}`, `f:2: the znode has no "path"`},
		{"bad path", head + `{"path": "/"},` + "\n" + `{"path": "/a/"}]}`, `f:3: bad arguments: "/a/" is not a path`},
		{"twice", head + `{"path": "/a"},` + "\n" + `{"path": "/a"}]}`, "f:3: /a is there already, at f:2"},
		{"both kinds of data", head + `{"path": "/", "data": "x", "base64": ""}]}`, `f:2: / has both`},
		{"bad base64", head + `{"path": "/", "base64": "?"}]}`, `f:2: /: illegal base64`},
		{"bad ACL", head + `{"path": "/", "acl": ["world:anyone:x"]}]}`, `f:2: /: "world:anyone:x" has wrong permissions`},
		{"empty ACL", head + `{"path": "/", "acl": []}]}`, `f:2: /: an ACL needs at least one entry`},
		{"second list", `{"zkctlExport": 1, "znodes": [],` + "\n" + `"znodes": []}`, `f:2: "znodes" is there twice`},
		{"tar: outside", string(tarOf(t, "../x", "")), "f: ../x: it is outside"},
		{"tar: hidden", string(tarOf(t, ".x.swp", "")), "f: .x.swp: hidden files are no znodes"},
		{"tar: percent", string(tarOf(t, "a%b", "")), `f: a%b: "a%b" has a % without`},
		{"tar: twice", string(tarOf(t, "a", "", "%61", "")), "f: %61 is the same znode as a"},
		{"tar: file and value", string(tarOf(t, "a", "", "a/%value", "")), "f: a/%value is the same znode as a"},
		{"tar: two trees", string(tarOf(t, "a/%znodes.json", "{}", "b/%znodes.json", "{}")), "f: b/%znodes.json: there is a/%znodes.json, too"},
		{"tar: beside the tree", string(tarOf(t, "a/%znodes.json", `{"zkctlExport":1}`, "b/c", "")), "f: b/c: it is not in a"},
		{"tar: bad list", string(tarOf(t, "%znodes.json", `{"zkctlExport":1,"x":2}`)), `f: %znodes.json: json: unknown field "x"`},
	} {
		list, err := parse([]byte(c.text))

		if err == nil || !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%s: got %v and %d znodes, want the error %q", c.name, err, len(list), c.want)
		}
	}
}

// TestHandmadeTar reads what tar makes of an edited directory.
func TestHandmadeTar(t *testing.T) {
	list, err := parse(tarOf(t,
		"./", "", "./app/", "", "./app/.git/config", "x", "./app/%znodes.json", `{"zkctlExport":1,"acl":["world:anyone:r"],"acls":{"/b":["digest:u:h=:a"],"/gone":["ip:::1:r"]},"noData":["/n","/full"]}`,
		"./app/b", "1", "./app/d/", "", "./app/d/%value", "2", "./app/e/f", "3", "./app/n", "", "./app/full", "4"))
	testutil.Must(t, err)
	var got []string
	for _, e := range list {
		s := e.path + " " + string(e.data)
		if e.data == nil {
			s += "none"
		}
		if e.implied {
			s += " implied"
		}
		got = append(got, s)
		if want := map[bool]string{true: "digest:u:h=:a", false: "world:anyone:r"}[e.path == "/b"]; !e.implied && acl.Texts(e.acl)[0] != want {
			t.Errorf("%s has the ACL %v", e.path, e.acl)
		}
	}
	if want := []string{"/ none implied", "/b 1", "/d 2", "/e none implied", "/e/f 3", "/full 4", "/n none"}; !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

// FuzzParseExport writes what it could read, in both formats, and reads it again.
func FuzzParseExport(f *testing.F) {
	f.Add([]byte(head + `{"path": "/", "data": "a\nb"}, {"path": "/A/b%", "base64": "AP8="}, {"path": "/a", "acl": ["digest:u:h=:cdrwa"]}]}`))
	f.Add([]byte(`{"zkctlExport": 1, "from": "/x", "acl": ["ip:::1:r"], "znodes": [{"path": "/...", "data": ""}]}`))
	f.Add(tarOf(f, "a/", "", "a/%value", "1", "a/%2Eb", "2", "%znodes.json", `{"zkctlExport":1,"noData":["/"]}`))
	f.Add(tarOf(f, strings.Repeat("x", 200)+"%+/y", "1", "pax%3A", ""))
	f.Fuzz(func(t *testing.T, data []byte) {
		list, err := parse(data)
		if err != nil {
			return
		}
		var text, archive bytes.Buffer
		j, err := newJSONExporter(&text, "/")
		testutil.Must(t, err)
		for _, x := range []exporter{j, newTarExporter(&archive, "/")} {
			for _, e := range list {
				if e.acl == nil {
					e.acl = client.WorldACL()
				}
				testutil.Must(t, x.add(e))
			}
			testutil.Must(t, x.end())
		}
		for _, written := range [][]byte{text.Bytes(), archive.Bytes()} {
			again, err := parse(written)
			if err != nil {
				t.Fatalf("%v\n%q", err, written)
			}
			if !slices.EqualFunc(list, again, func(a, b *entry) bool {
				return a.path == b.path && bytes.Equal(a.data, b.data) && (a.data == nil) == (b.data == nil) && sameACL(a.acl, b.acl) && a.counter == b.counter
			}) {
				t.Fatalf("the znodes differ after writing them:\n%q", written)
			}
		}
	})
}

func parse(data []byte) ([]*entry, error) { return parseExport("f", data, 1<<20) }

func TestTooManyImpliedParents(t *testing.T) {
	var list []*entry
	for i := range maxImplied/20 + 1 {
		list = append(list, &entry{path: fmt.Sprintf("/%d%s", i, strings.Repeat("/a", 20)), at: "f"})
	}
	if _, err := arrange(list); err == nil || !strings.Contains(err.Error(), "too many parents") {
		t.Errorf("got %v", err)
	}
}

func TestZerosAreNoExport(t *testing.T) {
	if _, err := readUpTo(nil, "/dev/zero", 1<<20); err == nil || !strings.Contains(err.Error(), "begins with zeros") {
		t.Errorf("got %v", err)
	}
}
