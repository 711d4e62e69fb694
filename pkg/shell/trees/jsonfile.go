package trees

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"unicode/utf8"

	"github.com/zkctl/zkctl/internal/acl"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/textfile"
)

// exportVersion is the version of the file formats. Later versions of zkctl read older ones.
const exportVersion = 1

// znodeLine is a znode in a JSON file. Data is text, and Base64 anything else; a znode without data has neither.
type znodeLine struct {
	Path   *string  `json:"path"`
	Data   *string  `json:"data,omitempty"`
	Base64 *string  `json:"base64,omitempty"`
	ACL    []string `json:"acl,omitempty"` // the file's acl if it is missing
	// Counter is the number of the next sequential child. Without it, the names of the children tell it.
	Counter int64 `json:"counter,omitempty"`
}

// An exporter writes a tree into a file.
type exporter interface {
	add(*entry) error
	end() error
}

// jsonExporter writes JSON with one znode on each line.
type jsonExporter struct {
	w     *bufio.Writer
	begun bool
}

func newJSONExporter(w io.Writer, from string) (*jsonExporter, error) {
	x := &jsonExporter{w: bufio.NewWriterSize(w, 64<<10)}
	root, err := marshal(from)
	if err != nil {
		return nil, err
	}
	world, err := marshal(acl.Texts(client.WorldACL()))
	if err != nil {
		return nil, err
	}
	_, err = fmt.Fprintf(x.w, "{\n\"zkctlExport\": %d,\n\"from\": %s,\n\"acl\": %s,\n\"znodes\": [\n", exportVersion, root, world)
	return x, err
}

func (x *jsonExporter) add(e *entry) error {
	line := znodeLine{Path: &e.path, Counter: e.counter}
	if e.data != nil {
		text := string(e.data)
		if isText(e.data) {
			line.Data = &text
		} else {
			text = base64.StdEncoding.EncodeToString(e.data)
			line.Base64 = &text
		}
	}
	if !sameACL(e.acl, client.WorldACL()) {
		line.ACL = acl.Texts(e.acl)
	}
	b, err := marshal(line)
	if err != nil {
		return err
	}
	if x.begun {
		_, _ = x.w.WriteString(",\n") // Flush returns the same error
	}
	x.begun = true
	_, err = x.w.Write(b)
	return err
}

func (x *jsonExporter) end() error {
	_, _ = x.w.WriteString("\n]\n}\n")
	return x.w.Flush()
}

// A jsonParser reads a JSON file.
type jsonParser struct {
	name string
	text []byte
	dec  *json.Decoder
	acl  []client.ACL // for znodes without one
	list []*entry
}

// parseJSON reads a JSON file. Errors have the name of the file and the line.
func parseJSON(name string, text []byte) ([]*entry, error) {
	p := &jsonParser{name: name, text: textfile.Decode(text)}
	if !utf8.Valid(p.text) {
		return nil, p.fail(invalidAt(p.text), errors.New("this is not UTF-8"))
	}
	// Check the syntax first: afterwards, only the meaning can be wrong.
	var all json.RawMessage
	if err := json.Unmarshal(p.text, &all); err != nil {
		var syntax *json.SyntaxError
		offset := len(p.text)
		if errors.As(err, &syntax) {
			offset = int(syntax.Offset) - 1
		}
		return nil, p.fail(offset, err)
	}
	p.dec = json.NewDecoder(bytes.NewReader(p.text))
	if err := p.file(); err != nil {
		return nil, err
	}
	for _, e := range p.list {
		if e.acl == nil {
			e.acl = p.acl
		}
	}
	return arrange(p.list)
}

func invalidAt(b []byte) int {
	for i := 0; i < len(b); {
		r, n := utf8.DecodeRune(b[i:])
		if r == utf8.RuneError && n == 1 {
			return i
		}
		i += n
	}
	return len(b)
}

// at returns the name of the file and the line of an offset.
func (p *jsonParser) at(offset int) string {
	offset = min(max(offset, 0), len(p.text))
	return fmt.Sprintf("%s:%d", p.name, 1+bytes.Count(p.text[:offset], []byte("\n")))
}

func (p *jsonParser) fail(offset int, err error) error {
	return fmt.Errorf("%s: %w", p.at(offset), err)
}

// next returns the offset of the next value or key.
func (p *jsonParser) next() int {
	i := int(p.dec.InputOffset())
	return i + len(p.text[i:]) - len(bytes.TrimLeft(p.text[i:], " \t\r\n,:"))
}

