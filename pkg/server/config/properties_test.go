package config

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/zkctl/zkctl/internal/testutil"
)

// TestPropertiesLikeJava compares the result with that of java.util.Properties for the same files.
func TestPropertiesLikeJava(t *testing.T) {
	inputs := testutil.Glob(t, "testdata/properties/*.in", 1)
	for _, in := range inputs {
		t.Run(filepath.Base(in), func(t *testing.T) {
			text := read(t, in)
			props, bad := ParseProperties(text)
			if len(bad) > 0 {
				t.Fatalf("invalid lines: %v", bad)
			}
			want := string(read(t, strings.TrimSuffix(in, ".in")+".golden"))
			if got := dump(props); got != want {
				t.Errorf("got:\n%swant:\n%s", got, want)
			}
		})
	}
}

var read = testutil.ReadFile

func dump(props []Property) string {
	last := map[string]string{}
	for _, p := range props {
		last[p.Key] = p.Value
	}
	var b strings.Builder
	for _, k := range slices.Sorted(maps.Keys(last)) {
		fmt.Fprintf(&b, "[%s]=[%s]\n", ascii(k), ascii(last[k]))
	}
	return b.String()
}

func ascii(s string) string {
	var b strings.Builder
	for _, u := range utf16.Encode([]rune(s)) {
		if u < 0x20 || u > 0x7e || u == '\\' {
			fmt.Fprintf(&b, "\\u%04x", u)
		} else {
			b.WriteByte(byte(u))
		}
	}
	return b.String()
}

func TestPropertyLineNumbers(t *testing.T) {
	props, bad := ParseProperties([]byte("# c\n\na=1\\\n  2\nb=\\u12G4\nc=\\u1\nd=4"))
	if want := "[{a 12 3} {d 4 7}]"; fmt.Sprint(props) != want {
		t.Errorf("got %v, want %s", props, want)
	}
	if len(bad) != 2 || bad[0].Line != 5 || bad[1].Line != 6 {
		t.Errorf("invalid lines: %v", bad)
	}
}

// FuzzProperties checks that line numbers increase and are in the file, and that the properties are
// the same after they are written and read again.
func FuzzProperties(f *testing.F) {
	inputs, _ := filepath.Glob("testdata/properties/*.in")
	for _, in := range inputs {
		text := testutil.ReadFile(f, in)
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		props, bad := ParseProperties(text)
		lines, last := strings.Count(string(text), "\n")+strings.Count(string(text), "\r")+1, 0
		for _, p := range props {
			if p.Line <= last || p.Line > lines {
				t.Fatalf("a property has line %d, after one with line %d; the file has %d lines", p.Line, last, lines)
			}
			last = p.Line
		}
		if len(bad) > 0 {
			return
		}
		var b strings.Builder
		for _, p := range props {
			fmt.Fprintf(&b, "%s=%s\n", escaped(p.Key), escaped(p.Value))
		}
		again, bad := ParseProperties([]byte(b.String()))
		if len(bad) > 0 || dump(again) != dump(props) {
			t.Fatalf("%q is written, and read again as %q", dump(props), dump(again))
		}
	})
}

func escaped(s string) string {
	var b strings.Builder
	for _, u := range utf16.Encode([]rune(s)) {
		fmt.Fprintf(&b, "\\u%04x", u)
	}
	return b.String()
}
