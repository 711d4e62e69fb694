package e2e

import (
	"errors"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/testbed"
)

// The host kills the processes of a user at logout.
func TestLasting(t *testing.T) {
	testutil.Long(t, "the smoke test is TestPlain")
	t.Parallel()
	need.File(t, "/usr/share/pam-configs/systemd", "libpam-systemd")
	w := bootHosts(t, testbed.Systemd, 1)
	execIn(t, w.hosts()[0], `mkdir -p /etc/systemd/logind.conf.d; printf '[Login]\nKillUserProcesses=yes\n' >/etc/systemd/logind.conf.d/kill.conf
systemctl restart systemd-logind`)
	w.playBare(t, append([]scene{{name: "with sudo and data in memory", run: lastsWithSudo}, {name: "without root", run: lastsWithoutRoot}},
		underBoth([]scene{{name: "Apache", run: apacheLasts}})...))
}

// outlasts waits until logind has ended all sessions of ops with their processes. The server must still serve.
func (w *world) outlasts(t *testing.T, inv string) {
	t.Helper()
	eventually(t, "the end of the sessions", func() error {
		if left := execIn(t, w.hosts()[0], `grep -ls "user-$(id -u ops).slice/session-" /proc/[0-9]*/cgroup; :`); left != "" {
			return errors.New(left)
		}
		return nil
	})
	w.ok(t, "status", "-i", inv)
}

func lastsWithSudo(t *testing.T, w *world) {
	execIn(t, w.hosts()[0], "mkdir -p /srv/fast /tmp/zk /srv/bound; mount -t tmpfs none /srv/fast; mount --bind /tmp/zk /srv/bound")
	inv := w.inventory(t, inventorySpec{ssh: "user: ops", extra: "service: {manager: builtin}\npaths: {dataDir: /srv/fast/data, dataLogDir: /srv/bound/log}"})
	warnings := []string{"dataDir /srv/fast/data is in memory (tmpfs at /srv/fast)", "dataLogDir /srv/bound/log is "}
	says(t, w.ok(t, "install", "-i", inv, "--yes").all(), warnings...)
	w.outlasts(t, inv)
	says(t, w.exits(t, 3, "doctor", "-i", inv).stdout, append(warnings, "data-volatile")...)
	if *both {
		inv = w.inventory(t, inventorySpec{ssh: "user: ops", extra: "service: {manager: builtin}"})
		saysNot(t, w.ok(t, "install", "-i", inv, "--yes").all(), "a reboot")
		w.outlasts(t, inv)
		saysNot(t, w.zkctl(t, "doctor", "-i", inv).stdout, "data-volatile")
	}
}

func lastsWithoutRoot(t *testing.T, w *world) {
	h := w.hosts()[0]
	inv := w.inventory(t, inventorySpec{ssh: "user: ops, sudo: false", extra: "service: {user: ops, manager: builtin, profile: false}\npaths: {baseDir: /home/ops/zk}"})
	says(t, w.exits(t, 1, "install", "-i", inv, "--yes").all(), "loginctl enable-linger ops")
	execIn(t, h, "[ ! -e /home/ops/zk ] && loginctl enable-linger ops")
	w.ok(t, "install", "-i", inv, "--yes")
	w.outlasts(t, inv)
	if !*both {
		return
	}
	byHand := func(verb string) string {
		const line = `zkctl=$(find zk -type f -name zkctl); cfg=$(find "$PWD/zk" -name zoo.cfg); "$zkctl" server `
		r := w.run(t, w.tb.Controller().Command(t.Context(), "ssh", "-i", w.tb.KeyFile(), "-o", "UserKnownHostsFile="+w.tb.KnownHosts(),
			"ops@"+h.Addr.String(), line+verb+` --config "$cfg"`), "server "+verb)
		says(t, r.stdout, "STARTED")
		return r.stderr
	}
	saysNot(t, byHand("restart"), "linger")
	w.outlasts(t, inv)

	execIn(t, h, "rm /var/lib/systemd/linger/ops")
	says(t, w.exits(t, 1, "restart", "-i", inv, "--yes").all(), "loginctl enable-linger ops")
	says(t, byHand("restart"), "loginctl enable-linger ops")
}

// Apache's script starts the server, with the data where its sample file has them.
func apacheLasts(t *testing.T, w *world) {
	need.File(t, "/usr/share/java/zookeeper.jar", "zookeeper")
	h := w.hosts()[0]
	execIn(t, h, `mkdir -p /opt/old; cd /opt/old; printf 'dataDir=/tmp/zookeeper\nclientPort=2182\nadmin.enableServer=false\n4lw.commands.whitelist=*\n' >zoo.cfg
printf '#!/bin/sh\njava -Xmx64m -cp /usr/share/java/zookeeper.jar org.apache.zookeeper.server.quorum.QuorumPeerMain /opt/old/zoo.cfg >/dev/null 2>&1 &\n' >start
chmod 755 start; install -d -o ops /tmp/zookeeper /tmp/zookeeper/version-2; setpriv --reuid ops --regid ops --init-groups setsid ./start`)
	inv := testutil.TempFile(t, "hosts.yaml", `name: old
ssh: {user: ops}
engine: apache
apache: {version: 3.8.0, config: /opt/old/zoo.cfg, dataDir: /tmp/zookeeper, user: ops, start: /opt/old/start}
ports: {client: 2182}
hosts: [{name: h1, id: 1, address: `+h.Addr.String()+`}]`)
	eventually(t, "the server", func() error {
		if r := w.zkctl(t, "status", "-i", inv); r.code != 0 {
			return errors.New(r.all())
		}
		return nil
	})
	says(t, w.ok(t, "plan", "-i", inv).all(), "dataDir /tmp/zookeeper is ", "in its zoo.cfg")
	says(t, w.exits(t, 3, "doctor", "-i", inv).stdout, "data-volatile")
	w.ok(t, "restart", "-i", inv, "--yes")
	w.outlasts(t, inv)
}
