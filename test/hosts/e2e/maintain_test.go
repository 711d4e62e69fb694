package e2e

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/internal/hostclient"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/testbed"
)

// patch counts its runs, and fails if the server runs.
const patch = `! pgrep -f 'zkctl serve[r]' >/dev/null && echo >>/root/patches && echo "patched $(hostname)"`

func TestMaintenance(t *testing.T) {
	t.Parallel()
	after, during := []string{`h1: serves`, `h2: run the command\n`, `h3: stop server`}, []string{`h1: start server`, `h2: reboot\n`, `h3: \| begun`}
	either := []scene{
		{"killed after turns", interruptedAt(syscall.SIGKILL, after), installed},
		{"killed during turns", interruptedAt(syscall.SIGKILL, during), installed},
		{"interrupted after turns", interruptedAt(syscall.SIGINT, after), installed},
		{"interrupted during turns", interruptedAt(syscall.SIGINT, during), installed},
		{"host does not return", hostDoesNotReturn, installed},
		{"shared machine", sharedMachine, 3},
		{"patch and reboot", patchAndReboot, installed},
		{"failed command", failedCommand, installed},
		{"command left running", commandLeftRunning, installed},
		{"command that cuts the connection", commandCutsConnection, installed},
		{"unconfirmed start", unconfirmedStart, installed},
		{"signal during the start", signalDuringStart, installed},
		{"lost reboot request", lostRebootRequest, installed},
		{"lost reboot request and a refusal", lostAndRefusedReboot, installed},
		{"lost reboot request and an outage", lostRebootDuringOutage, installed},
		{"firewall after the reboot", firewallAfterReboot, installed},
		{"missing disk", diskAfterReboot, installed},
		{"voter dies during the command", voterDiesDuringCommand, installed},
		{"voter dies before the stop", voterDiesAfter(`in this order`), installed},
		{"voter dies after the stop", voterDiesAfter(`h1: stop server`), installed},
		{"voter dies during the reboot", voterDiesAfter(`h1: run the command\n`), installed},
		{"voter dies during the start", voterDiesAfter(`h1: reboot\n`), installed},
		{"command hangs", commandHangs, installed},
		{"package upgrade", packageUpgrade, installed},
	}
	t.Run("systemd", func(t *testing.T) {
		t.Parallel()
		play(t, testbed.Systemd, append(inTurn(testbed.Systemd, either...), []scene{ // these need logind, or a runlevel
			{"inhibitor", inhibitedReboot, installed},
			{"command that reboots", commandReboots, installed},
			{"pending shutdown", pendingShutdown, installed},
			{"reboot during the reconnection", rebootDuringReconnection, installed},
			{"delayed reboot", delayedReboot, installed},
			{"lost reboot request and an inhibitor", lostAndInhibitedReboot, installed},
			{"late reboot", lateReboot, installed},
		}...)...)
	})
	t.Run("plain", func(t *testing.T) {
		t.Parallel()
		play(t, testbed.Plain, append(inTurn(testbed.Plain, either...),
			scene{"reserved turn", reservedTurn, installed}, scene{"own machine", ownMachine, installed})...)
	})
}

// resetTally counts the boots and the runs of patch from now on.
func (w *world) resetTally(t *testing.T) {
	t.Helper()
	harness.ExecAll(t, w.Servers, `printf '#!/bin/sh\necho >>/root/boots\n' >/etc/rc.local; chmod +x /etc/rc.local; : >/root/boots; : >/root/patches`)
}

// wantTally waits until the "boots/runs" of all hosts match a pattern.
func (w *world) wantTally(t *testing.T, want string) {
	t.Helper()
	eventually(t, "boots/runs of "+want, func() error {
		if got := strings.Join(w.onEach(t, `echo $(wc -l </root/boots)/$(wc -l </root/patches)`), " "); !regexp.MustCompile("^" + want + "$").MatchString(got) {
			return fmt.Errorf("they are %s", got)
		}
		return nil
	})
}

