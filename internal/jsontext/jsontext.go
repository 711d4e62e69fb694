// Package jsontext writes JSON that people read too: it does not escape <, > and &.
package jsontext

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
)

// Encoder returns an encoder that writes one value on each line.
func Encoder(w io.Writer) *json.Encoder {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	return e
}

// Line returns a value on one line, with the newline.
func Line(value any) ([]byte, error) {
	var b bytes.Buffer
	err := Encoder(&b).Encode(value)
	return b.Bytes(), err
}

// Print writes a value with indentation, and without control characters.
func Print(w io.Writer, value any) error {
	var b strings.Builder
	e := Encoder(&b)
	e.SetIndent("", "  ")
	if err := e.Encode(value); err != nil {
		return err
	}
	_, err := Controls.WriteString(w, b.String())
	return err
}

// Controls escapes the control characters that encoding/json leaves in strings. Terminals act on them, and YAML refuses them.
var Controls = func() *strings.Replacer {
	var pairs []string
	for r := rune(0x7f); r < 0xa0; r++ {
		pairs = append(pairs, string(r), fmt.Sprintf(`\u%04x`, r))
	}
	return strings.NewReplacer(pairs...)
}()
