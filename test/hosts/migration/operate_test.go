package migration

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/sample"
)

// TestOperate runs the commands for an adopted ensemble on Debian's package, under load.
func TestOperate(t *testing.T) {
	sample.Long(t)
	j := startJourney(t, apachebed.Options{Layout: apachebed.Debian}, ":")
	h1 := j.Servers[0]
	expect := func(status int, command string, texts ...string) string {
		t.Helper()
		return j.Expect(t, status, "zkctl "+command, texts...).All()
	}
	// state shows what must stay as it is: Kafka's process, and the owners of Apache's files.
	const state = "systemctl show -p MainPID kafka; find /var/lib/zookeeper /var/log/zookeeper ! -type l ! -user zookeeper; find /var/tmp /var/lib/zookeeper -name '.zkctl*'"
	first := j.collect(state)
	j.Expect(t, 0, `zkctl adopt --accept-new-host-keys h1 >hosts.yaml && mkdir backups && echo '{name: a, hosts: [{name: h1, address: h1}]}' >plain.yaml`)
	j.Env = []string{"ZKCTL_INVENTORY=" + inventory}
	expect(1, "logs -i plain.yaml", "zkctl adopt")
	expect(1, "stop -i plain.yaml -y", "zkctl adopt")

	writer := j.StartWriter(t) // also for the commands that only read
	expect(0, "status", "HEALTHY")
	expect(0, "doctor", "no findings")
	expect(0, "logs --since 10m --grep 'ELECTION TOOK'", "h1  ", "h2  ", "h3  ")
	expect(0, "backup --to backups", " znodes at ")
	expect(0, "znode create /gone value && zkctl znode delete /gone && zkctl znode log /gone | tee gone.log", "via h", "zkctl znode restore /gone --undo 0x")
	expect(0, `znode get /gone --at $(grep -o 'after 0x[0-9a-f]*' gone.log | cut -d' ' -f2)`, "value", "state after zxid")
	expect(0, "support-bundle -o bundle.tgz && tar xOzf bundle.tgz --wildcards '*/h1/zoo.cfg'", "dataDir=/var/lib/zookeeper")
	for _, command := range []string{"create /undo", "create /undo/a kept", "deleteall /undo"} {
		expect(0, "znode "+command)
	}
	expect(0, "znode restore /undo -y --undo $(zkctl znode log -i hosts.yaml -R /undo 2>&1 | grep -o 'restore /undo --undo [^ ]*' | cut -d' ' -f4)", "created: 2,")
	expect(0, "znode get /undo/a", "kept")
	j.Expect(t, 0, "sed -i 's/keep: 30/keep: 3/' hosts.yaml") // autopurge still keeps 30
	expect(0, "purge -o json", `"keep": 30`)

	leader := j.WaitServing(t)
	out := expect(0, "restart -y", "HEALTHY")
	if last := out[strings.LastIndex(out, "restart server "):]; !strings.HasPrefix(last, "restart server "+leader.Name) {
		t.Errorf("the leader %s was not the last one:\n%s", leader.Name, out)
	}
	expect(0, "stop -y --only h1")
	harness.Exec(t, h1, "! ps -C java -o stat= | grep -v Z")
	j.AwaitStatus(t, inventory, "a degraded ensemble", func(s fixture.Status) bool { return s.Verdict == "degraded" }) // h1 may have led
	expect(3, "doctor", "server-stopped", "zkctl start -i hosts.yaml --only h1")
	expect(1, "restart -y --only h2", "quorum")
	expect(0, "start", "HEALTHY")
	expect(0, "history", "stop server h1")

	expect(0, "install -y --only h1")
	expect(0, "plan --only h1", "nothing to do")
	harness.Exec(t, h1, "test ! -e /etc/zkctl && systemctl start zkctl-h1-purge && systemctl cat zkctl-h1-purge | grep -c -e '--keep 30$' -e '^User=zookeeper$' | grep -x 2")
	j.Expect(t, 0, "echo 'backup: {dir: /var/backups/zk, stagger: 1s}' >>hosts.yaml")
	expect(0, "install -y --only h1")
	expect(0, "plan --only h1", "nothing to do")
	harness.Exec(t, h1, "systemctl start zkctl-h1-backup && zkctl backup verify /var/backups/zk/*")
	testutil.Lacks(t, expect(3, "doctor", "h2: backup-fails"), "h1: backup-")
	expect(0, "uninstall -y", "unchanged")
	harness.Exec(t, h1, "ls /var/backups/zk/*.tar.gz && test ! -e /etc/zkctl && test ! -e /usr/local/bin/zkctl && ! ls /etc/systemd/system | grep zkctl")

	if after := j.collect(state); after != first {
		t.Errorf("before:\n%s\nafter:\n%s", first, after)
	}
	writer.Progress(t)
	j.Verify(t, writer)
}