// leading returns an installation whose last host leads, so the order of a roll is that of the inventory. The tally begins.
func (w *world) leading(t *testing.T) string {
	t.Helper()
	if w.Leader(t, w.inv) != w.Servers[2] {
		w.SetUp().OK(t, "leader", "move", "h3", "-i", w.inv, "--yes")
	}
	w.resetTally(t)
	return w.inv
}

// until starts zkctl, and returns when it has printed a line that matches.
func (w *world) until(t *testing.T, line string, args ...string) *fixture.Cmd {
	t.Helper()
	cmd := w.Command(t, fixture.Line(args...)).Start(t)
	cmd.Until(t, line, func() bool { return regexp.MustCompile(line).MatchString(cmd.Text()) })
	return cmd
}

func patchAndReboot(t *testing.T, w *world) {
	inv := w.inv
	w.resetTally(t)
	w.SetUp().OK(t, "leader", "move", "h2", "-i", inv, "--yes")
	args := []string{"restart", "-i", inv, "--run", `while [ "$(hostname)" = h3 ] && [ ! -e /run/go-on ]; do sleep 0.2; done; ` + patch, "--reboot", "--yes"}
	var planned struct{ Plan struct{ Order []string } }
	must(t, json.Unmarshal([]byte(w.OK(t, append(args, "--dry-run", "-o", "json")...).Stdout), &planned))
	if !slices.Equal(planned.Plan.Order, []string{"h1", "h3", "h2"}) {
		t.Errorf("the order is %q", planned.Plan.Order)
	}
	cmd := w.until(t, `h3: \$ while`, args...) // h1 has rebooted
	execIn(t, w.Servers[0], "ls /etc/zkctl/.zkctl.lock /run/zkctl-*.lock")
	says(t, w.Exits(t, 1, "stop", "-i", inv, "--yes").All(), "another zkctl is working")
	execIn(t, w.Servers[2], "touch /run/go-on")
	says(t, ends(t, cmd, 0), "in this order: h1, h3, h2", "h1: | patched h1", "h2: | patched h2", "HEALTHY")
	w.wantTally(t, "1/1 1/1 1/1")
	harness.ExecAll(t, w.Servers, `! ls -d /var/lib/zkctl-host/roll-* && ! ls /etc/zkctl/.zkctl.lock && ! ls /run/zkctl-*.lock`)
	says(t, w.OK(t, "history", "-i", inv).Stdout, "--reboot")
}

func failedCommand(t *testing.T, w *world) {
	inv := w.leading(t)
	args := []string{"restart", "-i", inv, "--yes", "--run", `[ ! -e /root/broken ] || { printf 'E: broken \033[2Jpackages\n' >&2; exit 100; }; ` + patch}
	execIn(t, w.Servers[1], "touch /root/broken")
	last := serverRun(t, w.Servers[2])
	out := w.Exits(t, 1, args...).All()
	says(t, out, "h2: | E: broken", "exit status 100", "started there again")
	saysNot(t, out, "\x1b")
	if w.Healthy(t, inv); serverRun(t, w.Servers[2]) != last {
		t.Error("h3 was restarted")
	}
	execIn(t, w.Servers[1], "rm /root/broken")
	says(t, w.OK(t, args...).All(), "has finished h1")
	w.wantTally(t, "0/1 0/1 0/1")

	says(t, w.OK(t, "status", "-i", inv, "--may-stop", "h1").Stdout, "h1 may go down now")
	w.SetUp().OK(t, "stop", "-i", inv, "--only", "h2", "--yes")
	says(t, w.Exits(t, 3, "status", "-i", inv, "--may-stop", w.Servers[0].Addr.String()).Stdout, "h1 must not go down now")
	w.OK(t, "status", "-i", inv, "--may-stop", "h2")
	w.Exits(t, 3, "status", "-i", inv, "--may-stop", "h1", "--may-stop", "h2")
	says(t, execIn(t, w.Servers[0], hostBinary+` status --may-stop "$(hostname)"; :`), "must not go down now: the other voters")
	for _, wrong := range [][]string{{"--run", "--reboot"}, {"--run", "apt-get", "upgrade"}, {"--run", " "}, {"--run", "a", "--run", "b"}, {"--start-over"}, {"--reboot", "--at-once"}} {
		w.Exits(t, 2, append([]string{"restart", "-i", inv, "--yes"}, wrong...)...)
	}
	w.Exits(t, 1, append(args, "--only", "h1")...)
	says(t, w.OK(t, args...).All(), "in this order: h2, ") // a finished roll leaves nothing to skip
	w.wantTally(t, "0/2 0/2 0/2")
}

