package inventory_test

import (
	"encoding/binary"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/zkctl/zkctl/internal/testutil"
)

const savedHosts = "# Ours\nname: orders\nssh:\n  user: ops # a comment\nhosts:\n  - {name: zk1, address: 10.0.0.1}\n  - {name: zk2, address: 10.0.0.2, id: 7}\nconfig:\n  snapCount: 5000\n"

// encoded returns text in UTF-16 with a byte order mark.
func encoded(text string, order binary.AppendByteOrder) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

// TestSavedByEditors reads an inventory in the encodings that Windows and common editors use.
func TestSavedByEditors(t *testing.T) {
	want := resolve(t, savedHosts)
	windows := strings.ReplaceAll(savedHosts, "\n", "\r\n")
	for name, text := range map[string]string{
		"byte order mark": "\ufeff" + windows, "UTF-16LE": encoded(windows, binary.LittleEndian), "UTF-16BE": encoded(windows, binary.BigEndian),
		"old Mac": strings.ReplaceAll(savedHosts, "\n", "\r"), "end of a DOS file": windows + "\x1a", "no line end": strings.TrimSpace(savedHosts),
		"blanks at the ends": strings.ReplaceAll(savedHosts, "\n", "  \n"), "document marks": "---\n" + savedHosts + "...\n",
		"a comment in a legacy code page": strings.Replace(savedHosts, "Ours", "Donn\xe9es \x93zk\x94 \xc4\xe3", 1),
	} {
		t.Run(name, func(t *testing.T) {
			if got := resolve(t, text); !reflect.DeepEqual(got, want) {
				t.Errorf("got %+v", got)
			}
		})
	}
}

// TestOtherEncodings checks that the error for an unsupported encoding names the line.
func TestOtherEncodings(t *testing.T) {
	for name, c := range map[string]struct{ old, new, want string }{
		"a value": {"ops", "op\xe9ra", "hosts.yaml:4:9: this text is not valid UTF-8\n    4 |   user: op\ufffdra # a comment\n      |         ^ save the file as UTF-8\n1 fault in the inventory"},
		"a key":   {"snapCount", "snap\xe9", "hosts.yaml:9:3: this text is not valid UTF-8\n    9 |   snap\ufffd: 5000\n      |   ^ save the file as UTF-8\n1 fault in the inventory"},
	} {
		_, err := parse(t, strings.Replace(savedHosts, c.old, c.new, 1))
		if err == nil || err.Error() != c.want {
			t.Errorf("%s: got\n%v", name, err)
		}
	}
}

// TestLookalikes checks the warnings about characters in values that only look like ASCII.
func TestLookalikes(t *testing.T) {
	inv, err := parse(t, "hosts: [{address: a}]\nssh: {user: “ops”}\nconfig:\n  superUser: ops–1\n  ssl.keyStore.password: “a”\n")
	testutil.Must(t, err)
	var got []string
	for _, w := range inv.Warnings {
		got = append(got, w.Position.String()+": "+w.Message)
	}
	want := []string{`hosts.yaml:2:13: ssh.user has “ (U+201C), which is not the ASCII "`, "hosts.yaml:4:14: config.superUser has – (U+2013), which is not the ASCII -"}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %q", got)
	}
}
