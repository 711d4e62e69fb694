package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/test/freeport"
	"github.com/zkctl/zkctl/test/need"
)

func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		testutil.WriteFile(t, filepath.Join(dir, name), text, 0o600)
	}
}

// Local servers get no passwords in their environment, and the logins cannot be removed while ACLs need them.
func TestLocalServerWithLogins(t *testing.T) {
	need.Integration(t)
	testutil.Long(t, "a long test")
	t.Parallel()
	home, ports := t.TempDir(), freeport.Many(t, 3)
	env := []string{"PATH=" + os.Getenv("PATH"), "HOME=" + home, "MARK=" + home, "ZKCTL_INVENTORY=hosts.yaml"}
	run := func(want int, line string) string {
		t.Helper()
		return cli.Zkctl{Dir: home, Env: env}.Exits(t, want, strings.Fields(line)...).Out
	}
	open := fmt.Sprintf("name: logins%d\nconnection: local\npaths: {baseDir: ~/zk}\nconfig: {clientPortAddress: 127.0.0.1, preAllocSize: 64, admin.enableServer: false}\n"+
		"hosts: [{name: zk1, address: 127.0.0.1, ports: {client: %[1]d, quorum: %d, election: %d}}]\n", ports[0], ports[1], ports[2])
	closed := open + "auth:\n  superUser: admin\n  required: true\n  users: [{name: admin, password: {env: ADMIN_PW}}, {name: app, password: {command: 'echo $ADMIN_PW'}}]\n"
	writeFiles(t, home, map[string]string{"hosts.yaml": closed + "  acls: [{path: /app/a, acl: [sasl:app:cdrwa, world:anyone:r]}]\n"})
	env = append(env, "ADMIN_PW=hush-1", "ZKCTL_AUTH=sasl:admin:hush-1")
	t.Cleanup(func() { run(cmdutil.ExitOK, "uninstall --yes --delete-data --revert") })
	for _, line := range []string{"install --yes", "restart --yes"} {
		run(cmdutil.ExitOK, line)
		files, _ := filepath.Glob("/proc/[0-9]*/environ") // the pattern is valid
		found := false
		for _, file := range files {
			if text, _ := os.ReadFile(file); strings.Contains(string(text), "MARK="+home+"\x00") {
				if found = true; strings.Contains(string(text), "hush") {
					t.Errorf("after %s, %s has a password", line, file)
				}
			}
		}
		if !found {
			t.Errorf("after %s, no server runs", line)
		}
	}

	run(cmdutil.ExitOK, "znode setAcl /app/a world:anyone:cdrwa")
	run(cmdutil.ExitOK, "backup --to .")
	backups, _ := filepath.Glob(home + "/*.tar.gz") // the pattern is valid
	match(t, "restore", run(cmdutil.ExitOK, "restore --yes "+strings.Join(backups, " ")), `To apply auth.acls after the restore: zkctl install`)
	match(t, "install after it", run(cmdutil.ExitOK, "install --yes"), `set the ACL of /app/a`)

	whole := env
	env = env[:4]
	if out := run(cmdutil.ExitFailed, "plan"); strings.Count(out, "ADMIN_PW is not set") != 1 {
		t.Errorf("plan must name a missing password once:\n%s", out)
	}
	env = whole[:5]

	writeFiles(t, home, map[string]string{"hosts.yaml": open})
	match(t, "without auth", run(cmdutil.ExitFailed, "install --yes --revert"), `stopped, because .* nobody could change the ACLs of /app/a$`, `--allow-lockout`)
	writeFiles(t, home, map[string]string{"hosts.yaml": closed + "  acls: [{path: /, acl: [world:anyone:cdrwa]}]\n"})
	match(t, "opening", run(cmdutil.ExitOK, "install --yes"), `set the ACL of / `)
	writeFiles(t, home, map[string]string{"hosts.yaml": open})
	run(cmdutil.ExitOK, "install --yes --revert")
	run(cmdutil.ExitOK, "znode set /app/a x")
}

// reconfig and remove log in with SASL as the file of --auth-file says.
func TestMembersChangeWithSASLFile(t *testing.T) {
	need.Integration(t)
	testutil.Long(t, "a long test")
	t.Parallel()
	r := noTerminal{t, t.TempDir()}
	writeFiles(t, r.home, map[string]string{
		"jaas.conf": `Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_admin="right"; };`, "right": "sasl:admin:right", "wrong": "sasl:admin:wrong",
	})
	inv := writeLocal(t, r.home, "hosts.yaml", "  tickTime: 500\n  fastFailover: false\n  admin.enableServer: false\n  reconfigEnabled: true\n  superUser: admin\n"+
		"  authProvider.sasl: org.apache.zookeeper.server.auth.SASLAuthenticationProvider\n  java.security.auth.login.config: "+r.home+"/jaas.conf\n")
	run := func(want int, line string) string {
		t.Helper()
		out, errOut := r.zkctl(want, append(strings.Fields(line), "-i", inv)...)
		return out + errOut
	}
	edit := func(from, to string) {
		text := testutil.ReadFile(t, inv)
		writeFiles(t, r.home, map[string]string{"hosts.yaml": strings.Replace(string(text), from, to, 1)})
	}
	binary, login := " --binary "+realZkctl(t), " --yes --auth-file "+r.home
	t.Cleanup(func() { run(cmdutil.ExitOK, "uninstall --yes --delete-data --revert") })
	run(cmdutil.ExitOK, "install --yes"+binary)
	edit("{name: zk3,", "{name: zk3, role: observer,")
	match(t, "a wrong password", run(cmdutil.ExitFailed, "reconfig"+login+"/wrong"), `check the credentials in the file`)
	run(cmdutil.ExitOK, "reconfig"+login+"/right")
	match(t, "reconfig", run(cmdutil.ExitOK, "znode config"), `server.3=.*:observer`)
	run(cmdutil.ExitOK, "remove zk3"+login+"/right"+binary)
	if out := run(cmdutil.ExitOK, "znode config"); strings.Contains(out, "server.3") {
		t.Errorf("after remove:\n%s", out)
	}
}
