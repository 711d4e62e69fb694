package shell

import (
	"bytes"
	"compress/gzip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

func TestPrintValue(t *testing.T) {
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, _ = z.Write([]byte("big\nconfig"))
	_ = z.Close()
	for _, test := range []struct {
		name     string
		data     []byte
		options  string
		terminal bool
		want     string // "" for an error
	}{
		{"text", []byte("a\nb"), "", false, "a\nb\n"},
		{"no data", nil, "", false, "null\n"},
		{"empty data", []byte{}, "", false, "\n"},
		{"binary data in a file", []byte{0, 255, 10}, "", false, "\x00\xff\n"},
		{"control characters on a terminal", []byte("a\tb\x1b[2J\xff\r\nc"), "", true, "a\tb\\x1b[2J\\xff\nc\n"},
		{"text that changes the direction", []byte("a\u202eb"), "", true, "a\\u202eb\n"},
		{"raw", []byte("a"), "raw", false, "a"},
		{"base64", []byte("hi"), "b", false, "aGk=\n"},
		{"hexadecimal", []byte("hi"), "x", false, "00000000  68 69                                             |hi|\n"},
		{"JSON", []byte(`{"a":[1]}`), "indent", false, "{\n  \"a\": [\n    1\n  ]\n}\n"},
		{"not JSON", []byte(`a=1`), "indent", false, ""},
		{"gzip on a terminal", packed.Bytes(), "", true, "big\nconfig\n"},
		{"gzip in a file", packed.Bytes(), "", false, packed.String()},
		{"gzip on request", packed.Bytes(), "gunzip", false, "big\nconfig\n"},
		{"not gzip", []byte("a"), "gunzip", false, ""},
		{"damaged gzip", packed.Bytes()[:15], "gunzip", false, ""},
		{"two formats", []byte("a"), "b x", false, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			var out, messages bytes.Buffer
			a := command.Args{Options: make(map[string]string)}
			for option := range strings.FieldsSeq(test.options) {
				a.Options[option] = ""
			}
			err := printValue(&command.Session{Out: &out, Err: &messages, Terminal: test.terminal}, a, test.data)
			if (err != nil) != (test.want == "") || out.String() != test.want {
				t.Errorf("%q, %v; want %q", out.String(), err, test.want)
			}
		})
	}
}

func TestParseACL(t *testing.T) {
	for text, want := range map[string][]client.ACL{
		"world:anyone:cdrwa": {{Perms: client.PermAll, ID: client.ID{Scheme: "world", ID: "anyone"}}},
		"world:anyone:r,digest:ann:fTfrmGyVdDbMvUUXUcXMYMlnOPM=:rw": {{Perms: client.PermRead, ID: client.ID{Scheme: "world", ID: "anyone"}}, {Perms: client.PermRead | client.PermWrite, ID: client.ID{Scheme: "digest", ID: "ann:fTfrmGyVdDbMvUUXUcXMYMlnOPM="}}},
		"x509:CN=a,O=b:r":                  {{Perms: client.PermRead, ID: client.ID{Scheme: "x509", ID: "CN=a,O=b"}}},
		"auth::c":                          {{Perms: client.PermCreate, ID: client.ID{Scheme: "auth"}}},
		"world:anyone:":                    {{ID: client.ID{Scheme: "world", ID: "anyone"}}},
		"":                                 nil,
		"world:anyone":                     nil,
		"world:anyone:x":                   nil,
		"world:anyone:r,":                  {{Perms: client.PermRead, ID: client.ID{Scheme: "world", ID: "anyone"}}},
		",auth::c,,auth::r,,":              {{Perms: client.PermCreate, ID: client.ID{Scheme: "auth"}}, {Perms: client.PermRead, ID: client.ID{Scheme: "auth"}}},
		",":                                nil,
		"world:anyone:r,world,":            nil,
		"digest:user:password,auth::cdrwa": nil,
	} {
		if got, err := parseACL(text); (err != nil) != (want == nil) || !slices.Equal(got, want) {
			t.Errorf("%q: %v, %v; want %v", text, got, err, want)
		}
	}
}

func TestLimits(t *testing.T) {
	for text, want := range map[string]Limits{
		"count=5,bytes=-1": {5, -1, -1, -1}, // version 3.4
		"count=5,bytes=7=;byteHardLimit=9;countHardLimit=8": {5, 7, 8, 9},
		"nonsense": {-1, -1, -1, -1},
	} {
		if got := parseLimits([]byte(text)); got != want {
			t.Errorf("%s: %+v", text, got)
		}
		if got := parseLimits([]byte(want.String())); got != want {
			t.Errorf("%s: %+v", want, got)
		}
	}
}

func TestHistory(t *testing.T) {
	file := filepath.Join(t.TempDir(), "zkctl", "history")
	h, err := openHistory(file)
	testutil.Must(t, err)
	for _, line := range []string{"ls /", "ls /", "addauth digest ann:secret", " AddAuth digest ann:secret", "addatuh digest ann:secret", `"addauth" digest ann:secret`, " get /hidden", "addWatch /a", "get /a"} {
		testutil.Must(t, h.keep(line))
	}
	want := []string{"ls /", "addWatch /a", "get /a"}
	again, err := openHistory(file)
	if err != nil || !slices.Equal(again.lines, want) || !slices.Equal(h.lines, want) {
		t.Errorf("%q and %q, %v; want %q", h.lines, again.lines, err, want)
	}
	info, err := os.Stat(file)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the mode of the history is %v, %v", info.Mode(), err)
	}
	testutil.Must(t, os.WriteFile(file, []byte(strings.Repeat("ls /\n", 2*keptLines)+"get /last\n"), 0o600))
	if h, err = openHistory(file); err != nil || h.Len() != keptLines || h.At(0) != "get /last" {
		t.Errorf("a long history has %d lines, %v", h.Len(), err)
	}
	if data, err := os.ReadFile(file); err != nil || bytes.Count(data, []byte("\n")) != keptLines {
		t.Errorf("the file has %d lines, %v", bytes.Count(data, []byte("\n")), err)
	}
}

func TestComplete(t *testing.T) {
	c := &completer{shell: &Shell{commands: Commands()}}
	for line, want := range map[string]string{
		"getAllC":         "getAllChildrenNumber ",
		"getallc":         "getAllChildrenNumber ",
		"lsx":             "lsx",
		"get --ind":       "get --indent ",
		"help who":        "help whoami ",
		"deleteall --y":   "deleteall --yes ",
		"get /a --gun":    "get /a --gunzip ",
		`set /a "x --gun`: `set /a "x --gun`,
	} {
		if got := c.complete(line); got != want {
			t.Errorf("%q: %q, want %q", line, got, want)
		}
	}
}
