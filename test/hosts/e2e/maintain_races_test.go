package e2e

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/testbed"
)

// The cases of TestMaintenance in this file place a reboot or a lost connection at an exact step of zkctl.

// wrap puts a shell script before a program in the PATH of h1, and returns its path.
func (w *world) wrap(t *testing.T, program, script string) string {
	t.Helper()
	file := "/usr/local/sbin/" + program
	execIn(t, w.Servers[0], `printf '#!/bin/sh\n%s\n' "$2" >$1; chmod +x $1`, file, script)
	return file
}

// disturbStart patches h1. The script runs in place of the setsid that starts the command.
func (w *world) disturbStart(t *testing.T, script string) {
	t.Helper()
	inv, wrapper := w.leading(t), w.wrap(t, "setsid", `rm "$0"; `+script)
	says(t, w.OK(t, "restart", "-i", inv, "--yes", "--only", "h1", "--run", patch).All(), "patched h1")
	execIn(t, w.Servers[0], "[ ! -e $1 ]", wrapper)
	w.wantTally(t, "0/1 0/0 0/0")
}

// The connection ends after the command has started, and before zkctl has the answer.
func unconfirmedStart(t *testing.T, w *world) {
	w.disturbStart(t, `pkill -STOP -f '^sshd.*: roo[t]'; /usr/bin/setsid -w "$@"; exec pkill -KILL -f '^sshd.*: roo[t]'`)
}

// A shutdown can end the shell that starts the command before it ends the connection.
func signalDuringStart(t *testing.T, w *world) {
	w.disturbStart(t, `kill -STOP $PPID; /usr/bin/setsid -w "$@"; kill -TERM $PPID; kill -CONT $PPID`)
}

// The host answers once on a new connection, and then goes down.
func rebootDuringReconnection(t *testing.T, w *world) {
	inv := w.leading(t)
	w.wrap(t, "systemctl", `[ "$1" = is-system-running ] && [ -e /run/reads ] && echo >>/run/reads || exec /bin/systemctl "$@"
case $(wc -l </run/reads) in
1) until [ -s /root/patches ]; do sleep 0.2; done; pkill -KILL -f '^sshd.*: roo[t]';;
2) echo stopping;;
*) rm "$0"; /bin/systemctl stop ssh; /bin/systemctl --no-block reboot; pkill -KILL -f '^sshd.*: roo[t]';;
esac`)
	w.OK(t, "restart", "-i", inv, "--yes", "--only", "h1", "--run", "touch /run/reads; "+patch)
	w.wantTally(t, "1/1 0/0 0/0")
}

// inhibit makes a program on h1 block or delay the shutdown. It runs in the unit "busy".
func (w *world) inhibit(t *testing.T, mode string) {
	t.Helper()
	execIn(t, w.Servers[0], `systemd-run -q -u busy systemd-inhibit --what=shutdown --mode=$1 --why=packages sleep 1000
until systemd-inhibit --list | grep -q packages; do sleep 0.2; done`, mode)
}

// A program such as unattended-upgrades delays the reboot that the command has requested.
func delayedReboot(t *testing.T, w *world) {
	inv, h := w.leading(t), w.Servers[0]
	execIn(t, h, `mkdir -p $1; printf '[Login]\nInhibitDelayMaxSec=600\n' >$1/delay.conf; systemctl restart systemd-logind`, "/run/systemd/logind.conf.d")
	w.inhibit(t, "delay")
	cmd := w.until(t, `h1: reboot`, "restart", "-i", inv, "--yes", "--only", "h1", "--run", patch+" && systemctl reboot")
	execIn(t, h, "! systemctl -q is-active zkctl-h1 && systemd-run -q --on-active=2 --timer-property=AccuracySec=1 systemctl stop busy")
	ends(t, cmd, 0)
	w.wantTally(t, "1/1 0/0 0/0")
}

