package inventory_test

import (
	"fmt"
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
}

func TestJobDefaults(t *testing.T) {
	for text, want := range map[string]string{
		"":                               "/var/backups/zkctl daily 7, 2d",
		"paths: {baseDir: /opt/zk}":      "/opt/zk/backups daily 7, 2d",
		"paths: {dataDir: /var/backups}": "/var/backups-backups daily 7, 2d",
		"backup: {keep: 14}":             "/var/backups/zkctl daily 14, 2d",
		"backup: {enabled: false}":       "  0, 2d",
		"purge: {keepFor: 0}":            "/var/backups/zkctl daily 7, ",
		"purge: {keepFor: 0h}":           "/var/backups/zkctl daily 7, ",
		"purge: {enabled: false}":        "/var/backups/zkctl daily 7, 2d",
		"connection: local":              "  0, ",
		"engine: apache\napache: {version: 3.8.4, config: /c/zoo.cfg, dataDir: /d, user: zk, unit: zk}": "  0, ",
	} {
		text += "\nhosts: [{address: 127.0.0.1}]\n"
		v := resolve(t, text)[0]
		if got := fmt.Sprintf("%s %s %d, %s", v.Backup.Dir, v.Backup.Schedule, v.Backup.Keep, v.Purge.KeepFor); got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
		if wrong := validate(t, schema(t), []byte(text)); wrong != "" {
			t.Errorf("%s: the schema refuses it: %s", text, wrong)
		}
	}
	servers := resolve(t, "purge: {keepFor: 7d}\nhosts: [{address: a1}, {address: a2, purge: {keepFor: 0}}]")
	if a, b := servers[0].WithoutDefaults(), servers[1]; a.Purge.KeepFor.String() != "7d" || a.Backup.IsEnabled() || b.Purge.KeepFor != 0 {
		t.Errorf("got %+v, %+v and %+v", a.Purge, a.Backup, b.Purge)
	}
}

func TestBackupFaults(t *testing.T) {
	for section, want := range map[string]string{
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
