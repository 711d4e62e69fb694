package install

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/zkclient"
	"github.com/zkctl/zkctl/pkg/client"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/server/condition"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/test/sample"
)

// bootEmptied deletes the data of stopped servers, and starts them as their hosts would.
func bootEmptied(t *testing.T, dir string, n int) {
	t.Helper()
	for _, data := range testutil.Glob(t, filepath.Join(dir, "zk*", "*", "version-2"), 2*n) {
		must(t, os.RemoveAll(data))
	}
	for _, conf := range testutil.Glob(t, filepath.Join(dir, "zk*", "conf", "zoo.cfg"), n) {
		out, err := exec.CommandContext(t.Context(), filepath.Join(dir, "bin", "zkctl"), "server", "start", "--config", conf).CombinedOutput()
		if (err == nil) != (n > 1) { // only a member can wait for the data of others
			t.Fatalf("the start of one of %d empty servers: %v\n%s", n, err, out)
		}
	}
}

func TestEmptiedServersFoundNoEnsemble(t *testing.T) {
	testutil.Long(t, "waits until servers give up their search")
	sample.Omit(t)
	t.Parallel()
	waits := func(m fourletter.Member) bool {
		return slices.ContainsFunc(m.Conditions, func(c condition.Condition) bool { return c.Code == condition.WaitsForVoters })
	}
	for _, n := range []int{1, 3} {
		inv, dir, ports := installLocal(t, n)
		_, err := zkclient.Visit(t, client.Config{Servers: []string{fmt.Sprint("127.0.0.1:", ports[0])}}).Create(t.Context(), "/acknowledged", nil)
		must(t, err)
		s := session(t, inv, nil)
		mustApply(t, s, mustPlanAction(t, s, StopServers))
		bootEmptied(t, dir, n)
		s = session(t, inv, nil)
		testutil.Waiter{Limit: 2 * time.Minute, Pause: 100 * time.Millisecond}.Until(t, "the members wait for data", func() bool {
			return n == 1 || !slices.ContainsFunc(s.Status(t.Context()).Members, func(m fourletter.Member) bool { return !waits(m) })
		})
		mustFail(t, errOf(s.Plan(t.Context())), "no running server has data")
		mustFail(t, errOf(s.PlanAction(t.Context(), StartServers)), "no running server has data")
		install(t, inv, func(o *Options) { o.StartEmpty = true })
	}
}

// Members that have only their logs left are alike. Nothing may advise deleting the data of all but one.
func TestOnlyTheLogsAreLeft(t *testing.T) {
	sample.Omit(t)
	t.Parallel()
	inv, dir, ports := installLocal(t, 3)
	must(t, errOf(zkclient.Visit(t, client.Config{Servers: []string{fmt.Sprint("127.0.0.1:", ports[0])}}).Create(t.Context(), "/a", nil)))
	s := session(t, inv, nil)
	mustApply(t, s, mustPlanAction(t, s, StopServers))
	for _, snapshots := range testutil.Glob(t, filepath.Join(dir, "zk*", "zkdata", "version-2"), 3) {
		must(t, os.RemoveAll(snapshots))
	}
	if _, err := session(t, inv, nil).PlanAction(t.Context(), StartServers); err != nil && strings.Contains(err.Error(), "another history") {
		t.Error(err)
	}
}

// An ensemble gets the default enforceQuota, but not while that would stop an application.
func TestHardQuotasOfAnExistingEnsemble(t *testing.T) {
	sample.Omit(t)
	t.Parallel()
	dir, ports := t.TempDir(), freePorts(t, 3)
	inv := localInventory(t, dir, 1, ports, "")
	uninstallAtEnd(t, inv)
	install(t, localInventory(t, dir, 1, ports, "  enforceQuota: false\n"), nil)
	const limits = "/zookeeper/quota/q/zookeeper_limits"
	open := func() *client.Client {
		return zkclient.Visit(t, client.Config{Servers: []string{fmt.Sprint("127.0.0.1:", ports[0])}})
	}
	c := open()
	must(t, errOf(c.Multi(t.Context(), client.CreateOp("/q", nil), client.CreateOp("/q/a", nil), client.CreateOp("/zookeeper/quota/q", nil),
		client.CreateOp("/zookeeper/quota/q/zookeeper_stats", []byte("count=0,bytes=0")), client.CreateOp(limits, []byte("count=-1,bytes=-1=;countHardLimit=1")))))
	mustFail(t, errOf(session(t, inv, nil).Plan(t.Context())), "writes below /q would be refused")
	must(t, errOf(c.Set(t.Context(), limits, []byte("count=-1,bytes=-1=;countHardLimit=3"), client.AnyVersion)))
	install(t, inv, nil)
	c = open()
	must(t, errOf(c.Create(t.Context(), "/q/b", nil)))
	if _, err := c.Create(t.Context(), "/q/c", nil); !errors.Is(err, proto.ErrQuotaExceeded) {
		t.Errorf("the fourth znode: %v", err)
	}
}

// The new servers cannot tell a standalone server without any transaction from an emptied one.
func TestUnusedServerGetsMembers(t *testing.T) {
	sample.Omit(t)
	t.Parallel()
	dir, ports := t.TempDir(), freePorts(t, 9)
	three := localInventory(t, dir, 3, ports, "")
	uninstallAtEnd(t, three)
	install(t, localInventory(t, dir, 1, ports, ""), nil)
	install(t, three, nil)
}
