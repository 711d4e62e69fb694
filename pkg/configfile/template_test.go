package configfile

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

func TestJSONValues(t *testing.T) {
	const data = `{"big": 1048576, "id": 9007199254740993, "huge": 123456789012345678901234567890, "port": 8080, "ratio": 0.10, "exp": 1e3,
		"zero": 0, "none": 0.0, "minus": -0, "null": null, "list": [7, 8.50], "holes": [null], "name": "a", "on": true}`
	for text, want := range map[string]string{
		`{{.big}} {{.id}} {{.huge}} {{.ratio}} {{.exp}} {{.none}} {{.minus}} {{.list}}`:           "1048576 9007199254740993 123456789012345678901234567890 0.10 1e3 0.0 -0 [7 8.50]",
		`{{toJSON .id}} {{toJSON .list}} {{toJSON .none}} {{toJSON .null}}`:                       "9007199254740993 [7,8.50] 0.0 null",
		`{{eq .port 8080}} {{eq .port 8080.0}} {{eq .port 80 8080}} {{ne .port 8080}}`:            "true true true false",
		`{{eq .id 9007199254740992}} {{gt .huge .id}} {{eq .ratio 0.1}} {{eq .exp 1000}}`:         "false true true true",
		`{{lt .ratio 1}} {{le .port 8080}} {{ge .port 8080.5}} {{gt (len .list) 1}}`:              "true true false true",
		`{{eq .name "a"}} {{lt .name "b"}} {{eq .on true}} {{eq .null nil}} {{ne .ratio nil}}`:    "true true true true true",
		`{{printf "%d %.0f %5s %x %.2f %d %v" .big .big .port .port .ratio .exp .id}}`:            "1048576 1048576  8080 1f90 0.10 1000 9007199254740993",
		`{{if .zero}}a{{end}}{{if .none}}b{{end}}{{if .null}}c{{end}}{{if .ratio}}d{{end}}`:       "d",
		`{{or .null "default"}} {{index .list .zero}} {{$x := .null}}{{with $x}}{{.}}{{end}}done`: "default 7 done",
		`{{join .list ","}} {{join (split "a b" " ") "-"}} {{or (index . "nope") 80}}`:            "7,8.50 a-b 80",
		`{{join .holes ","}}`:                   "error: null or missing",
		`{{.null}}`:                             "error: null or missing",
		`{{index . "nope"}}`:                    "error: null or missing",
		`{{.nope}}`:                             "error: no entry for key",
		`{{.holes}}`:                            "error: null or missing",
		`{{range .holes}}{{.}}{{end}}`:          "error: null or missing",
		`{{if 0}}{{else}}{{.null}}{{end}}`:      "error: null or missing",
		`{{block "b" .null}}{{.}}{{end}}`:       "error: null or missing",
		`{{printf "%s" .null}}`:                 "error: null or missing",
		`{{print "a" .null}}`:                   "error: null or missing",
		`{{.null | urlquery}}`:                  "error: null or missing",
		`{{printf "%d" .name}}`:                 "error: does not fit",
		`{{printf "%d" .ratio}}`:                "error: does not fit",
		`{{eq .port "8080"}}`:                   `error: cannot compare 8080 with "8080"`,
		`{{parseJSON "1 2"}}`:                   "error: more text",
		`{{parseJSON ""}}`:                      "error: the text is empty",
		`{{"<no value>"}} {{printf "%s" "%!"}}`: "<no value> %!",
	} {
		template, err := ParseTemplate("t", "{{define \"data\"}}"+text+"{{end}}{{template \"data\" parseJSON `"+data+"`}}")
		testutil.Must(t, err)
		got, err := template.execute(&reader{ctx: t.Context()})
		if reason, fails := strings.CutPrefix(want, "error: "); fails && (err == nil || !strings.Contains(err.Error(), reason)) || !fails && (err != nil || string(got) != want) {
			t.Errorf("%s: %q, %v; want %q", text, got, err, want)
		}
	}
}
