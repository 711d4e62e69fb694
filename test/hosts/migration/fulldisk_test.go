package migration

import (
	"regexp"
	"slices"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

// After its disk was full, an Apache follower serves again from memory. A plan that ends its process is refused, with steps that work.
func TestPlanRefusesLostWrites(t *testing.T) {
	sample.Long(t)
	j := startJourney(t, apachebed.Options{Layout: apachebed.Debian}, ":")
	j.sh("zkctl adopt --accept-new-host-keys h1 >hosts.yaml")
	leader := j.WaitServing(t)
	full := j.Servers[slices.IndexFunc(j.Servers, func(h *testbed.Host) bool { return h != leader })]
	harness.Exec(t, full, `set -e; systemctl stop zookeeper
cp -a /var/lib/zookeeper /root/data; mount -t tmpfs -o size=20m disk /var/lib/zookeeper; cp -a /root/data/. /var/lib/zookeeper
systemctl start zookeeper`)
	j.WaitServing(t)
	j.Fill(t, 1, 1, full)
	const warning = " may lack writes on its disk"
	testutil.Lacks(t, j.sh("zkctl restart --dry-run"), warning)

	testutil.Must(t, full.FillDisk(t.Context(), "/var/lib/zookeeper"))
	j.Fill(t, 4, 100<<10, leader)
	harness.Exec(t, full, "timeout 60 sh -c 'until grep -q \"Severe unrecoverable error\" /var/log/zookeeper/zookeeper.log; do sleep 0.2; done'")
	testutil.Must(t, full.FreeDisk(t.Context(), "/var/lib/zookeeper"))
	j.WaitServing(t)

	j.expect(0, "status", full.Name+warning)
	for _, command := range []string{"restart --yes", "stop --yes", "restart --yes --run true", "migrate --yes"} {
		j.expect(1, command, full.Name+warning)
	}
	testutil.Lacks(t, j.sh("zkctl restart --dry-run --only "+leader.Name), warning)

	refusal := j.Expect(t, 1, "zkctl restart --yes -i "+inventory).All()
	steps := regexp.MustCompile(`data: (ssh .*); then (zkctl start .*)`).FindStringSubmatch(refusal)
	if steps == nil {
		t.Fatalf("no steps in %s", refusal)
	}
	j.sh(steps[1])
	j.sh(steps[2])
	testutil.Lacks(t, j.sh("zkctl restart --dry-run"), warning)
}
