package ui

import (
	"encoding/json"
	"io"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

func TestYAMLStreamsArrays(t *testing.T) {
	values := []string{"[\n" + `{"a":"x\n\n"},` + "\n" + `{"b":[1,2]},` + "\n12\n]\n", "[]\n", "{\n  \"c\": [\n1\n]\n}\n"}
	var got, want strings.Builder
	w := OutputYAML.Stream(&got)
	for _, value := range values {
		want.WriteString("---\n")
		testutil.Must(t, PrintYAML(&want, json.RawMessage(value)))
		for _, b := range []byte(value) {
			_, err := w.Write([]byte{b})
			testutil.Must(t, err)
			if b == 'b' && !strings.Contains(got.String(), "- a:") {
				t.Error("the first element waits for the end of the array")
			}
		}
	}
	if got.String() != want.String() {
		t.Errorf("got\n%s\nwant\n%s", &got, &want)
	}
}

func TestYAMLStream(t *testing.T) {
	var out strings.Builder
	w := OutputYAML.Stream(&out)
	for _, part := range []string{"{\n", ` "zxid": 9007199254740993`, "}\n", "{\"a\":\"1\"}\n[2]\n"} {
		_, err := io.WriteString(w, part)
		testutil.Must(t, err)
	}
	if want := "---\nzxid: 9007199254740993\n---\na: \"1\"\n---\n- 2\n"; out.String() != want {
		t.Errorf("%q, want %q", out.String(), want)
	}
}
