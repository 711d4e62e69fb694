package kerberos

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
)

// zkctl's commands log in with Kerberos without an inventory.
func TestCommandsLogIn(t *testing.T) {
	s := newSite(t, 1)
	s.RestartAll()
	ann := "ann@" + s.kdc.Realm
	keytab := s.kdc.Keytab(ann)
	byKeytab := "ZKCTL_AUTH=kerberos:" + ann + ":" + keytab
	jaas := testutil.TempFile(t, "client.conf", "Client { "+module(ann, keytab)+" };")
	for _, tc := range []struct {
		env           []string
		command, says string
		status        int
	}{
		{[]string{byKeytab}, "znode whoami", ann, 0},
		{[]string{"ZKCTL_AUTH_FILE=" + jaas}, "znode whoami", ann, 0},
		{[]string{"ZKCTL_AUTH=kerberos", "KRB5CCNAME=FILE:" + s.kdc.Kinit(ann, keytab)}, "znode whoami", ann, 0},
		{[]string{"ZKCTL_AUTH=kerberos"}, "znode whoami", "kinit", 6},
		{[]string{byKeytab}, "ping --count 1", "NETWORK", 0},
		{[]string{byKeytab}, "bench set --connections 2 --keys 2 --duration 1s --rate 50 --warmup 0s", "set", 0},
	} {
		r := cli.Zkctl{Context: t.Context(), Env: append(s.kdc.Env(), tc.env...)}.Run(t, append(strings.Fields(tc.command), "--servers", s.Addr(1))...)
		if r.Status != tc.status || !strings.Contains(r.Out, tc.says) {
			t.Errorf("%v zkctl %s: %v, want status %d and %q\n%s", tc.env, tc.command, r.Err, tc.status, tc.says, r.Out)
		}
	}
}
