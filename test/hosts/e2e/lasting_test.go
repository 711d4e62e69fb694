package e2e

import (
	"testing"

	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/testbed"
)

// The host kills the processes of a user at logout.
func TestLasting(t *testing.T) {
	t.Parallel()
	need.File(t, "/usr/share/pam-configs/systemd", "libpam-systemd")
	killing := func(run func(*testing.T, *world)) func(*testing.T, *world) {
		return func(t *testing.T, w *world) {
			execIn(t, w.Servers[0], `mkdir -p /etc/systemd/logind.conf.d; printf '[Login]\nKillUserProcesses=yes\n' >/etc/systemd/logind.conf.d/kill.conf
systemctl restart systemd-logind`)
			run(t, w)
		}
	}
	play(t, testbed.Systemd, scene{"with sudo and data in memory", killing(lastsWithSudo), 1},
		scene{"without root", killing(lastsWithoutRoot), 1}, scene{"Apache", killing(apacheLasts), 1})
}

// outlasts waits until logind has ended all sessions of ops with their processes. The server must still serve.
func (w *world) outlasts(t *testing.T, inv string) {
	t.Helper()
	awaitIn(t, w.Servers[0], `! grep -ls "user-$(id -u ops).slice/session-" /proc/[0-9]*/cgroup | grep . >&2`)
	w.OK(t, "status", "-i", inv)
}

func lastsWithSudo(t *testing.T, w *world) {
	execIn(t, w.Servers[0], "mkdir -p /srv/fast /tmp/zk /srv/bound; mount -t tmpfs none /srv/fast; mount --bind /tmp/zk /srv/bound; ln -s fast /srv/link")
	const volatile = "service: {manager: builtin}\npaths: {dataDir: /srv/fast/data, dataLogDir: /srv/bound/log"
	warnings := []string{"dataDir /srv/fast/data is in memory (tmpfs at /srv/fast)", "dataLogDir /srv/bound/log is "}
	inv := w.inventory(t, inventorySpec{ssh: "user: ops", extra: volatile + "}"})
	says(t, w.Exits(t, 1, "install", "-i", inv, "--yes").All(), append(warnings, "paths.allowVolatile")...)
	execIn(t, w.Servers[0], "[ ! -e /srv/fast/data ]")
	w.OK(t, "install", "-i", w.inventory(t, inventorySpec{ssh: "user: ops", extra: volatile + ", allowVolatile: true}"}), "--yes")
	inv = w.inventory(t, inventorySpec{ssh: "user: ops", extra: volatile + "}"})
	says(t, w.OK(t, "install", "-i", inv, "--yes").All(), warnings...)
	w.outlasts(t, inv)
	says(t, w.Exits(t, 3, "doctor", "-i", inv).Stdout, append(warnings, "data-volatile")...)
	inv = w.inventory(t, inventorySpec{ssh: "user: ops", extra: "service: {manager: builtin}"})
	saysNot(t, w.OK(t, "install", "-i", inv, "--yes").All(), "a reboot")
	w.outlasts(t, inv)
	saysNot(t, w.Zkctl(t, "doctor", "-i", inv).Stdout, "data-volatile")
	inv = w.inventory(t, inventorySpec{ssh: "user: ops", extra: "service: {manager: builtin}\npaths: {dataLogDir: /srv/link/log}"})
	says(t, w.Exits(t, 1, "install", "-i", inv, "--yes").All(), "dataLogDir /srv/link/log (really /srv/fast/log) is in memory")
}

func lastsWithoutRoot(t *testing.T, w *world) {
	h := w.Servers[0]
	inv := w.inventory(t, inventorySpec{ssh: "user: ops, sudo: false", extra: "service: {user: ops, manager: builtin, profile: false}\npaths: {baseDir: /home/ops/zk}"})
	says(t, w.Exits(t, 1, "install", "-i", inv, "--yes").All(), "loginctl enable-linger ops")
	execIn(t, h, "[ ! -e /home/ops/zk ] && loginctl enable-linger ops")
	w.OK(t, "install", "-i", inv, "--yes")
	w.outlasts(t, inv)
	byHand := func(verb string) string {
		const line = `zkctl=$(find zk -type f -name zkctl); cfg=$(find "$PWD/zk" -name zoo.cfg); "$zkctl" server `
		r := w.Sh(t, shellquote.Words("ssh", "-F", w.SSHConfig(), "ops@"+h.Name, line+verb+` --config "$cfg"`))
		says(t, r.Stdout, "STARTED")
		return r.Stderr
	}
	saysNot(t, byHand("restart"), "linger")
	w.outlasts(t, inv)

	execIn(t, h, "rm /var/lib/systemd/linger/ops")
	says(t, w.Exits(t, 1, "restart", "-i", inv, "--yes").All(), "loginctl enable-linger ops")
	says(t, byHand("restart"), "loginctl enable-linger ops")
}

// Apache's script starts the server, with the data where its sample file has them.
func apacheLasts(t *testing.T, w *world) {
	need.File(t, "/usr/share/java/zookeeper.jar", "zookeeper")
	h := w.Servers[0]
	execIn(t, h, `mkdir -p /opt/old; cd /opt/old; printf 'dataDir=/tmp/zookeeper\nclientPort=2182\nadmin.enableServer=false\n4lw.commands.whitelist=*\n' >zoo.cfg
printf '#!/bin/sh\njava -Xmx64m -cp /usr/share/java/zookeeper.jar org.apache.zookeeper.server.quorum.QuorumPeerMain /opt/old/zoo.cfg >/dev/null 2>&1 &\n' >start
chmod 755 start; install -d -o ops /tmp/zookeeper /tmp/zookeeper/version-2; setpriv --reuid ops --regid ops --init-groups setsid ./start`)
	inv := testutil.TempFile(t, "hosts.yaml", `name: old
ssh: {user: ops}
engine: apache
apache: {version: 3.8.0, config: /opt/old/zoo.cfg, dataDir: /tmp/zookeeper, user: ops, start: /opt/old/start}
ports: {client: 2182}
hosts: [{name: h1, id: 1, address: `+h.Addr.String()+`}]`)
	w.awaitExit(t, 0, "status", "-i", inv)
	says(t, w.OK(t, "plan", "-i", inv).All(), "dataDir /tmp/zookeeper is ", "in its zoo.cfg")
	says(t, w.Exits(t, 3, "doctor", "-i", inv).Stdout, "data-volatile")
	w.OK(t, "restart", "-i", inv, "--yes")
	w.outlasts(t, inv)
}
