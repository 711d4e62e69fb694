package cmdutil

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestYAMLStreamsArrays(t *testing.T) {
	values := []string{"[\n" + `{"a":"x\n\n"},` + "\n" + `{"b":[1,2]},` + "\n12\n]\n", "[]\n", "{\n  \"c\": [\n1\n]\n}\n"}
	var got, want strings.Builder
	w := OutputYAML.Stream(&got)
	for _, value := range values {
		want.WriteString("---\n")
		if err := PrintYAML(&want, json.RawMessage(value)); err != nil {
			t.Fatal(err)
		}
		for _, b := range []byte(value) {
			if _, err := w.Write([]byte{b}); err != nil {
				t.Fatal(err)
			}
			if b == 'b' && !strings.Contains(got.String(), "- a:") {
				t.Error("the first element waits for the end of the array")
			}
		}
	}
	if got.String() != want.String() {
		t.Errorf("got\n%s\nwant\n%s", &got, &want)
	}
}
