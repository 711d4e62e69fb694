package preflight

import (
	"os"
	"strconv"
	"strings"
	"testing"
)

func TestEveryCheckHasACase(t *testing.T) {
	cases, err := os.ReadFile("../../../failing_checks_test.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range checks() {
		if !strings.Contains(string(cases), "{check: "+strconv.Quote(c.name)) {
			t.Errorf("the check %q needs a case in which it does not pass: see TestPreflightChecksFail in pkg/install", c.name)
		}
	}
}
