package hosttoken

import (
	"net/url"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for _, at := range []url.URL{{Scheme: "http", Host: "127.0.0.1:8080", Path: "/commands"}, {Scheme: "https", Host: "[::1]:1", Path: "/a b"}} {
		want := File{"SECRET", at}
		text := want.Text()
		if got, err := Parse([]byte(text)); err != nil || got != want {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
		for end := range len(text) {
			if _, err := Parse([]byte(text[:end])); err == nil || strings.Contains(err.Error(), want.Token) {
				t.Errorf("%q: %v", text[:end], err)
			}
		}
	}
}
