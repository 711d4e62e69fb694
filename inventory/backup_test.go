package inventory_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/inventory"
)

func TestBackupResolves(t *testing.T) {
	const text = `name: shop
backup: {dir: "/backup/{ensemble}/{name}/", keepFor: 30d, copy: 'cp "${ZKCTL_BACKUP_FILE}" ${WHERE:-/mnt}'}
hosts:
  - {name: zk1, address: a1}
  - {name: zk2, address: a2, backup: {enabled: false}}
  - {name: zk3, address: a3, backup: {schedule: 6h, keep: 1}}
`
	want := inventory.Backup{
		Enabled: new(true), Dir: "/backup/shop/zk1", Schedule: "daily", Stagger: inventory.Duration(2 * time.Minute), Keep: 7, KeepFor: inventory.Age(720 * time.Hour),
		Copy: `cp "${ZKCTL_BACKUP_FILE}" /mnt`, CopyTimeout: inventory.Duration(30 * time.Minute),
	}
	servers := resolve(t, text)
	if got := servers[0].Backup; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
	if b := servers[2].Backup; servers[1].Backup.IsEnabled() || !b.IsEnabled() || b.Keep != 1 || b.Schedule != "6h" {
		t.Errorf("the hosts' own settings: %+v, %+v", servers[1].Backup, b)
	}
	if wrong := validate(t, schema(t), []byte(text)); wrong != "" {
		t.Errorf("the schema refuses it: %s", wrong)
	}
	if b := resolve(t, "hosts: [{address: a1}]")[0].Backup; b != (inventory.Backup{}) {
		t.Errorf("without the section: %+v", b)
	}
}

func TestBackupFaults(t *testing.T) {
	for section, want := range map[string]string{
		"{schedule: daily}":                          "backup has no dir",
		"{dir: backups}":                             "backup.dir must be an absolute path",
		"{dir: /tmp}":                                "system directory",
		"{dir: /var/lib/zkctl/zkdata/old}":           "cannot be in the data directory",
		"{dir: /b, keep: 0}":                         "backup.keep",
		"{dir: /b, schedule: nightly}":               "not a schedule",
		"{dir: /b, copyTimeout: 1m}":                 "no effect",
		"{dir: /b, kep: 1, copy: curl -u a:hunter2}": "did you mean keep",
	} {
		inv, err := parse(t, "backup: "+section+"\nhosts: [{address: a1}]\n")
		if err == nil {
			_, err = inv.Resolve(nil)
		}
		if err == nil || !strings.Contains(strings.ReplaceAll(err.Error(), `"`, ""), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v, want %q", section, err, want)
		}
	}
}
