package e2e

import (
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/testbed"
)

func voterDiesDuringCommand(t *testing.T, w *world) {
	inv, h := w.leading(t), w.Servers[1]
	args := []string{"restart", "-i", inv, "--yes", "--reboot", "--run", "echo begun; [ ! -e /root/waits ] || until rm /root/go-on 2>/dev/null; do sleep 0.2; done; rm -f /root/waits; " + patch}
	execIn(t, w.Servers[0], "touch /root/waits")
	cmd := w.until(t, `h1: \| begun`, args...)
	must(t, h.Kill(t.Context()))
	cmd.Until(t, "the warning", func() bool { return strings.Contains(cmd.Text(), "lost their quorum: h2 does not answer") })
	execIn(t, w.Servers[0], "touch /root/go-on")
	_, last, _ := strings.Cut(ends(t, cmd, 1), "not everything was done")
	says(t, last, "lost their quorum during its turn: h2 does not answer", "started there again")
	w.Exits(t, 3, "status", "-i", inv)
	must(t, h.Boot(t.Context()))
	w.wantTally(t, "0/1 1/0 0/0")
	w.Healthy(t, inv)
	w.OK(t, append(args, "--only", "h1", "--break-lock")...) // only the reboot is left
	w.wantTally(t, "1/1 1/0 0/0")
}

// voterDiesAfter returns a scene in which h2 loses its power when the roll has printed a line.
func voterDiesAfter(line string) func(*testing.T, *world) {
	return func(t *testing.T, w *world) {
		inv, h := w.leading(t), w.Servers[1]
		cmd := w.until(t, line, "restart", "-i", inv, "--yes", "--only", "h1,h3", "--timeout", "10s", "--break-lock", "--reboot", "--run", "sleep 1; "+patch)
		must(t, h.Kill(t.Context()))
		_, last, _ := strings.Cut(ends(t, cmd, 1), "not everything was done")
		if !regexp.MustCompile(`h2 does not answer|h2: .*connection lost`).MatchString(last) {
			t.Errorf("after %q the last lines are\n%s", line, last)
		}
		w.awaitExit(t, 3, "status", "-i", inv)
		must(t, h.Boot(t.Context()))
		w.wantTally(t, "[01]/[01] 1/0 0/0")
		w.awaitExit(t, 0, "status", "-i", inv)
	}
}

func commandHangs(t *testing.T, w *world) {
	inv := w.leading(t)
	cmd := w.until(t, `\| begun`, "restart", "-i", inv, "--yes", "--run-timeout", "15s", "--run", "(trap '' TERM; sleep 1000) & echo begun; sleep 1000")
	out := w.Exits(t, 3, "doctor", "-i", inv).All()
	says(t, out, "still runs", "kill -- -")
	saysNot(t, out, "zkctl start")
	says(t, ends(t, cmd, 1), "it had not ended after 15s", "started there again")
	w.Healthy(t, inv)
	execIn(t, w.Servers[0], "! pgrep -f 'sleep 100[0]'")
}

func inhibitedReboot(t *testing.T, w *world) {
	inv, h := w.leading(t), w.Servers[0]
	const inhibit = "systemd-run -q -u busy systemd-inhibit --what=shutdown --who=upgrade --why=packages sleep 1000; until systemd-inhibit --list | grep -q packages; do sleep 0.2; done"
	args := []string{"restart", "-i", inv, "--yes", "--only", "h1", "--reboot"}
	says(t, w.Exits(t, 1, append(args, "--timeout", "10s", "--run", inhibit)...).All(), "a program inhibits the shutdown: upgrade", "started there again")
	before := serverRun(t, h)
	if says(t, w.Exits(t, 1, append(args, "--timeout", "3s")...).All(), "(packages)"); serverRun(t, h) != before {
		t.Error("the server was stopped")
	}
	w.wantTally(t, "0/0 0/0 0/0")
	execIn(t, h, "systemctl stop busy")
	w.OK(t, args...)
	w.wantTally(t, "1/0 0/0 0/0")

	// The connection is lost between the command and the reboot.
	cmd := w.until(t, "(?s)run the command\n.*wait until no program blocks", append(args, "--run", inhibit)...)
	execIn(t, h, "pkill -f '^sshd.*: roo[t]'; systemctl stop busy")
	ends(t, cmd, 0)
	w.wantTally(t, "2/0 0/0 0/0")
}

func pendingShutdown(t *testing.T, w *world) {
	inv := w.leading(t)
	cmd := w.until(t, `h1: run the command\n`, "restart", "-i", inv, "--yes", "--run", "shutdown -r +30")
	must(t, cmd.Process.Signal(syscall.SIGINT))
	cmd.Wait(t)
	out := w.Exits(t, 3, "doctor", "-i", inv).All()
	says(t, out, "about to shut down", "shutdown -c")
	saysNot(t, out, "zkctl start")
	execIn(t, w.Servers[0], "systemctl start zkctl-h1")
	w.Healthy(t, inv)
	says(t, w.Exits(t, 1, "restart", "-i", inv, "--yes", "--only", "h2", "--reboot").All(), "a shutdown of h1 pending")
	execIn(t, w.Servers[0], "shutdown -c")
	w.OK(t, "restart", "-i", inv, "--yes", "--only", "h2")
}