// interruptedAt returns a scene in which a roll gets a signal after each of some lines, and is repeated.
func interruptedAt(signal syscall.Signal, lines []string) func(*testing.T, *world) {
	return func(t *testing.T, w *world) {
		inv := w.leading(t)
		wr := w.StartWriter(t)
		args := []string{"restart", "-i", inv, "--run", `echo begun; sleep 3; ` + patch, "--reboot", "--yes"}
		for _, line := range lines {
			// Without all hosts, the run goes on without one, or refuses.
			w.await(t, "all hosts", func(r fixture.Result) bool { return r.Code == 0 && !strings.Contains(r.All(), "FAILED") }, append(args, "--dry-run")...)
			cmd := w.until(t, line, args...)
			if must(t, cmd.Process.Signal(signal)); cmd.Wait(t).Code == 0 {
				t.Fatalf("the run ended well after %v at %q", signal, line)
			}
		}
		w.OK(t, args...)
		w.wantTally(t, "1/1 1/1 1/1")
		w.verify(t, wr, inv)
	}
}

// The command may still reboot its host, so no other command counts on that host.
func commandLeftRunning(t *testing.T, w *world) {
	inv, h := w.leading(t), w.Servers[0]
	args := []string{"restart", "-i", inv, "--yes", "--only", "h1", "--run", "echo begun; until rm /run/go-on 2>/dev/null; do sleep 0.2; done; echo ended"}
	cmd := w.until(t, `\| begun`, args...)
	must(t, cmd.Process.Signal(syscall.SIGINT))
	says(t, cmd.Wait(t).All(), "the command goes on there", "kill -- -")
	for _, other := range [][]string{{"start"}, {"install"}, {"restart", "--run", "true"}} {
		says(t, w.Exits(t, 1, append(other, "-i", inv, "--yes")...).All(), "the command of an interrupted roll still runs on h1")
	}
	execIn(t, h, "systemctl start zkctl-h1 || /etc/init.d/zkctl-h1 start")
	w.Healthy(t, inv)
	says(t, w.Exits(t, 1, "restart", "-i", inv, "--yes", "--only", "h2", "--reboot").All(), "still runs on h1")
	cmd = w.until(t, `\| begun`, args...)
	execIn(t, h, "touch /run/go-on")
	says(t, ends(t, cmd, 0), "wait for the command that still runs", "| ended")
}

// The usual way to reboot only if that is needed. Without the trap, a fast shutdown can end the command, which counts as a failure.
func commandReboots(t *testing.T, w *world) {
	inv := w.leading(t)
	w.OK(t, "restart", "-i", inv, "--yes", "--run", patch+` && { [ "$(hostname)" = h2 ] || { trap '' TERM HUP; systemctl --no-block reboot; }; }`)
	w.wantTally(t, "1/1 0/1 1/1")
	w.Healthy(t, inv)
}