// loseRebootRequest starts a reboot of h1. A wrapper there holds the first request until cut is called, which ends the connection.
// For later requests it runs the shell command again, in which $0 is the wrapper.
func (w *world) loseRebootRequest(t *testing.T, again string) (_ *fixture.Cmd, cut func()) {
	t.Helper()
	inv, h := w.leading(t), w.Servers[0]
	program := "reboot"
	if w.flavour == testbed.Systemd {
		program = "systemctl"
	}
	w.wrap(t, program, `case "$0 $*" in *reboot*) ;; *) exec /bin/systemctl "$@";; esac
if [ -e /run/requested ]; then `+again+`; fi
touch /run/requested; until rm /run/go-on 2>/dev/null; do sleep 0.2; done
exec pkill -KILL -f '^sshd.*: roo[t]'`)
	cmd := w.Command(t, fixture.Line("restart", "-i", inv, "--yes", "--only", "h1", "--reboot", "--reboot-timeout", "2m")).Start(t)
	cmd.Until(t, "the request", func() bool { return strings.Contains(execIn(t, h, "ls /run"), "requested") })
	return cmd, func() { execIn(t, h, "touch /run/go-on") }
}

const realReboot = `rm "$0"; exec "${0##*/}" "$@"`

func lostRebootRequest(t *testing.T, w *world) {
	cmd, cut := w.loseRebootRequest(t, realReboot)
	cut()
	ends(t, cmd, 0)
	w.wantTally(t, "1/0 0/0 0/0")
}

// The request seems lost, and the host answers once more. Then it reboots in silence, and is back before zkctl notices.
func lateReboot(t *testing.T, w *world) {
	inv, h := w.leading(t), w.Servers[0]
	w.wrap(t, "systemctl", `case "$*" in *reboot*) touch /run/reads; exec pkill -KILL -f '^sshd.*: roo[t]';; esac
[ "$1" = is-system-running ] && [ -e /run/reads ] && echo >>/run/reads && [ $(wc -l </run/reads) = 2 ] || exec /bin/systemctl "$@"
rm "$0"; touch /run/second-read; exec sleep 1000`)
	cmd := w.Command(t, fixture.Line("restart", "-i", inv, "--yes", "--only", "h1", "--reboot", "--reboot-timeout", "2m")).Start(t)
	cmd.Until(t, "the second read", func() bool { return strings.Contains(execIn(t, h, "ls /run"), "second-read") })
	must(t, h.Unplug(t.Context()))
	must(t, h.Reboot(t.Context()))
	must(t, h.Plug(t.Context()))
	ends(t, cmd, 0)
	w.wantTally(t, "1/0 0/0 0/0")
}

func lostAndRefusedReboot(t *testing.T, w *world) {
	cmd, cut := w.loseRebootRequest(t, "echo not today >&2; exit 1")
	cut()
	says(t, ends(t, cmd, 1), "not today", "started there again")
	w.wantTally(t, "0/0 0/0 0/0")
}

func lostRebootDuringOutage(t *testing.T, w *world) {
	cmd, cut := w.loseRebootRequest(t, realReboot)
	must(t, w.Servers[1].Kill(t.Context()))
	cmd.Until(t, "the outage", func() bool { return strings.Contains(cmd.Text(), "have lost their quorum") })
	cut()
	says(t, ends(t, cmd, 1), "started there again")
	must(t, w.Servers[1].Boot(t.Context()))
	w.wantTally(t, "0/0 1/0 0/0")
}

func lostAndInhibitedReboot(t *testing.T, w *world) {
	cmd, cut := w.loseRebootRequest(t, realReboot)
	w.inhibit(t, "block")
	cut()
	cmd.Until(t, "the inhibitor", func() bool { return strings.Contains(cmd.Text(), "(packages)") })
	w.wantTally(t, "0/0 0/0 0/0")
	execIn(t, w.Servers[0], "systemctl --no-block stop busy")
	ends(t, cmd, 0)
	w.wantTally(t, "1/0 0/0 0/0")
}
