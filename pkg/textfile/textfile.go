// Package textfile decodes text files as editors and Windows save them, and finds characters that
// look like ASCII characters but are different.
// It serves only zkctl's commands.
package textfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Decode returns the content of a file without a byte order mark and without the Ctrl-Z at the end
// of a DOS file. It converts UTF-16 and UTF-32 to UTF-8, and recognizes UTF-16 also without a mark.
// It returns all other bytes unchanged, including those of legacy code pages.
func Decode(raw []byte) []byte { return bytes.TrimSuffix(decode(raw), []byte("\x1a")) }

func decode(raw []byte) []byte {
	e := encodingOf(raw)
	raw = raw[e.mark:]
	if e.unit == 1 {
		return raw
	}
	if e.unit == 4 {
		return utf32(raw, e.order)
	}
	units := make([]uint16, 0, len(raw)/2)
	for ; len(raw) >= 2; raw = raw[2:] {
		units = append(units, e.order.Uint16(raw))
	}
	return []byte(string(utf16.Decode(units)))
}

// encoding is how a file stores its text.
type encoding struct {
	mark  int // length of the byte order mark
	unit  int // 1 for UTF-8 and legacy code pages, 2 for UTF-16, 4 for UTF-32
	order order
}

// order is the order of the bytes in a unit.
type order interface {
	binary.ByteOrder
	binary.AppendByteOrder
}

func encodingOf(raw []byte) encoding {
	switch {
	case bytes.HasPrefix(raw, []byte("\xef\xbb\xbf")):
		return encoding{3, 1, nil}
	case bytes.HasPrefix(raw, []byte("\xff\xfe\x00\x00")):
		return encoding{4, 4, binary.LittleEndian}
	case bytes.HasPrefix(raw, []byte("\x00\x00\xfe\xff")):
		return encoding{4, 4, binary.BigEndian}
	case bytes.HasPrefix(raw, []byte("\xff\xfe")):
		return encoding{2, 2, binary.LittleEndian}
	case bytes.HasPrefix(raw, []byte("\xfe\xff")):
		return encoding{2, 2, binary.BigEndian}
	case len(raw) >= 4 && raw[0] != 0 && raw[1] == 0 && raw[2] != 0 && raw[3] == 0:
		return encoding{0, 2, binary.LittleEndian}
	case len(raw) >= 4 && raw[0] == 0 && raw[1] != 0 && raw[2] == 0 && raw[3] != 0:
		return encoding{0, 2, binary.BigEndian}
	}
	return encoding{0, 1, nil}
}

func utf32(raw []byte, order binary.ByteOrder) []byte {
	var out []byte
	for ; len(raw) >= 4; raw = raw[4:] {
		out = utf8.AppendRune(out, rune(order.Uint32(raw)))
	}
	return out
}

// A Sign is a character that is easily mistaken for another one, or invisible.
type Sign struct {
	Rune  rune
	Plain string // the ASCII characters that it looks like; "" if it is invisible
}

// String describes the sign for a message.
func (s Sign) String() string {
	switch {
	case s.Plain == "":
		return fmt.Sprintf("an invisible character (U+%04X)", s.Rune)
	case s.Plain == " ":
		return fmt.Sprintf("a space that is not the ASCII one (U+%04X)", s.Rune)
	}
	return fmt.Sprintf("%c (U+%04X), which is not the ASCII %s", s.Rune, s.Rune, s.Plain)
}

// Lookalike returns the first character in text that looks like an ASCII character but is
// different.
func Lookalike(text string) (Sign, bool) {
	for _, r := range text {
		if plain, ok := plainOf(r); ok {
			return Sign{r, plain}, true
		}
	}
	return Sign{}, false
}

// Plain replaces each sign that [Lookalike] finds by the ASCII characters that it looks like.
func Plain(text string) string {
	if _, ok := Lookalike(text); !ok {
		return text
	}
	var b strings.Builder
	for _, r := range text {
		if plain, ok := plainOf(r); ok {
			b.WriteString(plain)
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// plainOf returns the ASCII characters that r looks like. It knows full-width forms, typographic
// quotes and dashes, typographic spaces, and characters without width.
func plainOf(r rune) (string, bool) {
	switch {
	case r < 0x80:
		return "", false
	case r >= 0xff01 && r <= 0xff5e:
		return string(r - 0xff01 + '!'), true
	case unicode.Is(unicode.Zs, r):
		return " ", true
	case r == 0xad || unicode.Is(unicode.Cf, r):
		return "", true
	}
	switch r {
	case '‘', '’', '‚', '‛', '′', '´':
		return "'", true
	case '“', '”', '„', '‟', '″', '«', '»':
		return `"`, true
	case '‐', '‑', '‒', '–', '—', '―', '−':
		return "-", true
	case '∶', '꞉', '︰', '﹕':
		return ":", true
	case '\u037e', '﹔':
		return ";", true
	case '、', '،':
		return ",", true
	case '。':
		return ".", true
	case '…':
		return "...", true
	case '⁄', '∕':
		return "/", true
	}
	return "", false
}
