package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
)

// TestAuditFile: a relative file is below the log directory, other users cannot read it,
// and it is complete when the server has ended.
func TestAuditFile(t *testing.T) {
	dir := t.TempDir()
	r := run(t, dir, freePort(t), "audit.enable=true\nauditlog.file=audit.log\n")
	c := r.dial(t)
	gozk.Create(t, c, "/a", "", 0)
	testutil.Must(t, r.stop())
	path := filepath.Join(dir, "audit.log")
	text := testutil.ReadFile(t, path)
	testutil.Contains(t, string(text), "operation=serverStart\tresult=success\n", "operation=create\tznode=/a\tznode_type=persistent\tresult=success\n", "operation=serverStop\tresult=invoked\n")
	if info, err := os.Stat(path); err != nil || info.Mode().Perm()&0o007 != 0 {
		t.Errorf("%v, %v", info.Mode(), err)
	}
}

func TestAuditRefuses(t *testing.T) {
	for want, extra := range map[string]string{
		"audit.impl.class=com.example.Mine": "audit.enable=true\naudit.impl.class=com.example.Mine\n",
		"auditlog.file":                     "audit.enable=true\nauditlog.file=/none/there/audit.log\n",
	} {
		if err := tryRun(t, extra); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}
