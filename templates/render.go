package templates

import (
	"bytes"
	"embed"
	"fmt"
	"sync"
	"text/template"
)

//go:embed files/*.tmpl
var files embed.FS

// render fills in one of the embedded templates. data has been checked, so that quoting cannot fail.
func render(name string, data any) ([]byte, error) {
	t, err := parsed()
	if err != nil {
		return nil, fmt.Errorf("template %s: %w", name, err)
	}
	var out bytes.Buffer
	if err := t.ExecuteTemplate(&out, name, data); err != nil {
		return nil, fmt.Errorf("template %s: %w", name, err)
	}
	return out.Bytes(), nil
}

// parsed returns all templates.
var parsed = sync.OnceValues(func() (*template.Template, error) {
	return template.New("").Funcs(template.FuncMap{
		"assign":  assignment,
		"command": unitCommand,
		"member":  Member.line,
		"quote":   shellQuote,
		"seconds": seconds,
		"text":    unitText,
		"value":   propertyValue,
		"words":   unitWords,
	}).ParseFS(files, "files/*")
})
