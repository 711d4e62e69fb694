package ui

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"slices"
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
	inList  bool   // pending is within an array, whose elements are printed one by one
}

// Write prints the values and the elements of arrays that are complete. They end with a line.
func (s *yamlStream) Write(b []byte) (int, error) {
	s.pending = append(s.pending, b...)
	for more := bytes.Contains(b, []byte("\n")); more; {
		s.pending = bytes.TrimLeft(s.pending, " ,\n")
		n, err := s.print(s.pending[:bytes.LastIndexByte(s.pending, '\n')+1])
		if err != nil {
			return 0, err
		}
		s.pending, more = s.pending[n:], n > 0
	}
	return len(b), nil
}

// print prints the first part of the lines, and returns its length. That is 0 if it is not complete.
func (s *yamlStream) print(lines []byte) (int, error) {
	switch {
	case s.inList && bytes.HasPrefix(lines, []byte("]")):
		s.inList = false
		return 1, nil
	case !s.inList && bytes.HasPrefix(lines, []byte("[\n")):
		s.inList = true
		_, err := io.WriteString(s.w, "---\n")
		return 1, err
	}
	var value json.RawMessage
	d := json.NewDecoder(bytes.NewReader(lines))
	err := d.Decode(&value)
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return 0, nil
	case err != nil:
	case s.inList:
		value = slices.Concat([]byte("["), value, []byte("]"))
		err = PrintYAML(s.w, value)
	default:
		if _, err = io.WriteString(s.w, "---\n"); err == nil {
			err = PrintYAML(s.w, value)
		}
	}
	return int(d.InputOffset()), err
}
