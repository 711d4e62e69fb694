package inventory

import (
	"strings"
	"testing"
)

func TestFaultsMaskSecrets(t *testing.T) {
	for _, line := range []string{"ssl.keyStore.password: @hush", "ssl.keyStore.password: [hush]", "{ssl.keyStore.password: hush, tickTime: x}"} {
		_, err := Parse(Options{}, Source{Name: "hosts.yaml", Text: []byte("hosts: [{address: a}]\nconfig:\n  " + line + "\n")})
		if err == nil || strings.Contains(err.Error(), "hush") || !strings.Contains(err.Error(), "ssl.keyStore.password: ********") {
			t.Errorf("%s: %v", line, err)
		}
	}
}
