package layout

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A command reaches hosts through install.Open or install.EachServer, whose connections refuse changes until the gate
// has admitted the inventory. This test keeps a new command from opening connections of its own.
func TestCommandsPassTheGate(t *testing.T) {
	allowed := []string{
		"options.go", "session.go", "purge_hosts.go", "recover_revoke.go", "backups.go", // they hand the connections to package install
		"adopt.go", "doctor.go", "inventory_pull.go", "readers.go", // they read logs and settings, but no data
		"reach.go", // it only opens tunnels
	}
	connects := regexp.MustCompile(`install\.Connector\b|\.(SSH)?Dialer\(|transport\.(NewDialer|Local)\(`)
	seen := 0
	err := filepath.WalkDir("../../cmd", func(file string, d fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
			return err
		}
		text, err := os.ReadFile(file)
		if found := connects.Find(text); found != nil {
			if seen++; !slices.Contains(allowed, d.Name()) {
				t.Errorf("%s has %s: use hostrun.Options.Run or install.EachServer, which check the inventory against the hosts", file, found)
			}
		}
		return err
	})
	if err != nil || seen != len(allowed) {
		t.Errorf("%d files connect to hosts, want %d: %v", seen, len(allowed), err)
	}
}
