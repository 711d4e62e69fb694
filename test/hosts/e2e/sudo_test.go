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
	w := boot(t, testbed.Plain, 1)
	with := func(keys string) string { return w.inventory(t, inventorySpec{ssh: "user: " + user + ", " + keys}) }
	repository := t.TempDir()
	testutil.Run(t, exec.Command("git", "init", "-q", repository))
	file := testutil.WriteFile(t, filepath.Join(repository, "sudo"), "\xff\xfe"+strings.Join(strings.Split(password+"\r\n", ""), "\x00")+"\x00", 0o600) // by PowerShell

	inv := with("sudoPassword: {file: " + file + "}")
	r := w.OK(t, "install", "-i", inv, "--yes")
	says(t, r.All(), "git does not ignore the secret "+file)
	said := r.All()

	inv = with("sudoPassword: {command: echo " + password + "}")
	says(t, w.OK(t, "install", "-i", inv).Stdout, "nothing to do")
	said += w.OK(t, "plan", "-i", inv, "-o", "json").All()
	bundle := filepath.Join(t.TempDir(), "bundle.tar.gz")
	w.Zkctl(t, "support-bundle", "-i", inv, "-o", bundle)
	said += string(testutil.Output(t, exec.Command("tar", "-xzOf", bundle)))

	r = w.withEnv("ZKCTL_SUDO_PASSWORD="+password).OK(t, "inventory", "pull", user+"@"+w.Servers[0].Addr.String())
	says(t, r.Stdout, "Revision 1 ")
	saysNot(t, r.Stdout, "sudoPassword")

	says(t, w.userWithoutKey(t).OK(t, "plan", "-i", with("password: {file: "+file+"}")).Stdout, "nothing to do")

	inv = with("sudoPassword: {env: NOT_SET}")
	w.OK(t, "status", "-i", inv)
	says(t, w.Exits(t, 1, "inventory", "check", inv).Stderr, "NOT_SET is not set")
	says(t, w.Exits(t, 1, "plan", "-i", inv).Stderr, "NOT_SET is not set")
	r = w.Exits(t, 1, "plan", "-i", with("sudoPassword: {command: echo wrong-pass}"))
	says(t, r.Stderr, "the password of ssh.sudoPassword was refused", "try: correct ssh.sudoPassword")

	for _, log := range testutil.Glob(t, filepath.Join(w.Home, ".zkctl", "log", "*"), 1) {
		said += string(testutil.ReadFile(t, log))
	}
	saysNot(t, said+r.All()+execIn(t, w.Servers[0], "cat /var/lib/zkctl-host/*.json /var/log/zkctl/*.log /etc/zkctl/*.*"), password, "wrong-pass")
}
