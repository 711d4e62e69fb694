package admin

import (
	"bufio"
	"fmt"
	"io"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// An Object is a JSON object whose members keep their order.
type Object []Member

// A Member has a name and a value: nil, bool, string, int, int32, int64, uint64, float64,
// Object, []Object, []string or []int64. Long answers use an iter.Seq of Member (an object), of
// Object or of string, which runs while the answer is sent.
type Member struct {
	Name  string
	Value any
}

// Add appends a member.
func (o *Object) Add(name string, value any) { *o = append(*o, Member{name, value}) }

// String formats the object like Jackson's pretty printer: each member on its own line, " :
// " between name and value, and arrays on one line, except for objects inside them.
func (o Object) String() string {
	var b strings.Builder
	_ = o.write(&b) // a Builder never fails
	return b.String()
}

func (o Object) write(to io.Writer) error {
	w := writer{b: bufio.NewWriter(to)}
	w.object(o)
	return w.b.Flush()
}

// isLong reports whether a member is produced while it is written.
func (m Member) isLong() bool {
	switch m.Value.(type) {
	case iter.Seq[Member], iter.Seq[Object], iter.Seq[string]:
		return true
	}
	return false
}

// A writer writes JSON; depth is the number of enclosing objects.
type writer struct {
	b     *bufio.Writer
	depth int
}

func (w *writer) newline() {
	w.b.WriteByte('\n')
	for range w.depth {
		w.b.WriteString("  ")
	}
}

// failed reports whether the reader has gone.
func (w *writer) failed() bool {
	_, err := w.b.Write(nil)
	return err != nil
}

func (w *writer) object(o Object) { w.members(slices.Values(o)) }

func (w *writer) members(all iter.Seq[Member]) {
	before := byte('{')
	w.depth++
	for m := range all {
		if w.failed() {
			break
		}
		w.b.WriteByte(before)
		before = ','
		w.newline()
		w.text(m.Name)
		w.b.WriteString(" : ")
		w.value(m.Value)
	}
	w.depth--
	if before == '{' {
		w.b.WriteString("{ }")
		return
	}
	w.newline()
	w.b.WriteByte('}')
}

func (w *writer) value(v any) {
	switch v := v.(type) {
	case nil:
		w.b.WriteString("null")
	case bool:
		w.b.WriteString(strconv.FormatBool(v))
	case string:
		w.text(v)
	case int, int32, int64, uint64:
		fmt.Fprintf(w.b, "%d", v)
	case float64:
		w.b.WriteString(javaDouble(v))
	case Object:
		w.object(v)
	case iter.Seq[Member]:
		w.members(v)
	case []Object:
		array(w, slices.Values(v), w.object)
	case iter.Seq[Object]:
		array(w, v, w.object)
	case []string:
		array(w, slices.Values(v), w.text)
	case iter.Seq[string]:
		array(w, v, w.text)
	case []int64:
		array(w, slices.Values(v), func(n int64) { w.b.WriteString(strconv.FormatInt(n, 10)) })
	default:
		w.text(fmt.Sprint(v))
	}
}

func array[T any](w *writer, list iter.Seq[T], one func(T)) {
	w.b.WriteByte('[')
	before := " "
	for x := range list {
		if w.failed() {
			break
		}
		w.b.WriteString(before)
		before = ", "
		one(x)
	}
	w.b.WriteString(" ]")
}

// javaDouble formats a number like a double in Java, always with a fraction. JSON has no
// NaN and no infinity: they become 0.0.
func javaDouble(v float64) string {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return "0.0"
	}
	s := strconv.FormatFloat(v, 'f', -1, 64)
	if !strings.Contains(s, ".") {
		s += ".0"
	}
	return s
}

// text writes a string. Invalid UTF-8 becomes the replacement character.
func (w *writer) text(s string) {
	w.b.WriteByte('"')
	for _, r := range s {
		switch {
		case r == '"' || r == '\\':
			w.b.WriteByte('\\')
			w.b.WriteRune(r)
		case r == '\n':
			w.b.WriteString(`\n`)
		case r == '\r':
			w.b.WriteString(`\r`)
		case r == '\t':
			w.b.WriteString(`\t`)
		case r < ' ':
			fmt.Fprintf(w.b, `\u%04X`, r)
		default:
			if !utf8.ValidRune(r) {
				r = utf8.RuneError
			}
			w.b.WriteRune(r)
		}
	}
	w.b.WriteByte('"')
}
