package render

import (
	"context"
	"errors"
	"strings"
	"testing"
	"text/template"
	"time"

	"github.com/zkctl/zkctl/internal/limit"
)

func execute(r *Run, text string) (string, error) {
	funcs := template.FuncMap{"printf": Sprintf, "replace": Replace, "split": Split, "join": Join}
	t, err := Parse(template.New("t").Funcs(Printers(nil)).Funcs(funcs), text)
	if err != nil {
		return "", err
	}
	out, err := r.Execute(t, strings.Repeat("x", 1<<20))
	return string(out), err
}

func TestLimits(t *testing.T) {
	const endless, result = `{{range 1000000000000}}`, "the result is too large: the limit is 64 MiB"
	few := func(r *Run) { r.steps = 1000 }
	small := func(r *Run) { r.room = 0 }
	for _, tt := range []struct {
		text, want string
		lower      func(*Run)
	}{
		{strings.Repeat("x", limit.Template+1), "t is too large: the limit is 4 MiB", nil},
		{strings.Repeat("{{1}}", maxActions+1), "t has 50001 actions", nil},
		{`{{print ` + strings.Repeat("1 ", maxAction/2) + `}}`, "an action is too large", nil},
		{strings.Repeat("{{$v := 1}}", maxVariables+1), "too many variables", nil},
		{strings.Repeat("{{print $ $ $}}", maxUses/3+1), "too many variables", nil},
		{endless + `{{$}}{{end}}`, "its output is too large: the limit is 64 MiB", nil},
		{endless + `{{end}}`, "too many steps", few},
		{endless + `{{continue}}{{end}}`, "too many steps", few},
		{`{{if 0}}{{else}}{{with 1}}` + endless + `{{$a := 1}}{{end}}{{end}}{{end}}`, "too many steps", few},
		{`{{define "a"}}{{template "a"}}{{end}}{{template "a"}}`, "too many steps", few},
		{endless + `{{end}}`, "computes for too long", func(r *Run) { r.deadline = time.Time{} }},
		{endless + `{{end}}`, "too much memory", small},
		{`{{$s := $}}` + endless + `{{$s = print $s $s $s $s $s $s $s $s $s}}{{end}}`, result, nil},
		{`{{printf "%999999999999d" 1}}`, result, nil},
		{`{{printf "` + strings.Repeat("%[1]s", 100) + `" $}}`, result, nil},
		{`{{printf "` + strings.Repeat("%[1]*[1]d", 100) + `" 1000000}}`, result, nil},
		{`{{printf "%1000s" (split $ "")}}`, result, nil},
		{`{{replace $ "x" $}}`, result, nil},
		{`{{join (split $ "") $}}`, result, nil},
		{`{{split (print $ $) ""}}`, "too many entries", nil},
	} {
		r := Start(t.Context())
		if tt.lower != nil {
			tt.lower(r)
		}
		if out, err := execute(r, tt.text); out != "" || err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%.80s: %d bytes, %.300v; want %q", tt.text, len(out), err, tt.want)
		}
	}
}

func TestUsualTemplate(t *testing.T) {
	const text = `{{range $i, $s := split "a,b,c" ","}}{{if eq $i 2}}{{break}}{{else if $i}} {{end}}{{printf "%-*s|%03d 100%% 99999999" 3 $s $i}}{{end}}`
	if out, err := execute(Start(t.Context()), text); err != nil || out != "a  |000 100% 99999999 b  |001 100% 99999999" {
		t.Errorf("got %q, %v", out, err)
	}
}

func TestEndsWithContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := execute(Start(ctx), `{{range 1000000000000}}{{end}}`); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
