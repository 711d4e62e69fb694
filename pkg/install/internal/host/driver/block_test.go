package driver

import (
	"bytes"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/config"
)

func FuzzBlocked(f *testing.F) {
	for _, text := range []string{"", "a=1", "a=1\n", "a=1\r\n", "a=1\\", "a=1\\\n", "peerType=observer\n", "# \xe4\n\n\n", "\xfe\xff", "\xff\xfe"} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if _, err := config.ParseProperties(text); err != nil || bytes.Contains(text, []byte("zkctl")) || bytes.IndexByte(text, 0) >= 0 {
			t.Skip()
		}
		blocked := Blocked(text)
		if !IsBlocked(blocked) || IsBlocked(text) || !bytes.Equal(Blocked(blocked), blocked) || !bytes.Equal(Unblocked(blocked), text) {
			t.Fatalf("%q is blocked as %q, and unblocked as %q", text, blocked, Unblocked(blocked))
		}
		// After this mark, ParseProperties reads the block as UTF-16. Apache ZooKeeper does not, and still sees it.
		if bytes.HasPrefix(text, []byte("\xfe\xff")) || bytes.HasPrefix(text, []byte("\xff\xfe")) {
			return
		}
		if all, _ := config.ParseProperties(blocked); len(all) == 0 || all[len(all)-1].Value != blockValue {
			t.Errorf("%q has the properties %v", blocked, all)
		}
	})
}

func TestUnblockedKeepsLaterEdits(t *testing.T) {
	blocked := Blocked([]byte("a=1"))
	for text, want := range map[string]string{
		string(blocked) + "b=2\n": "a=1\nb=2\n",
		string(bytes.ReplaceAll(blocked, []byte("\n"), []byte("\r\n"))): "a=1\r\n\r\n",
		"a=1\npeerType = " + blockValue + "\nb=2\n":                     "a=1\nb=2\n",
	} {
		if got := string(Unblocked([]byte(text))); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
