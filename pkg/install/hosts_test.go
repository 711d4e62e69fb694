package install

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/pkg/install/internal/check/preflight"
	"github.com/zkctl/zkctl/pkg/install/internal/gather"
)

// A host without systemd, init scripts and /etc/cron.d only has the crontab of root. Its commands must run the server
// under the server's account. If an earlier release started the server as root, this is corrected.
func TestRootCrontabUsesServiceAccount(t *testing.T) {
	h := newFakeHost(t, "zk1", false)
	h.facts.CronDir, h.facts.Tools = false, map[string]string{"cron": "/usr/sbin/cron", "crontab": "/usr/bin/crontab", "runuser": "/sbin/runuser"}
	const others = "@daily /usr/bin/backup\n"
	h.crontab = others + "@reboot /usr/local/bin/zkctl server start --config /etc/zkctl/zoo.cfg --log-file /var/log/zkctl/zookeeper.log\n" +
		"0 0 * * * /usr/local/bin/zkctl purge --config /etc/zkctl/zoo.cfg --keep 3 >>/var/log/zkctl/purge.log 2>&1\n"
	h.daemon, h.byRoot = true, true
	h.mkdir("/var/log/zkctl")
	h.files["/var/log/zkctl/purge.log"] = &fakeFile{owner: "root"}
	h.write("5")
	inv := remoteInventory(t, "")
	takeOver := func(o *Options) { o.TakeOver = true }
	s := fakeSession(t, h, inv, takeOver)
	applyAll(t, s)
	crontab := strings.Split(strings.TrimSpace(h.crontab), "\n")
	if len(crontab) != 5 || !strings.HasPrefix(crontab[1], "@reboot su -s /bin/sh -c ") || !strings.HasPrefix(crontab[2], "0 0 * * * su -s /bin/sh -c ") ||
		strings.Count(h.crontab, " zookeeper /usr/local/bin/zkctl /etc/zkctl/zoo.cfg ") != 2 || strings.Count(h.crontab, " zookeeper /usr/local/bin/zkctl /etc/zkctl/zkctl-backup.json ") != 2 {
		t.Errorf("the crontab of root is\n%s", h.crontab)
	}
	if h.byRoot || !h.daemon {
		t.Error("the server still runs as root, or not at all")
	}
	for p, f := range h.files {
		if (strings.HasPrefix(p, "/var/lib/zkctl/") || strings.HasPrefix(p, "/var/log/zkctl/")) && f.owner != "zookeeper" {
			t.Errorf("%s belongs to %q", p, f.owner)
		}
	}
	mustBeInstalled(t, fakeSession(t, h, inv, nil))
	h.files["/var/lib/zkctl/zkdata/purge.lock"] = &fakeFile{owner: "root"}
	if again := mustPlan(t, fakeSession(t, h, inv, nil)); len(lines(again)) != 2 || !strings.Contains(lines(again)[0], "zkdata/purge.lock owner zookeeper:zookeeper") || !strings.Contains(lines(again)[1], "try ") {
		t.Errorf("for a lock that the purge made as root the plan is %q", lines(again))
	} else {
		mustApply(t, fakeSession(t, h, inv, nil), again)
	}
	h.byRoot = true // as after a boot with the crontab of an earlier release
	if again := mustPlan(t, fakeSession(t, h, inv, nil)); !slices.Equal(lines(again), []string{"restart server zk1 (changed: it runs as root)"}) {
		t.Errorf("for a server that runs as root the plan is %q", lines(again))
	}
	removal, err := fakeSession(t, h, inv, nil).PlanUninstall(t.Context(), false)
	must(t, err)
	mustApply(t, fakeSession(t, h, inv, nil), removal)
	if h.crontab != others {
		t.Errorf("after the removal the crontab is %q", h.crontab)
	}
}

