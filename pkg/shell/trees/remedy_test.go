package trees

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/wire/raise"
	"github.com/zkctl/zkctl/pkg/client"
)

func TestRemedyForQuota(t *testing.T) {
	for path, counter := range map[string]bool{"/a/b": false, "/a/" + raise.Step: true, raise.Counter("/a", 7): true} {
		multi := &client.Error{Op: "multi", Err: &client.Error{Op: "create", Path: path, Err: client.ErrQuotaExceeded}}
		got := remedy(t.Context(), fmt.Errorf("restore from /backups/.zkctl-1: %w", multi))
		if !strings.Contains(got, "setquota") || strings.Contains(got, "a counter") != counter {
			t.Errorf("%s: got %q", path, got)
		}
	}
}
