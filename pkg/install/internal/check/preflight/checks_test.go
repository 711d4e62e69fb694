package preflight

import (
	"strconv"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

func TestEveryCheckHasACase(t *testing.T) {
	cases := testutil.ReadFile(t, "../../../failing_checks_test.go")
	for _, c := range checks() {
		if !strings.Contains(string(cases), "{check: "+strconv.Quote(c.name)) {
			t.Errorf("the check %q needs a case in which it does not pass: see TestPreflightChecksFail in pkg/install", c.name)
		}
	}
}
