package server

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/condition"
)

// TestConditionsAreShown reads the conditions of a member without a quorum, which serves no
// clients.
func TestConditionsAreShown(t *testing.T) {
	dir := t.TempDir()
	testutil.Must(t, os.WriteFile(filepath.Join(dir, "myid"), []byte("1\n"), 0o600))
	other := fmt.Sprintf("server.2=127.0.0.1:%d:%d\n", freePort(t), freePort(t))
	r, get := runAdmin(t, dir, fmt.Sprintf("initLimit=10\nsyncLimit=5\nserver.1=127.0.0.1:%d:%d\n%s", freePort(t), freePort(t), other))

	look := func() (status fourletter.Status, monitor, list string) {
		_, m := get("GET", "/commands/monitor", "", nil)
		_, l := get("GET", "/commands/conditions", "", nil)
		return fourletter.Client{}.Status(t.Context(), r.address), string(m), string(l)
	}
	gauge := func(n int) string { return fmt.Sprintf(`"%s" : %d`, condition.TreeDiffers.Metric(), n) }
	if s, monitor, list := look(); s.State != fourletter.NotServing || s.EnviErr != nil || len(s.Conditions) != 0 || !strings.Contains(monitor, gauge(0)) || strings.Contains(list, "code") {
		t.Errorf("without a condition: %+v\n%s\n%s", s, monitor, list)
	}
	r.conditions.Set(condition.TreeDiffers, "it differs", "zkctl status")
	s, monitor, list := look()
	want := condition.Condition{Code: condition.TreeDiffers, Gravity: condition.Error, Text: "it differs", Do: "zkctl status"}
	if len(s.Conditions) != 1 || s.Conditions[0] != want || !strings.Contains(monitor, gauge(1)) || !strings.Contains(list, `"text" : "it differs"`) {
		t.Errorf("with a condition: %+v\n%s\n%s", s, monitor, list)
	}
	r.conditions.Clear(condition.TreeDiffers)
	if s, monitor, list := look(); len(s.Conditions) != 0 || !strings.Contains(monitor, gauge(0)) || strings.Contains(list, "code") {
		t.Errorf("after it: %+v\n%s\n%s", s, monitor, list)
	}
}

// TestConditionsWithoutEnvi: mntr shows the code if envi is not in the whitelist.
func TestConditionsWithoutEnvi(t *testing.T) {
	r := run(t, t.TempDir(), freePort(t), "4lw.commands.whitelist=srvr, mntr\n")
	r.conditions.Set(condition.TreeDiffers, "it differs", "zkctl status")
	s := fourletter.Client{}.Status(t.Context(), r.address)
	if len(s.Conditions) != 1 || s.Conditions[0].Code != condition.TreeDiffers || s.Conditions[0].Gravity != condition.Error || s.Conditions[0].Do == "" || s.EnviErr == nil {
		t.Errorf("%+v", s)
	}
}