// Debian's installer maps a host's own name to 127.0.1.1. The server must still listen on an address that the others
// can reach.
func TestServerListensWhereOthersReachIt(t *testing.T) {
	const hosts = "hosts:\n  - {name: zk1, address: zk1.example, ssh: {address: host1}}\n  - {name: zk2, address: zk2.example, ssh: {address: host2}}\n"
	const own = "own 127.0.0.1\nown 10.0.0.1\nown6 fe800000000000000000000000000001\nown6 fd000000000000000000000000000001\n"
	for _, tc := range []struct {
		name, inventory, addresses string
		all                        bool // quorumListenOnAllIPs is in zoo.cfg
		outcome                    Outcome
		says                       string
	}{
		{"network address", hosts, "name zk1.example 10.0.0.1\nname zk2.example 10.0.0.2\n" + own, false, Pass, "listens on 10.0.0.1"},
		{"IPv6", hosts, "name zk1.example fd00::1\nname zk2.example fd00::2\n" + own, false, Pass, "listens on fd00::1"},
		{"loopback", hosts, "name zk1.example 127.0.1.1\nname zk2.example 10.0.0.2\n" + own, true, Warn, "zk1.example resolves to 127.0.1.1 on this host"},
		{"loopback first", hosts, "name zk1.example ::1 127.0.1.1 10.0.0.1\n" + own, true, Warn, "zk1.example resolves to 127.0.1.1 on this host"},
		{"address of a gateway", hosts, "name zk1.example 203.0.113.7\n" + own, true, Warn, "resolves to 203.0.113.7, and this host has no network interface with that address"},
		{"interfaces are not known", hosts, "name zk1.example 203.0.113.7\n", false, Pass, "203.0.113.7"},
		{"as the inventory says", "config: {quorumListenOnAllIPs: true}\n" + hosts, "name zk1.example 127.0.1.1\n" + own, true, Pass, "every address"},
		{"against the inventory", "config: {quorumListenOnAllIPs: false}\n" + hosts, "name zk1.example 127.0.1.1\n" + own, false, Fail, "the server does not listen elsewhere"},
		{"no address", hosts, "name zk1.example\n" + own, false, Fail, "cannot resolve its own address zk1.example"},
		{"name of another", hosts, "name zk1.example 10.0.0.1\nname zk2.example 127.0.1.1\n" + own, false, Fail, "zk2.example, the address of zk2, resolves to 127.0.1.1 here"},
		{"no resolver", hosts, own, false, "", ""},
		{"one machine", strings.ReplaceAll(strings.ReplaceAll(hosts, "host2", "host1"), "address: zk2.example,", "address: zk2.example, paths: {baseDir: /srv/2}, ports: {client: 2, quorum: 3, election: 4},"),
			"name zk1.example 127.0.1.1\nname zk2.example 127.0.1.1\n" + own, false, "", ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			h := newFakeHost(t, "zk1", true)
			h.traits = tc.addresses
			s := fakeSession(t, h, parse(t, "name: test\n"+tc.inventory), func(o *Options) { o.Only = []string{"zk1"} })
			must(t, s.hosts.Decide(t.Context(), s.hosts.ReadTraits))
			found, err := s.preflightOnly(t, 0, "address")
			must(t, err)
			worst := Finding{}
			for _, f := range found {
				if f.Outcome != Pass || worst.Outcome == "" {
					worst = f
				}
			}
			if worst.Outcome != tc.outcome || !strings.Contains(worst.Detail, tc.says) || (worst.Remedy == "") != (worst.Outcome == Pass || worst.Outcome == "") {
				t.Errorf("found %+v, want %s: %s", found, tc.outcome, tc.says)
			}
			text, err := s.state.ZooCfgAt(s.Servers()[0], 0)
			if err != nil || strings.Contains(string(text), "\nquorumListenOnAllIPs=true\n") != tc.all {
				t.Errorf("%v, zoo.cfg is\n%s", err, text)
			}
		})
	}
}

// This runs the script that resolves addresses on this machine.
func TestAddressScript(t *testing.T) {
	s := session(t, localInventory(t, t.TempDir(), 1, freePorts(t, 3), ""), func(o *Options) { o.Binary = smallBinary(t, "a program") })
	out, err := s.hosts.Machines[0].On().Output(t.Context(), "/bin/sh", "-c", gather.AddressScript, "sh", "localhost")
	must(t, err)
	known := gather.ParseAddresses(out)
	if a, ok := known.Of("localhost"); !ok || !a.IsLoopback() {
		t.Errorf("localhost is %v, %v:\n%s", a, ok, out)
	}
	if len(known.Own) == 0 || !known.Has(known.Own[0]) {
		t.Errorf("no addresses of this machine:\n%s", out)
	}
}

// The unit must fit the systemd version of the host. For a recent systemd it does not change.
func TestUnitForTheHostsSystemd(t *testing.T) {
	for _, tc := range []struct {
		says string
		old  bool
	}{{"systemd 219\n", true}, {"systemd 252 (252.31-1~deb12u1)\n", false}, {"", false}} {
		h := newFakeHost(t, "zk1", true)
		h.traits = tc.says
		s := fakeSession(t, h, remoteInventory(t, ""), nil)
		applyAll(t, s)
		if unit := h.files["/etc/systemd/system/zkctl-zk1.service"].data; strings.Contains(unit, "\nStartLimitInterval=0\n") != tc.old {
			t.Errorf("for %q the unit is\n%s", tc.says, unit)
		}
		mustBeInstalled(t, fakeSession(t, h, remoteInventory(t, ""), nil), tc.says)
	}
}

