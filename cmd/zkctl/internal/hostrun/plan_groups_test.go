package hostrun

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/golden"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/pkg/install"
)

// TestPrintPlan prints plans that the tests of pkg/install made.
func TestPrintPlan(t *testing.T) {
	for _, name := range []string{"new", "setting", "one-differs", "new-one-differs", "one-machine", "uninstall", "restart", "tls"} {
		t.Run(name, func(t *testing.T) {
			text, err := os.ReadFile("../../../../pkg/install/testdata/plan-" + name + ".json")
			if err != nil {
				t.Fatal(err)
			}
			var plan install.Plan
			if err := json.Unmarshal(text, &plan); err != nil {
				t.Fatal(err)
			}
			var out bytes.Buffer
			if err := PrintPlan(&out, ui.Screen{}, plan); err != nil {
				t.Fatal(err)
			}
			golden.Check(t, "plan-"+name+".txt", out.Bytes())
		})
	}
}
