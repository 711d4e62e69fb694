package apache

import "testing"

func TestPurgeInterval(t *testing.T) {
	for text, want := range map[string]string{"24": "24", "0": "0", "-1": "-1", "2D": "48", "3h": "3", "90m": "90m", "120s": "2m", "1500MS": "1500ms"} {
		if d, ok := ParsePurgeInterval(text); !ok || FormatPurgeInterval(d) != want {
			t.Errorf("%s is %v (%t), want %s", text, d, ok, want)
		}
	}
	for _, text := range []string{"", "h", "1w", "1.5h", "1 h", "1h30m", "9999999d"} {
		if d, ok := ParsePurgeInterval(text); ok {
			t.Errorf("%q is %v, want a refusal", text, d)
		}
	}
}