func commandCutsConnection(t *testing.T, w *world) {
	inv := w.leading(t)
	out := w.OK(t, "restart", "-i", inv, "--yes", "--only", "h1", "--run", `sleep 1; pkill -f '^sshd.*: roo[t]'; seq 30000; read x || `+patch).All()
	if says(t, out, "| 1\n", "| 30000\n", "patched h1"); strings.Count(out, "h1: | ") != 30001 {
		t.Errorf("%d lines of output", strings.Count(out, "h1: | "))
	}
	w.wantTally(t, "0/1 0/0 0/0")
}

// A rule that was never loaded closes the quorum port. That shows only when the last server that can lead is to stop.
func firewallAfterReboot(t *testing.T, w *world) {
	need.Program(t, "nft", "nftables")
	inv := w.leading(t)
	harness.ExecAll(t, w.Servers, `echo "nft 'table inet test { chain in { type filter hook input priority 0; tcp dport 2888 drop; }; }'" >>/etc/rc.local`)
	says(t, w.Exits(t, 1, "restart", "-i", inv, "--yes", "--reboot").All(), "restart h3: refused", "could not form a quorum", "2888 of h1")
	w.wantTally(t, "1/0 1/0 0/0")
}

func diskAfterReboot(t *testing.T, w *world) {
	inv, h := w.leading(t), w.Servers[0]
	w.SetUp().OK(t, "stop", "-i", inv, "--only", "h1", "--yes")
	const dir = "/var/lib/zkctl/zkdatalog"
	execIn(t, h, `cp -a $1 /root/disk && mount -t tmpfs disk $1 && cp -a /root/disk/. $1`, dir)
	says(t, w.Exits(t, 1, "restart", "-i", inv, "--yes", "--only", "h1", "--timeout", "5s", "--run", "umount "+dir).All(), dir+" was on the file system at "+dir)
	if serverPID(t, h) != "" {
		t.Error("the server was started")
	}
}

func hostDoesNotReturn(t *testing.T, w *world) {
	inv, h := w.leading(t), w.Servers[1]
	args := []string{"restart", "-i", inv, "--yes", "--run", `sleep 2; ` + patch, "--reboot"}
	cmd := w.until(t, `h2: run the command\n`, append(args, "--reboot-timeout", "25s")...)
	must(t, h.Kill(t.Context()))
	says(t, ends(t, cmd, 1), "has not returned within 25s", "remaining hosts were not touched")
	says(t, w.Exits(t, 1, args...).All(), "restart h3: refused")
	must(t, h.Boot(t.Context()))
	w.OK(t, append(args, "--break-lock")...)
	w.wantTally(t, "1/1 [12]/[0-2] 1/1") // the power cut may have lost what h2 wrote last
}

func ownMachine(t *testing.T, w *world) {
	inv, h := w.leading(t), w.Servers[0]
	for _, file := range []string{"id_ed25519", "known_hosts"} {
		harness.CopyIn(t, h, w.Home+"/.ssh/"+file, "/root/.ssh/"+file, "600")
	}
	says(t, execIn(t, h, `echo "$1" >/root/hosts.yaml; HOME=/root `+hostBinary+` restart -i /root/hosts.yaml --reboot --yes 2>&1; echo "status $?"`, string(testutil.ReadFile(t, inv))),
		"reboot h1: zkctl runs on this machine", "status 1")
	w.wantTally(t, "0/0 0/0 0/0")
}

