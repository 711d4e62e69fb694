package hostrun

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/golden"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/install"
)

// TestPrintPlan prints plans that the tests of pkg/install made.
func TestPrintPlan(t *testing.T) {
	for _, name := range []string{"new", "setting", "one-differs", "new-one-differs", "one-machine", "uninstall", "restart", "tls"} {
		t.Run(name, func(t *testing.T) {
			text := testutil.ReadFile(t, "../../../../pkg/install/testdata/plan-"+name+".json")
			var plan install.Plan
			testutil.Must(t, json.Unmarshal(text, &plan))
			var out bytes.Buffer
			testutil.Must(t, PrintPlan(&out, ui.Screen{}, plan))
			golden.Check(t, "plan-"+name+".txt", out.Bytes())
		})
	}
}