// The unit must give the server access to every file that zoo.cfg names, and the checks must test each file with the
// server's account. The host is in memory, including the permissions of the account.
func TestFilesThatTheConfigurationNames(t *testing.T) {
	const config = "  java.security.auth.login.config: /home/ops/jaas.conf\n  ssl.keyStore.location: /etc/pki/zk.pem\n  audit.enable: true\n  auditlog.file: /srv/audit/zk.log\n"
	h := newFakeHost(t, "zk1", true)
	check := func() []string {
		t.Helper()
		findings, err := fakeSession(t, h, remoteInventory(t, config), nil).preflightOnly(t, 0, "files")
		must(t, err)
		var out []string
		for _, f := range findings {
			out = append(out, string(f.Outcome)+": "+f.Detail+" | "+f.Remedy)
		}
		return out
	}
	match := func(got []string, want ...string) {
		t.Helper()
		if len(got) != len(want) {
			t.Errorf("found %q, want %q", got, want)
			return
		}
		for i := range got {
			if !strings.Contains(got[i], want[i]) {
				t.Errorf("found %q, want %q", got[i], want[i])
			}
		}
	}
	match(check(), "fail: java.security.auth.login.config=/home/ops/jaas.conf does not exist", "pass: zookeeper can use the files")
	h.mkdir("/home/ops")
	h.mkdir("/etc/pki")
	h.files["/home/ops/jaas.conf"], h.files["/etc/pki/zk.pem"] = &fakeFile{}, &fakeFile{}
	h.denied = "r:/home/ops/jaas.conf\n"
	match(check(), "useradd --system --gid zookeeper")
	if h.triedAs != "nobody" {
		t.Errorf("without the account, tried as %s", h.triedAs)
	}
	h.users["zookeeper"], h.groups["zookeeper"] = true, true
	h.denied = "r:/home/ops/jaas.conf\nx:/\n"
	match(check(), "fail: zookeeper cannot read java.security.auth.login.config=/home/ops/jaas.conf | ", "fail: zookeeper cannot enter /, which contains auditlog.file=/srv/audit/zk.log | ")
	h.mkdir("/srv/audit")
	h.denied = "w:/srv/audit/zk.log\n"
	match(check(), "fail: zookeeper cannot write auditlog.file=/srv/audit/zk.log | ")
	delete(h.files, "/srv/audit")
	h.denied = ""
	match(check(), "pass: zookeeper can use the files")
	if h.triedAs != "zookeeper" {
		t.Errorf("tried as %s", h.triedAs)
	}
	s := fakeSession(t, h, remoteInventory(t, config), nil)
	applyAll(t, s)
	unit := h.files["/etc/systemd/system/zkctl-zk1.service"].data
	for _, line := range []string{"ProtectHome=read-only", "ReadWritePaths=/var/lib/zkctl/zkdata /var/lib/zkctl/zkdatalog /var/log/zkctl /srv/audit"} {
		if !strings.Contains(unit, "\n"+line+"\n") {
			t.Errorf("no %s in\n%s", line, unit)
		}
	}
	if dir := h.files["/srv/audit"]; dir == nil || dir.owner != "zookeeper" {
		t.Errorf("the folder of the audit log is %+v", dir)
	}
	dir := h.files["/srv/audit"]
	dir.owner, dir.mode = "root", os.ModeDir|0o777 // the administrator's choice, which zkctl must not change
	mustBeInstalled(t, fakeSession(t, h, remoteInventory(t, config), nil))
}

// preflightOnly runs one check on one machine.
func (s *Session) preflightOnly(t *testing.T, at int, name string) (found []Finding, err error) {
	err = s.hosts.Decide(t.Context(), func() { found = findingsOf(preflight.Machine(s.inputs(), s.hosts.Machines[at], name)) })
	return found, err
}

// If SELinux is enabled, the program must have a type that systemd can start, in any directory. The host is in memory.
func TestSELinuxLabelOfProgram(t *testing.T) {
	const change = "give /srv/zk/bin/zkctl the SELinux type bin_t, so that systemd can start it"
	inv := remoteInventory(t, "paths: {binary: /srv/zk/bin/zkctl}\n")
	for _, tc := range []struct {
		traits, label string
		want          bool
	}{{"selinux on\n", "var_t", true}, {"selinux on\n", "bin_t", false}, {"selinux on\n", "zookeeper_exec_t", false}, {"", "?", false}} {
		h := newFakeHost(t, "zk1", true)
		h.traits, h.label = tc.traits, tc.label
		s := fakeSession(t, h, inv, nil)
		plan := mustPlan(t, s)
		if got := slices.Contains(lines(plan), change); got != tc.want {
			t.Errorf("%+v: %q", tc, lines(plan))
		}
		mustApply(t, s, plan)
		mustBeInstalled(t, fakeSession(t, h, inv, nil), tc)
	}
}
