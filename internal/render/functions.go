package render

import (
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"text/template"

	"github.com/zkctl/zkctl/internal/limit"
)

// A run checks its memory only between actions. So each function whose result can be far larger than its arguments
// estimates the size first.

// maxEntries is the most entries of a list that is made of a text.
const maxEntries = 2_000_000

// Fits returns an error if a function may not return a text of that size.
func Fits(size int64) error {
	if size > limit.Data {
		return fmt.Errorf("the result is %w; build smaller values", limit.Exceeded(limit.Data))
	}
	return nil
}

// FitsList returns an error if a function may not return that many entries.
func FitsList(entries int) error {
	if entries > maxEntries {
		return fmt.Errorf("the result has too many entries: the limit is %d; use a smaller text", maxEntries)
	}
	return nil
}

// Printers returns replacements for the functions of text/template that make text of values, except for printf. They fail
// if check does, which may be nil.
func Printers(check func(values []any) error) template.FuncMap {
	funcs := make(template.FuncMap)
	for name, format := range map[string]func(...any) string{
		"print": fmt.Sprint, "println": fmt.Sprintln,
		"html": template.HTMLEscaper, "js": template.JSEscaper, "urlquery": template.URLQueryEscaper,
	} {
		funcs[name] = func(values ...any) (string, error) {
			size, _ := measure(reflect.ValueOf(values))
			err := Fits(size)
			if err == nil && check != nil {
				err = check(values)
			}
			if err != nil {
				return "", err
			}
			text := format(values...)
			return text, Fits(int64(len(text)))
		}
	}
	return funcs
}

var (
	// verb matches a verb of fmt. The group has its flags, width, precision and indexes.
	verb   = regexp.MustCompile(`(?s)%((?:[-+# \d.*]|\[[^\]]*\])*).?`)
	number = regexp.MustCompile(`\d+`)
)

// widest is the largest width that fmt takes from an argument.
const widest = 1_000_000

// Sprintf is [fmt.Sprintf] with a limit.
func Sprintf(format string, values ...any) (string, error) {
	size := int64(len(format))
	var largest, parts int64
	for _, v := range values {
		s, n := measure(reflect.ValueOf(v))
		size, largest, parts = size+s, max(largest, s), max(parts, n)
	}
	indexed := false // from then on, any value may be printed again
	for rest := format; size <= limit.Data; {
		at := verb.FindStringSubmatchIndex(rest)
		if at == nil {
			break
		}
		options := rest[at[2]:at[3]]
		rest = rest[at[1]:]
		width := widest * int64(strings.Count(options, "*"))
		for _, digits := range number.FindAllString(options, 5) {
			n, _ := strconv.ParseInt(digits, 10, 32) // too large a number becomes the largest
			width += n
		}
		size += min(width, limit.Data+1) * parts // each entry of a list is padded
		if indexed = indexed || strings.Contains(options, "["); indexed {
			size += largest
		}
	}
	if err := Fits(size); err != nil {
		return "", err
	}
	text := fmt.Sprintf(format, values...)
	return text, Fits(int64(len(text)))
}

// measure estimates the bytes that a value prints, and counts its parts. It stops above the limit.
func measure(v reflect.Value) (size, parts int64) {
	add := func(part reflect.Value) {
		s, n := measure(part)
		size, parts = size+s+1, parts+n
	}
	switch v.Kind() {
	case reflect.String:
		return int64(v.Len()), 1
	case reflect.Interface:
		return measure(v.Elem())
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return int64(v.Cap()), 1
		}
		for i := 0; i < v.Len() && size <= limit.Data; i++ {
			add(v.Index(i))
		}
	case reflect.Map:
		for entry := v.MapRange(); entry.Next() && size <= limit.Data; {
			add(entry.Key())
			add(entry.Value())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			add(v.Field(i))
		}
	default:
		return 8, 1
	}
	return size, parts
}

// Replace is [strings.ReplaceAll] with a limit.
func Replace(text, from, to string) (string, error) {
	if err := Fits(int64(len(text)) + int64(strings.Count(text, from))*int64(len(to)-len(from))); err != nil {
		return "", err
	}
	return strings.ReplaceAll(text, from, to), nil
}

// Split is [strings.Split] with a limit.
func Split(text, separator string) ([]string, error) {
	if err := FitsList(strings.Count(text, separator)); err != nil {
		return nil, err
	}
	return strings.Split(text, separator), nil
}

// Join is [strings.Join] with a limit.
func Join(list []string, separator string) (string, error) {
	size := int64(len(list)-1) * int64(len(separator))
	for _, text := range list {
		size += int64(len(text))
	}
	if err := Fits(size); err != nil {
		return "", err
	}
	return strings.Join(list, separator), nil
}
