package fourletter

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
)

func acceptDigest(scheme string, _ []byte) ([]byte, error) {
	if scheme != "digest" {
		return nil, errors.New("another scheme")
	}
	return nil, nil
}

func TestServeLogin(t *testing.T) {
	for sent, want := range map[string]string{
		"digest YTpi\n\nwchq top=1\n": "wchq top=1\n",
		"\r\nbusy":                    "busy",
		"other YTpi\n\nbusy":          "",
		"digest !\n\nbusy":            "",
		"digest YTpi\n\nbu":           "",
		strings.Repeat("digest YTpi\n", maxSteps) + "\nbusy":  "",
		"digest " + strings.Repeat("A", maxStep) + "\n\nbusy": "",
	} {
		got := ""
		if word, more, err := ServeLogin(io.Discard, strings.NewReader(sent), acceptDigest); err == nil {
			rest, _ := io.ReadAll(more)
			got = word + string(rest)
		}
		if got != want {
			t.Errorf("%.40q: %q, want %q", sent, got, want)
		}
	}
}

func FuzzServeLogin(f *testing.F) {
	f.Add("digest YTpi\n\nbusy")
	f.Add("sasl \n")
	f.Fuzz(func(t *testing.T, sent string) {
		if word, _, err := ServeLogin(io.Discard, strings.NewReader(sent), acceptDigest); err == nil && !strings.Contains(sent, "\n"+word) {
			t.Errorf("%q has no word %q", sent, word)
		}
	})
}

func FuzzParseLogn(f *testing.F) {
	f.Add([]byte(`{"logins":[{"remote_socket_address":"10.0.0.5:1","session_id":7,"sasl":"app","previous_password":true}]}`))
	f.Fuzz(func(t *testing.T, answer []byte) {
		a, err := ParseLogn(answer)
		if err != nil {
			return
		}
		var again strings.Builder
		err = a.Write(&again)
		if b, err2 := ParseLogn([]byte(again.String())); err != nil || err2 != nil || !slices.Equal(a.Logins, b.Logins) {
			t.Errorf("%q: %+v, then %+v: %v, %v", answer, a, b, err, err2)
		}
	})
}