// The command of the manual meets an edited configuration file, and needs the proxy of the login.
func packageUpgrade(t *testing.T, w *world) {
	inv, h := w.leading(t), w.Servers[0]
	command := regexp.MustCompile(`--run '(.*apt-get.*?)'`).FindStringSubmatch(string(testutil.ReadFile(t, "../../../docs/change.md")))[1]
	execIn(t, h, `set -e; mkdir -p /srv/repo/apt/lists/partial; cd /srv/repo
for v in 1 2; do mkdir -p p$v/DEBIAN p$v/etc; echo "default $v" >p$v/etc/demo.conf; echo /etc/demo.conf >p$v/DEBIAN/conffiles
  printf "Package: demo\nVersion: $v\nArchitecture: all\nMaintainer: x <x@example.org>\nDescription: demo\n" >p$v/DEBIAN/control; dpkg-deb -b p$v demo$v.deb; done
dpkg -i demo1.deb; echo edited >>/etc/demo.conf
{ cat p2/DEBIAN/control; echo "Filename: ./demo2.deb"; echo "Size: $(wc -c <demo2.deb)"; echo "SHA256: $(sha256sum <demo2.deb | cut -c1-64)"; } >Packages
echo "deb [trusted=yes] file:/srv/repo ./" >apt/sources.list; echo 'Dir::Etc "/srv/repo/apt"; Dir::State::lists "/srv/repo/apt/lists";' >apt/conf
APT_CONFIG=/srv/repo/apt/conf apt-get update; printf 'APT_CONFIG=/srv/repo/apt/conf\nhttps_proxy=http://127.0.0.1:3128\n' >>/etc/environment`)
	out := w.OK(t, "restart", "-i", inv, "--yes", "--only", "h1", "--run", `[ -n "$APT_CONFIG" ] && echo "proxy $https_proxy" && `+command).All()
	says(t, out, "| proxy http://127.0.0.1:3128")
	wantIn(t, h, "install ok installed 2 edited", `echo $(dpkg-query -W -f '${Status} ${Version}' demo) $(tail -n 1 /etc/demo.conf)`)
}

func reservedTurn(t *testing.T, w *world) {
	inv, hosts := w.inv, []string{"h1", "h2", "h3"}
	asking := lists.Map(hosts, func(h string) *fixture.Cmd {
		return w.Command(t, fixture.Line("status", "-i", inv, "--may-stop", h, "--reserve", "1h")).Start(t)
	})
	codes := lists.Map(asking, func(c *fixture.Cmd) int { return c.Wait(t).Code })
	if !slices.Equal(slices.Sorted(slices.Values(codes)), []int{0, 3, 3}) {
		t.Fatalf("the exit statuses are %v", codes)
	}
	first, other := hosts[slices.Index(codes, 0)], hosts[slices.Index(codes, 3)]
	says(t, w.Exits(t, 3, "status", "-i", inv, "--may-stop", other).Stdout, "the turn is reserved for "+first+" until")
	addresses := strings.Join(lists.Map(w.Servers, func(h *testbed.Host) string { return h.Addr.String() }), ",")
	w.Exits(t, 3, "status", "--servers", addresses, "--may-stop", w.Servers[slices.Index(hosts, other)].Addr.String())
	w.OK(t, "status", "--servers", addresses, "--may-stop", w.Servers[slices.Index(hosts, first)].Addr.String(), "--reserve", "1h")
	w.OK(t, "status", "-i", inv, "--release", first)
	w.OK(t, "status", "-i", inv, "--may-stop", other, "--reserve", "2s")
	w.awaitExit(t, 0, "status", "-i", inv, "--may-stop", first)
	w.OK(t, "znode", "set", "-i", inv, "/zookeeper/zkctl-reserved", `{"format":1,"reserved":[{"server":"h1","until":"2200-01-01T00:00:00Z","roll":true}]}`)
	for _, h := range hosts {
		says(t, w.Exits(t, 3, "status", "-i", inv, "--may-stop", h).Stdout, "by a roll of zkctl")
	}
	w.OK(t, "status", "-i", inv, "--release", "h1")
	w.OK(t, "status", "-i", inv, "--may-stop", "h1", "--reserve", "1h")
	says(t, w.Exits(t, 1, "restart", "-i", inv, "--yes", "--timeout", "2s").All(), "another tool has reserved h1", "--release h1")
	w.OK(t, "restart", "-i", inv, "--yes", "--only", "h1")
	for data, advice := range map[string]string{`{"format":2}`: "use a newer one", "junk": "zkctl znode delete"} {
		w.OK(t, "znode", "set", "-i", inv, "/zookeeper/zkctl-reserved", data)
		says(t, w.Exits(t, 1, "status", "-i", inv, "--may-stop", first, "--reserve", "1h").All(), advice)
	}
	w.OK(t, "znode", "delete", "-i", inv, "/zookeeper/zkctl-reserved")
	w.Exits(t, 2, "status", "-i", inv, "--reserve", "1h")
}
