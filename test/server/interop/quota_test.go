package interop

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/test/ensemble"
)

// TestZkCliQuota sets, lists, exceeds and removes quotas with zkCli.sh. The
// server enforces them.
func TestZkCliQuota(t *testing.T) {
	const set = "create /q\nsetquota -n 3 /q\nlistquota /q\nsetquota -N 4 /q\nsetquota -B 20 /q\nlistquota /q\n" +
		"create /q/a 12345\ncreate /q/b 12345\ncreate /q/c 12345\ncreate /q/d 12345\nlistquota /q\n" +
		"set /q/a 1234567890\nset /q/a 12345678901\nset /q/a 1\nlistquota /q\nstat /q\n" +
		"get /zookeeper/quota/q/zookeeper_limits\nget /zookeeper/quota/q/zookeeper_stats\ngetAcl /zookeeper/quota\n" +
		"setquota -b 10 /q/a\nsetquota -n 2 /none\nlistquota /none\n" +
		"delquota -N /q\nlistquota /q\ncreate /q/d 1\ndelquota /q\nlistquota /q\ncreate /q/e 12345678901234567890\n" +
		"ls -R /zookeeper\nquit\n"
	const again = "create /r\nsetquota -N 2 /r\ncreate /r/a\ncreate /r/b\nlistquota /r\nls /r\nquit\n"
	setup{config: settings{"enforceQuota": "true"}}.likeApache(t, 3, func(t *testing.T, e *ensemble.Ensemble) string {
		first := zkCli(t, e, set)
		second := zkCli(t, e, again)
		roll(e)
		return first + "-- another quota\n" + second + "-- after other servers took over\n" +
			zkCli(t, e, "listquota /r\ncreate /r/c\nls /r\nquit\n")
	})
}

// zkctl sets a hard limit only on servers that enforce it, and leaves nothing else behind.
func TestSetQuotaNeedsEnforcement(t *testing.T) {
	for _, enforces := range []bool{false, true} {
		t.Run(fmt.Sprint(enforces), func(t *testing.T) {
			setup{config: settings{"enforceQuota": fmt.Sprint(enforces)}}.everywhere(t, func(t *testing.T, e *ensemble.Ensemble) {
				t.Helper()
				znode := func(args ...string) cli.Result {
					return cli.Zkctl{Context: t.Context()}.Run(t, append(append([]string{"znode"}, args...), "--servers", e.Addr(1))...)
				}
				znode("create", "/q")
				if r := znode("setquota", "-N", "1", "/q"); (r.Status == 0) != enforces || strings.Contains(r.Out, "enforceQuota=true") == enforces {
					t.Errorf("setquota: %+v", r)
				}
				if r := znode("create", "/q/a"); (r.Status == 0) == enforces {
					t.Errorf("create: %+v", r)
				}
				if got, want := znode("ls", "/zookeeper/quota").Out, map[bool]string{false: "[]\n", true: "[q]\n"}[enforces]; got != want {
					t.Errorf("the quotas are %q, want %q", got, want)
				}
			})
		})
	}
}
