package migrate

import (
	"reflect"
	"strings"
	"unicode/utf8"
)

// JSON has only UTF-8, but the old server's lines, arguments and variables may have any bytes. In a record, each byte that
// is not UTF-8 is therefore the character byteBase+byte, which is for private use.
const byteBase = 0x10fe00

func isEscape(r rune) bool { return r >= byteBase+utf8.RuneSelf && r <= byteBase+0xff }

func escapeBytes(text string) string {
	var b strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		if r == utf8.RuneError && size == 1 || isEscape(r) {
			r, size = byteBase+rune(text[0]), 1
		}
		b.WriteRune(r)
		text = text[size:]
	}
	return b.String()
}

func unescapeBytes(text string) string {
	var b strings.Builder
	for _, r := range text {
		if isEscape(r) {
			b.WriteByte(byte(r - byteBase))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// withTexts returns a copy of the record in which change has replaced each string.
func (r Record) withTexts(change func(string) string) Record {
	changeTexts(reflect.ValueOf(&r).Elem(), change)
	return r
}

// changeTexts changes the strings in v. It copies slices and maps, which v shares with others.
func changeTexts(v reflect.Value, change func(string) string) {
	switch kind := v.Kind(); {
	case !v.CanSet() || v.IsZero():
	case kind == reflect.String:
		v.SetString(change(v.String()))
	case kind == reflect.Struct:
		for i := range v.NumField() {
			changeTexts(v.Field(i), change)
		}
	case kind == reflect.Slice:
		v.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
		for i := range v.Len() {
			changeTexts(v.Index(i), change)
		}
	case v.Type() == reflect.TypeFor[map[string]string]():
		changed := make(map[string]string)
		for key, value := range v.Seq2() {
			changed[change(key.String())] = change(value.String())
		}
		v.Set(reflect.ValueOf(changed))
	}
}
