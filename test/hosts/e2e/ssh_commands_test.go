package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// An sshCommand is a command that is typed while only SSH reaches the hosts.
type sshCommand struct {
	line   string // with {backup} for the newest backup
	says   string
	status int
	lasts  bool // it runs until it is interrupted
}

// dailyCommands leave the servers running. Each finds what those before it have left.
func dailyCommands() []sshCommand {
	return []sshCommand{
		{line: "status", says: "asked on their hosts"},
		{line: "leader", says: ".test:2"},
		{line: "doctor", says: "no findings"},
		{line: "top --batch -n 1", says: "follower"},
		{line: "4lw srvr", says: "Mode: leader"},
		{line: "ping --count 1", says: "through SSH"},
		{line: "znode create /a first"},
		{line: "lock /lock -- echo held", says: "held"},
		{line: "clients"},
		{line: "web", says: "which leads", lasts: true},
	}
}

// otherCommands follow dailyCommands.
func otherCommands() []sshCommand {
	return []sshCommand{
		{line: "inventory check"},
		{line: "inventory targets", says: "no port for metrics", status: 1},
		{line: "plan", says: "nothing to do"},
		{line: "install", says: "nothing to do"},
		{line: "doctor --security", says: "lines to the inventory", status: 3},
		{line: "sessions --admin-port 8080"},
		{line: "clients balance --dry-run", says: "CLIENTS"},
		{line: "watches"},
		{line: "events"},
		{line: "logs", says: "serving clients"},
		{line: "history", says: "install"},
		{line: "support-bundle"},
		{line: "purge"},
		{line: "backup --to backups"},
		{line: "backup verify {backup}", says: "valid"},
		{line: "backup list backups", says: "ZNODES"},
		{line: "znode set /a second"},
		{line: "znode sync /a"},
		{line: "znode get /a", says: "second"},
		{line: "znode config", says: "participant"},
		{line: "znode cp /a /b"},
		{line: "znode mv /b /c"},
		{line: "znode diff /a /c"},
		{line: "znode du /"},
		{line: "znode edit /a"},
		{line: "znode export /a a.json"},
		{line: "znode import a.json /d"},
		{line: "znode find /", says: "/d"},
		{line: "znode setAcl /d world:anyone:cdrw"},
		{line: "znode getAcl /d", says: "cdrw"},
		{line: "znode getAllChildrenNumber /"},
		{line: "znode setquota -n 9 /d"},
		{line: "znode listquota /d", says: "9"},
		{line: "znode delquota /d"},
		{line: "znode ls /", says: "zookeeper"},
		{line: "znode ls2 /", says: "zookeeper"},
		{line: "znode stat /a"},
		{line: "znode tree /", says: "zookeeper"},
		{line: "znode whoami", says: "admin"},
		{line: "znode watch /a", says: "/a", lasts: true},
		{line: "znode delete /c"},
		{line: "znode deleteall /a"},
		{line: "znode log /a", says: "delete"},
		{line: "znode restore /a --backup {backup} --yes"},
		{line: "shell get /a", says: "first"},
		{line: "elect /elect -- echo leads", says: "leads"},
		{line: "elect who /a", says: "free"},
		{line: "lock ls /a", says: "free"},
		{line: "register /service -- true"},
		{line: "members /"},
		{line: "config set /conf template"},
		{line: "config render template:rendered --once"},
		{line: "bench --connections 3 --keys 3 --duration 200ms --warmup 1ms mix", says: "through SSH"},
		{line: "leader move --yes"},
		{line: "stop --only h3 --yes"},
		{line: "status", says: "check on h3.test that the server runs", status: 3},
		{line: "start"},
		{line: "restart --yes", says: "3 of 3"},
		{line: "upgrade --yes", says: "nothing to do"},
		{line: "rollback --yes", says: "nothing to do"},
		{line: "restore {backup} --yes"},
		{line: "tls enable --yes"},
		{line: "tls rotate --yes"},
		{line: "tls status"},
		{line: "znode get --tls /a", says: "first"},
		{line: "status --tls --tls-server-name other.test", says: "certificate", status: 4},
		{line: "tls disable --yes"},
		{line: "znode reconfig --remove 3"},
		{line: "reconfig --yes"},
		{line: "rename h3 third --yes"},
		{line: "replace third --yes"},
		{line: "remove third --yes"},
	}
}

// lastCommands follow otherCommands and the loss of h2.
func lastCommands() []sshCommand {
	return []sshCommand{
		{line: "recover --yes"},
		{line: "znode get /a", says: "first"},
		{line: "uninstall --yes"},
	}
}

// migrationCommands are typed at an adopted server of Apache ZooKeeper.
func migrationCommands() []sshCommand {
	return []sshCommand{
		{line: "status", says: "standalone"},
		{line: "znode create /old kept"},
		{line: "migrate --yes"},
		{line: "migrate --back --yes"},
		{line: "znode get /old", says: "kept"},
	}
}

// The reference is generated from the commands, and a test of cmd/zkctl keeps it complete.
func TestEveryCommandIsTypedOverSSH(t *testing.T) {
	reference := testutil.ReadFile(t, "../../../docs/reference/commands.md")
	typed, found := slices.Concat(dailyCommands(), otherCommands(), lastCommands(), migrationCommands()), 0
	for _, section := range strings.Split(string(reference), "## zkctl ")[1:] {
		name, text, _ := strings.Cut(section, "\n")
		if !strings.Contains(text, "`-i, --inventory") {
			continue
		}
		if found++; !slices.ContainsFunc(typed, func(c sshCommand) bool { return strings.HasPrefix(c.line+" ", name+" ") }) {
			t.Errorf("zkctl %s takes an inventory, so it must work through SSH alone: add it to otherCommands", name)
		}
	}
	if found == 0 {
		t.Error("the reference has no command with an inventory")
	}
}

// types runs commands with the inventory that the environment names.
func (w *world) types(t *testing.T, commands ...sshCommand) {
	t.Helper()
	for _, c := range commands {
		if backups, _ := filepath.Glob(filepath.Join(w.Dir, "backups/*")); backups != nil {
			c.line = strings.ReplaceAll(c.line, "{backup}", backups[0])
		}
		operator := &w.Fixture
		if strings.HasSuffix(c.line, "--yes") {
			operator = w.sometimes(c.line)
		}
		if c.lasts {
			s := w.terminal(t, strings.Fields(c.line)...)
			eventually(t, c.line+" to print "+c.says, func() error {
				if strings.Contains(s.String(), c.says) {
					return nil
				}
				w.OK(t, "znode", "set", "/a", "first") // a watch needs a change
				return errors.New(s.String())
			})
			saysNot(t, s.String(), "try:")
			must(t, s.cmd.Process.Signal(os.Interrupt))
			s.cmd.Wait(t) // some commands die from the signal
		} else if r := operator.Zkctl(t, strings.Fields(c.line)...); r.Code != c.status || !strings.Contains(r.All(), c.says) {
			t.Errorf("zkctl %s: exit status %d, want %d and %q\n%s", c.line, r.Code, c.status, c.says, r.All())
		}
	}
}
