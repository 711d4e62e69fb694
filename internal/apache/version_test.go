package apache

import "testing"

func TestVersion(t *testing.T) {
	for text, before353 := range map[string]bool{"3.4.13": true, "3.4": true, "3.4.5-cdh5.16.2": true, "3.5.2-alpha": true, "3.5.3-beta": false, "3.5": false, "3.10.0": false} {
		if v, err := ParseVersion(text); err != nil || v.Before(5, 3) != before353 {
			t.Errorf("%s is %v (%v); before 3.5.3: want %t", text, v, err, before353)
		}
	}
	for _, text := range []string{"", "3", "3.x", "3.0", "4.0.0", "3.4.13 # old", "v3.4"} {
		if v, err := ParseVersion(text); err == nil || v.Before(9, 9) {
			t.Errorf("%q is %v (%v), want an error", text, v, err)
		}
	}
}

func FuzzParseVersion(f *testing.F) {
	f.Add("3.4.13")
	f.Add("3.5.3-beta")
	f.Add("3.8")
	f.Fuzz(func(t *testing.T, text string) {
		v, _ := ParseVersion(text)
		if again, _ := ParseVersion(v.String()); again != v {
			t.Errorf("%q is %v, and then %v", text, v, again)
		}
	})
}
