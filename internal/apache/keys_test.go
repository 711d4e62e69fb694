package apache

import "testing"

func TestRows(t *testing.T) {
	if len(keys) < 300 {
		t.Errorf("there are only %d keys", len(keys))
	}
	for k := range Keys() {
		if KeyOf(k.Name) != k {
			t.Errorf("%s has two rows", k.Name)
		}
		if v, err := ParseVersion(k.Since); k.Since != "" && k.Since != Never && (err != nil || v.Patch < 0) {
			t.Errorf("%s: %q is not a release", k.Name, k.Since)
		}
		if k.Type == "" && k.NoEffect == "" && !k.IsFamily() {
			t.Errorf("%s has an effect, but no type", k.Name)
		}
		if k.Max != 0 && k.Max < k.Min {
			t.Errorf("%s has no valid number", k.Name)
		}
	}
}

func TestKeyOf(t *testing.T) {
	for name, want := range map[string]string{
		"tickTime": "tickTime", "server.1": "server.", "nio.a.b": "nio.", "nio.sessionlessCnxnTimeout": "nio.sessionlessCnxnTimeout",
		"ticktime": "", "nio": "", "ssl.x": "", "": "",
	} {
		if got := KeyOf(name).Name; got != want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
}
