package operators

import (
	"slices"
	"testing"
	"time"
)

func TestLedger(t *testing.T) {
	l := newLedger()
	has := func(want ...string) {
		t.Helper()
		if got := l.now().without(nil); !slices.Equal(got, want) {
			t.Fatalf("the ledger has %q, want %q", got, want)
		}
	}
	l.record("a", time.Now())
	backup := l.now()
	l.record("b", time.Now())
	has("a", "b")

	underWay := time.Now()
	l.reset(backup, true)
	l.record("c", underWay)
	l.record("d", time.Now())
	has("a")

	underWay = time.Now()
	l.open()
	l.record("e", underWay)
	l.record("f", time.Now())
	has("a", "f")
	if len(backup) != 1 {
		t.Errorf("later writes have changed the backup to %v", backup)
	}
}

func TestWhichAdviceIsTyped(t *testing.T) {
	w := &world{tools: &tools{}}
	for name, help := range map[string]string{"install": "--dry-run", "replace": "--dry-run", "events": "--since"} {
		w.tools.help.Store(name, help)
	}
	for line, want := range map[string]bool{
		"zkctl install -i hosts.yaml":                                   true,
		"zkctl replace zk3 --address NEW -i hosts.yaml":                 true,
		"zkctl replace HOST -i hosts.yaml":                              false,
		"zkctl events -i hosts.yaml --since 1h":                         false,
		"ssh root@h1 mv /data/version-2 /data/version-2.alone":          true,
		"ssh ops@h1 sudo zkctl server rejoin --config /etc/z.cfg --yes": true,
		"ssh root@h1":                  false,
		"ssh -t root@h1 vi /etc/z.cfg": false,
		"mv hosts.yaml old.yaml":       false,
	} {
		if got := w.worthTyping(line); got != want {
			t.Errorf("%s: %t, want %t", line, got, want)
		}
	}
}
