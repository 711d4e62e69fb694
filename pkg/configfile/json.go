package configfile

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/big"
	"strconv"
	"strings"
	"text/template"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/render"
)

// integer is a number of a JSON text that Go prints with the same digits.
type integer int64

// Format implements [fmt.Formatter]. It also takes the verbs of floats and strings.
func (n integer) Format(f fmt.State, verb rune) {
	formatNumber(f, verb, strconv.FormatInt(int64(n), 10))
}

// decimal is any other number of a JSON text. Its digits fill the capacity of the slice. The length is 0 if the number is
// zero, because that is how "if" and "or" decide.
type decimal []byte

// Format implements [fmt.Formatter].
func (d decimal) Format(f fmt.State, verb rune) { formatNumber(f, verb, string(d[:cap(d)])) }

// MarshalJSON implements [json.Marshaler].
func (d decimal) MarshalJSON() ([]byte, error) { return d[:cap(d)], nil }

func formatNumber(f fmt.State, verb rune, digits string) {
	format := fmt.FormatString(f, verb)
	switch {
	case strings.ContainsRune("eEfFgG", verb):
		x, _ := strconv.ParseFloat(digits, 64) // too large a number becomes infinite
		fmt.Fprintf(f, format, x)
	case strings.ContainsRune("bdoOxX", verb):
		if r, ok := new(big.Rat).SetString(digits); ok && r.IsInt() {
			fmt.Fprintf(f, format, r.Num())
			return
		}
		fmt.Fprintf(f, "%%!%c(%s)", verb, digits)
	default:
		fmt.Fprintf(f, format, digits)
	}
}

func parseJSON(text string) (any, error) {
	if err := render.FitsList(strings.Count(text, ",") + strings.Count(text, "[") + strings.Count(text, "{")); err != nil {
		return nil, err
	}
	d := json.NewDecoder(strings.NewReader(strings.TrimPrefix(text, "\ufeff")))
	d.UseNumber()
	var v any
	if err := d.Decode(&v); errors.Is(err, io.EOF) {
		return nil, errors.New("the text is empty")
	} else if err != nil {
		return nil, err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("there is more text after the JSON value")
	}
	return withNumbers(v), nil
}

// withNumbers replaces each json.Number in v by an integer or a decimal.
func withNumbers(v any) any {
	switch v := v.(type) {
	case map[string]any:
		for key, item := range v {
			v[key] = withNumbers(item)
		}
	case []any:
		for i, item := range v {
			v[i] = withNumbers(item)
		}
	case json.Number:
		if n, err := v.Int64(); err == nil && strconv.FormatInt(n, 10) == string(v) {
			return integer(n)
		}
		d := decimal(v)[:len(v):len(v)]
		if mantissa, _, _ := strings.Cut(strings.ToLower(string(v)), "e"); strings.Trim(mantissa, "-0.") == "" {
			return d[:0]
		}
		return d
	}
	return v
}

// join is [strings.Join], also for a list of a JSON text.
func join(list any, separator string) (string, error) {
	switch list := list.(type) {
	case []string:
		return render.Join(list, separator)
	case []any:
		if hasNull(list) {
			return "", errNull
		}
		return render.Join(lists.Map(list, func(item any) string { return fmt.Sprint(item) }), separator)
	}
	return "", fmt.Errorf("%s is no list", describe(list))
}

func toJSON(v any) (string, error) {
	b, err := json.Marshal(v)
	return string(b), cmp.Or(err, render.Fits(int64(len(b))))
}

// rational returns the exact value of a number of a template or a JSON text.
func rational(v any) (*big.Rat, bool) {
	switch v.(type) {
	case integer, decimal, int, float64:
		return new(big.Rat).SetString(fmt.Sprint(v))
	}
	return nil, false
}

// comparison returns a function that replaces eq or another comparison of text/template. That compares integers only with
// integers. holds decides for two numbers, from their order; other values are passed on.
func comparison(name string, holds func(order int) bool) func(a, b any) (bool, error) {
	return func(a, b any) (bool, error) {
		x, number1 := rational(a)
		y, number2 := rational(b)
		s, text1 := a.(string)
		t, text2 := b.(string)
		switch {
		case number1 && number2:
			return holds(x.Cmp(y)), nil
		case text1 && text2:
			return holds(strings.Compare(s, t)), nil
		case (name == "eq" || name == "ne") && (a == nil || b == nil):
			return (a == nil && b == nil) == (name == "eq"), nil
		}
		var result strings.Builder
		if template.Must(template.New(name).Parse("{{"+name+" (index . 0) (index . 1)}}")).Execute(&result, []any{a, b}) != nil {
			return false, fmt.Errorf("cannot compare %s with %s", describe(a), describe(b))
		}
		return result.String() == "true", nil
	}
}

func describe(v any) string {
	if text, err := toJSON(v); err == nil {
		return fmt.Sprintf("%.40s", text)
	}
	return fmt.Sprintf("%.40v", v)
}

// equal reports whether a equals one of the others.
func equal(a, first any, others ...any) (bool, error) {
	for _, b := range append([]any{first}, others...) {
		if same, err := comparison("eq", func(order int) bool { return order == 0 })(a, b); same || err != nil {
			return same, err
		}
	}
	return false, nil
}
