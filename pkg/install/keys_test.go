package install

import (
	"strings"
	"testing"
)

// TestPreflightReadsConfiguration checks that the checks report settings that would prevent the server from starting,
// and settings without effect.
func TestPreflightReadsConfiguration(t *testing.T) {
	dir, ports := t.TempDir(), freePorts(t, 3)
	extra := "  enforce.auth.enabled: true\n  flushDelay: 2\n"
	findings := mustPreflight(t, session(t, localInventory(t, dir, 1, ports, extra), nil))
	failed := FailedChecks(findings)
	if failed == nil || !strings.Contains(failed.Error(), "enforce.auth.enabled: is true, and enforce.auth.schemes names no scheme") &&
		!strings.Contains(failed.Error(), "enforce.auth.enabled: this server does not offer it") {
		t.Errorf("failed: %v", failed)
	}
	warned := false
	for _, f := range findings {
		warned = warned || f.Outcome == Warn && strings.HasPrefix(f.Detail, "flushDelay: has no effect")
	}
	if !warned {
		t.Errorf("no word of flushDelay: %v", findings)
	}
}