func sharedMachine(t *testing.T, w *world) {
	second := func(name string, h *testbed.Host) string {
		return fmt.Sprintf("  - {name: %s, address: %s, paths: {baseDir: /opt/zk}, ports: {client: 2182, quorum: 2889, election: 3889}}\n", name, h.Addr)
	}
	h1, h2 := w.Servers[0], w.Servers[1]
	five := testutil.TempFile(t, "hosts.yaml", inventorySpec{}.text(w.Servers)+second("a", h1)+second("b", h2))
	w.SetUp().OK(t, "install", "-i", five, "--yes")
	w.resetTally(t)
	wr := w.StartWriter(t)
	args := []string{"restart", "-i", five, "--yes", "--run", patch, "--reboot"}
	says(t, w.Exits(t, 1, append(args, "--only", "h1")...).All(), "the same machine has a", "--only a")
	w.SetUp().OK(t, "stop", "-i", five, "--only", "h3", "--yes")
	says(t, w.Exits(t, 1, append(args, "--only", "h1,a")...).All(), "only 2 of 5 voters would be left")
	says(t, w.Exits(t, 3, "status", "-i", five, "--may-stop", "a").Stdout, "h1 and a must not go down now")
	w.OK(t, args...)
	w.wantTally(t, "1/1 1/1 1/1")
	w.verify(t, wr, five)
}

func TestMaintenanceOfApache(t *testing.T) {
	jar := need.File(t, "/usr/share/java/zookeeper.jar", "libzookeeper-java")
	w := boot(t, testbed.Systemd, 3)
	for i, h := range w.Servers {
		execIn(t, h, `mkdir -p /opt/zk/data; cd /opt/zk; echo $2 >data/myid
printf '%s\n' tickTime=2000 initLimit=10 syncLimit=5 dataDir=/opt/zk/data clientPort=2181 admin.enableServer=false '4lw.commands.whitelist=*' >zoo.cfg
for i in 1 2 3; do echo server.$i=10.77.0.1$i:2888:3888; done >>zoo.cfg
printf '[Service]\nExecStart=/usr/bin/java -Xmx128m -XX:TieredStopAtLevel=1 -cp %s org.apache.zookeeper.server.quorum.QuorumPeerMain /opt/zk/zoo.cfg\n[Install]\nWantedBy=multi-user.target\n' "$1" >/etc/systemd/system/zk.service
systemctl start zk; [ $2 = 2 ] || systemctl enable zk`, jar, fmt.Sprint(i+1))
	}
	w.awaitExit(t, 0, "status", "--servers", "10.77.0.11,10.77.0.12,10.77.0.13")
	inv := testutil.TempFile(t, "hosts.yaml", w.OK(t, "adopt", "root@"+w.Servers[0].Addr.String()).Stdout)
	w.resetTally(t)
	w.OK(t, "restart", "-i", inv, "--yes", "--run", `! pgrep java && `+patch, "--reboot")
	w.wantTally(t, "1/1 1/1 1/1")
	w.Healthy(t, inv)
	harness.ExecAll(t, w.Servers, "[ ! -e /var/lib/zkctl-host ]")
}

// TestPausesDuringMaintenance reports the longest pause of clients whose servers stay up. It needs a quiet machine.
func TestPausesDuringMaintenance(t *testing.T) {
	for _, flavour := range []testbed.Flavour{testbed.Systemd, testbed.Plain} {
		t.Run(string(flavour), func(t *testing.T) {
			if sampled(t); !hasTurn(flavour, "pauses") {
				t.Skip("the other init system has its turn")
			}
			w := newWorld(t, flavour, 3)
			inv := w.install(t, inventorySpec{fastFailover: true})
			for _, role := range []string{"a follower", "the leader"} {
				h := w.Leader(t, inv)
				if role == "a follower" {
					h = w.Others(h)[0]
				}
				writers := lists.Map(w.Others(h), func(o *testbed.Host) *hostclient.Writer { return w.StartWriter(t, o) })
				w.OK(t, "restart", "-i", inv, "--yes", "--only", h.Name, "--run", "true", "--reboot")
				for _, wr := range writers {
					wr.Halt()
				}
				for _, wr := range writers {
					if w.verify(t, wr, inv); wr.Report().Unknown > 0 {
						t.Errorf("%d writes got no answer", wr.Report().Unknown)
					}
					t.Logf("reboot of %s: writes through another server paused for %v", role, wr.Report().Longest.Round(time.Millisecond))
				}
			}
		})
	}
}
