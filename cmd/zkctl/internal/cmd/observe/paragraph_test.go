package observe

import (
	"strings"
	"testing"
)

func TestParagraphKeepsCommands(t *testing.T) {
	const command = "with zkctl replace h3 --address 10.0.0.4 -i hosts.yaml --yes"
	for words := range 20 {
		var b strings.Builder
		if WriteParagraph(&b, "", strings.Repeat("word ", words)+command+" (and more)"); !strings.Contains(b.String(), command) {
			t.Errorf("got\n%s", &b)
		}
	}
}