var errNoExport = errors.New(`this is no export of zkctl: want {"zkctlExport": 1, "znodes": [...]}`)

func (p *jsonParser) file() error {
	if t, _ := p.dec.Token(); t != json.Delim('{') {
		return p.fail(0, errNoExport)
	}
	seen := make(map[string]bool)
	for p.dec.More() {
		at := p.next()
		t, err := p.dec.Token()
		if err != nil {
			return p.fail(at, err)
		}
		key, _ := t.(string)
		if seen[key] {
			return p.fail(at, fmt.Errorf("%q is there twice", key))
		}
		seen[key] = true
		if err := p.field(key); err != nil {
			return err
		}
	}
	if !seen["zkctlExport"] || !seen["znodes"] {
		return p.fail(0, errNoExport)
	}
	return nil
}

// field reads a value of the outermost object.
func (p *jsonParser) field(key string) (err error) {
	at := p.next()
	switch key {
	case "zkctlExport":
		var version int
		if err = p.dec.Decode(&version); err == nil && version != exportVersion {
			err = fmt.Errorf("this is format %d; this zkctl reads format %d", version, exportVersion)
		}
	case "from":
		var from string
		err = p.dec.Decode(&from)
	case "acl":
		var texts []string
		if err = p.dec.Decode(&texts); err == nil {
			p.acl, err = parseACL(texts)
		}
	case "znodes":
		return p.znodes()
	case "path", "data", "base64":
		err = errNoExport // a znode without the file around it
	default:
		err = fmt.Errorf("%q is unknown here; want zkctlExport, from, acl or znodes", key)
	}
	if err != nil {
		return p.fail(at, explainType(err))
	}
	return nil
}

func (p *jsonParser) znodes() error {
	at := p.next()
	if t, _ := p.dec.Token(); t != json.Delim('[') {
		return p.fail(at, errors.New("znodes is a list"))
	}
	// The lines are counted on the way, not from the start for each znode.
	line, counted := 1, 0
	for p.dec.More() {
		at := p.next()
		line += bytes.Count(p.text[counted:at], []byte("\n"))
		counted = at
		var raw json.RawMessage
		if err := p.dec.Decode(&raw); err != nil {
			return p.fail(at, err)
		}
		e, err := parseZnode(raw)
		if err != nil {
			return fmt.Errorf("%s:%d: %w", p.name, line, err)
		}
		e.at = fmt.Sprintf("%s:%d", p.name, line)
		p.list = append(p.list, e)
	}
	_, err := p.dec.Token()
	return err
}

func parseZnode(raw []byte) (*entry, error) {
	var z znodeLine
	d := json.NewDecoder(bytes.NewReader(raw))
	d.DisallowUnknownFields()
	if err := d.Decode(&z); err != nil {
		return nil, explainType(err)
	}
	if z.Path == nil {
		return nil, errors.New(`the znode has no "path"`)
	}
	e := &entry{path: *z.Path}
	if err := client.CheckPath(e.path); err != nil {
		return nil, err
	}
	switch {
	case z.Data != nil && z.Base64 != nil:
		return nil, fmt.Errorf(`%s has both "data" and "base64"`, e.path)
	case z.Data != nil:
		e.data = []byte(*z.Data)
	case z.Base64 != nil:
		data, err := base64.StdEncoding.DecodeString(*z.Base64)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", e.path, err)
		}
		e.data = data
	}
	if z.Counter != 0 {
		if err := e.stateCounter(z.Counter); err != nil {
			return nil, err
		}
	}
	if z.ACL != nil {
		acl, err := parseACL(z.ACL)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", e.path, err)
		}
		e.acl = acl
	}
	return e, nil
}

// explainType replaces the error for a value of the wrong kind, which would name Go's types.
func explainType(err error) error {
	var wrong *json.UnmarshalTypeError
	if !errors.As(err, &wrong) {
		return err
	}
	what, want := "this value", "an object in braces"
	if wrong.Field != "" {
		what = fmt.Sprintf("%q", wrong.Field)
	}
	switch wrong.Type.Kind() {
	case reflect.String:
		want = "text in quotes"
	case reflect.Int, reflect.Int64:
		want = "a whole number"
	case reflect.Slice:
		want = "a list in brackets"
	}
	if wrong.Field == "data" {
		want += `, such as "{\"size\": 3}"`
	}
	return fmt.Errorf("%s must be %s, not a JSON %s", what, want, wrong.Value)
}
