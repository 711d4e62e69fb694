package record

import (
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/inventory"
)

// A file has the settings that release 0.6.0 recorded for it. To turn a default off is a change.
func TestDefaultsAreNoSettings(t *testing.T) {
	for text, want := range map[string]string{"": "||", "backup: {enabled: false}\npurge: {keepFor: 0}\n": "false||0"} {
		inv, err := inventory.Parse(inventory.Options{}, inventory.Source{Name: "hosts.yaml", Dir: "/", Text: []byte(text + "hosts: [{address: a}]\n")})
		testutil.Must(t, err)
		servers, err := inv.Resolve(nil)
		testutil.Must(t, err)
		r, err := NewRevision("id", inv, servers)
		testutil.Must(t, err)
		if v := r.Values[allHosts]; v[noBackupKey]+"|"+v["backup.dir"]+"|"+v["purge.keepFor"] != want || len(v) == 0 {
			t.Errorf("%q has the settings %v", text, v)
		}
	}
}
