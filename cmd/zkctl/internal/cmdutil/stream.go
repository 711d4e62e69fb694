package cmdutil

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
)

// Structured reports whether the output is for programs: json or yaml.
func (o Output) Structured() bool { return o == OutputJSON || o == OutputYAML }

// Stream returns the writer for a command that prints one JSON value after another if the output is [Output.Structured].
// With -o yaml, it turns each value into a document.
func (o Output) Stream(w io.Writer) io.Writer {
	if o == OutputYAML {
		return &yamlStream{w: w}
	}
	return w
}

type yamlStream struct {
	w       io.Writer
	pending []byte // the beginning of a value
}

// Write prints the values that are complete. A value ends with a line.
func (s *yamlStream) Write(b []byte) (int, error) {
	s.pending = append(s.pending, b...)
	for bytes.HasSuffix(s.pending, []byte("\n")) {
		var value json.RawMessage
		d := json.NewDecoder(bytes.NewReader(s.pending))
		err := d.Decode(&value)
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			break
		}
		if err == nil {
			_, err = io.WriteString(s.w, "---\n")
		}
		if err == nil {
			err = PrintYAML(s.w, value)
		}
		if err != nil {
			return 0, err
		}
		s.pending = s.pending[d.InputOffset():]
	}
	return len(b), nil
}
