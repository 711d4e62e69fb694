package e2e

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/testbed"
)

// In a pipeline nobody can type the passwords for sudo and SSH.
func TestStoredPasswords(t *testing.T) {
	const user, password = testbed.SudoPasswordUser, testbed.SudoPasswordPassword
	w := bootHosts(t, testbed.Plain, 1).scene(t)
	with := func(keys string) string { return w.inventory(t, inventorySpec{ssh: "user: " + user + ", " + keys}) }
	repository := t.TempDir()
	testutil.Run(t, exec.Command("git", "init", "-q", repository))
	file := testutil.WriteFile(t, filepath.Join(repository, "sudo"), "\xff\xfe"+strings.Join(strings.Split(password+"\r\n", ""), "\x00")+"\x00", 0o600) // by PowerShell

	inv := with("sudoPassword: {file: " + file + "}")
	r := w.ok(t, "install", "-i", inv, "--yes")
	says(t, r.all(), "git does not ignore the secret "+file)
	said := r.all()

	inv = with("sudoPassword: {command: echo " + password + "}")
	says(t, w.ok(t, "install", "-i", inv).stdout, "nothing to do")
	said += w.ok(t, "plan", "-i", inv, "-o", "json").all()
	bundle := filepath.Join(t.TempDir(), "bundle.tar.gz")
	w.zkctl(t, "support-bundle", "-i", inv, "-o", bundle)
	said += string(testutil.Output(t, exec.Command("tar", "-xzOf", bundle)))

	pull := w.command(t.Context(), "inventory", "pull", user+"@"+w.hosts()[0].Addr.String())
	pull.Env = append(pull.Env, "ZKCTL_SUDO_PASSWORD="+password)
	r = w.run(t, pull, "pull")
	says(t, r.stdout, "Revision 1 ")
	saysNot(t, r.stdout, "sudoPassword")

	says(t, w.userWithoutKey(t).ok(t, "plan", "-i", with("password: {file: "+file+"}")).stdout, "nothing to do")

	inv = with("sudoPassword: {env: NOT_SET}")
	w.ok(t, "status", "-i", inv)
	says(t, w.exits(t, 1, "inventory", "check", inv).stderr, "NOT_SET is not set")
	says(t, w.exits(t, 1, "plan", "-i", inv).stderr, "NOT_SET is not set")
	r = w.exits(t, 1, "plan", "-i", with("sudoPassword: {command: echo wrong-pass}"))
	says(t, r.stderr, "the password of ssh.sudoPassword was refused", "try: correct ssh.sudoPassword")

	for _, log := range testutil.Glob(t, filepath.Join(w.home, ".zkctl", "log", "*"), 1) {
		said += string(testutil.ReadFile(t, log))
	}
	saysNot(t, said+r.all()+execIn(t, w.hosts()[0], "cat /var/lib/zkctl-host/*.json /var/log/zkctl/*.log /etc/zkctl/*.*"), password, "wrong-pass")
}
