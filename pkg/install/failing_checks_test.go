package install

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/hostfact"
	"github.com/zkctl/zkctl/internal/route"
	"github.com/zkctl/zkctl/inventory"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
	"github.com/zkctl/zkctl/pkg/install/internal/check/preflight"
	"github.com/zkctl/zkctl/pkg/install/internal/host/driver"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// outputs has what commands print, by one of their arguments.
type outputs map[string]string

// A faultyHost has other outputs for some commands.
type faultyHost struct {
	*fakeHost
	prints outputs
}

func (h faultyHost) Run(ctx context.Context, cmd transport.Command) (transport.Result, error) {
	for _, arg := range cmd.Argv {
		if out, ok := h.prints[arg]; ok {
			return transport.Result{Stdout: []byte(out)}, nil
		}
	}
	return h.fakeHost.Run(ctx, cmd)
}

func (f fakes) printing(prints outputs) func(*Options) {
	return func(o *Options) {
		o.SkipUnreachable = true
		o.Connect = func(ctx context.Context, v inventory.Server, name string) (transport.Host, error) {
			_, err := f.connect(ctx, v, name)
			return faultyHost{f[v.Name], prints}, err
		}
	}
}

// offline returns a context in which all ports refuse connections from this machine.
func offline(t *testing.T) context.Context {
	return route.WithNetwork(t.Context(), func(context.Context, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED })
}

// A failingCheck is a fault, and what a check must say about it.
type failingCheck struct {
	check, says string
	warns       bool
	keys        string // of the inventory
	prints      outputs
	fault       func(zk1 *fakeHost)
}

// runsWith gives zk1 data, and a zoo.cfg with these lines. The ports of all other servers are open.
func runsWith(h *fakeHost, lines string) {
	h.knock = "open"
	h.put("/etc/zkctl/zoo.cfg", "# Written by zkctl.\ndataDir="+fakeData+"\ndataLogDir="+fakeData+"log\n"+lines)
	h.put(fakeData+"/myid", "1\n")
	h.write("5")
	for _, dir := range []string{fakeData, fakeData + "log"} {
		h.put(dir+"/.zkctl", "# Written by zkctl: whose data these are.\nensemble=test\nserver=zk1\n")
	}
}

// killsAnn is the output of hostfact.LogoutScript for a user whose processes end at logout.
const killsAnn = "KillUserProcesses=b true\nName=ann\nuid=1000\nuser=ann\n"

func failingChecks() []failingCheck {
	place := func(text string) outputs { return outputs{hostfact.PlaceScript: "/var\t" + text + "\n"} }
	user := func(h *fakeHost) {
		h.facts.UID, h.facts.User, h.facts.Systemd, h.facts.MaxOpenFiles = 1000, "ann", false, 100
	}
	noCron := func(h *fakeHost) { h.facts.Systemd, h.facts.CronDir, h.facts.Tools = false, false, nil }
	lists := func(more string) func(*fakeHost) {
		return func(h *fakeHost) {
			runsWith(h, "server.1=one.test:2888:3888\n"+more)
		}
	}
	dynamic := func(h *fakeHost) {
		runsWith(h, "reconfigEnabled=true\ndynamicConfigFile=/etc/zkctl/zoo.cfg.dynamic.100000000\n")
		h.put("/etc/zkctl/zoo.cfg.dynamic.100000000", "server.1=one.test:2888:3888\nserver.7=old.test:2888:3888\n")
	}
	const logins = "auth: {superUser: admin, users: [{name: admin, password: {file: secret}}]}"
	return []failingCheck{
		{check: "platform", says: "needs Linux", fault: func(h *fakeHost) { h.facts.OS = "freebsd" }},
		{check: "platform", says: "but the binary", fault: func(h *fakeHost) { h.facts.Arch = "riscv64" }},
		{check: "rights", says: "ann cannot run as zookeeper", fault: user},
		{check: "service manager", says: "systemd does not run", keys: "service: {manager: systemd}", fault: noCron},
		{check: "logout", says: "kills the processes of ann", keys: "service: {manager: builtin}", prints: outputs{hostfact.LogoutScript: killsAnn}},
		{check: "storage", says: "/tmp/zk is below /tmp", prints: outputs{hostfact.StorageScript: "dataDir\t/tmp/zk\t/tmp/zk\ntemporary\t/tmp\t/tmp\n"}},
		{check: "schedule", says: "to run the purge", fault: noCron},
		{check: "schedule", says: "to run the backup", keys: "backup: {enabled: true, dir: /backups}", fault: noCron},
		{check: "configuration", says: "ssl.clientAuth", keys: "config: {ssl.clientAuth: maybe}"},
		{check: "open files", says: "can open 100 files", warns: true, fault: user},
		{check: "ids", says: "old.test:2888, which still runs", fault: lists("server.2=old.test:2888:3888\n"), prints: outputs{spec.Script: "old.test 3888 open\n"}},
		{check: "directories", says: "/var is not writable", prints: place("no\t/\t9000000 9000000\t")},
		{check: "directories", says: "only root may enter /root", keys: "paths: {baseDir: /root/zk}", fault: func(h *fakeHost) {
			h.mkdir("/root")
			h.files["/root"].mode &^= 0o077
		}},
		{check: "schedule", says: "cron does not run", warns: true, keys: "service: {manager: builtin}", prints: outputs{driver.CronScript: "stopped\n"}},
		{check: "schedule", says: "/backups is read-only", warns: true, keys: "backup: {enabled: true, dir: /backups}", prints: place("no\t/\t9000000 9000000\t"),
			fault: func(h *fakeHost) { h.mkdir("/backups") }},
		{check: "certificates", says: "/my.pem is not there", keys: "config: {ssl.keyStore.location: /my.pem}"},
		{check: "logins", says: "secret", keys: logins},
		{check: "git", says: "does not ignore the secret", warns: true, keys: logins},
		{check: "files", says: "cannot read", keys: "config: {ssl.keyStore.location: /my.pem}", fault: func(h *fakeHost) {
			h.put("/my.pem", "")
			h.denied = "r:/my.pem\n"
		}},
		{check: "disk", says: "free", prints: place("yes\t/\t9000000 100\t")},
		{check: "disk", says: "5 inodes left", prints: place("yes\t/\t9000000 9000000\t100 5")},
		{check: "disk", says: "the free space of /var is unknown", warns: true, prints: place("yes\t\t \t")},
		{check: "room to move", says: "must move to /new", keys: "paths: {dataDir: /new/data}", fault: lists(""), prints: outputs{"du": "900000000\t/old\n"}},
		{check: "ports", says: "2181 is in use by process 12", prints: outputs{hostfact.Listening: "socket 00000000 0885 77\nholder 77 12 nc\n"}},
		{check: "other ZooKeeper", says: "/zoo.cfg", warns: true, prints: outputs{preflight.OtherServers: "java org.apache.zookeeper.server.quorum.QuorumPeerMain /zoo.cfg\n"}},
		{check: "address", says: "cannot resolve its own address", fault: func(h *fakeHost) { h.traits = "name one.test\n" }},
		{check: "network", says: "port 2888 of zk2", fault: func(h *fakeHost) { h.knock = "No route to host" }},
		{check: "membership", says: "differs from the inventory", warns: true, keys: "config: {reconfigEnabled: true}", fault: dynamic},
		{check: "former servers", says: "server 7", warns: true, fault: lists("server.7=old.test:2888:3888\n")},
		{check: "clocks", says: "1m0s ahead", warns: true, fault: func(h *fakeHost) { h.facts.ClockAhead = time.Minute }},
	}
}

// TestEarlierInstallation and TestReadOldInstallation have the checks of other installations.
func TestPreflightChecksFail(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "git"), []byte("#!/bin/sh\necho secret\n"), 0o755)) // it ignores nothing
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	complaints := func(t *testing.T, tc failingCheck) []Finding {
		f := newFakes(t, 2)
		if tc.fault != nil {
			tc.fault(f["zk1"])
		}
		inv := sameDir(t, dir, tc.keys+"\nname: test\nhosts: [{id: 1, name: zk1, address: one.test}, {id: 2, name: zk2, address: two.test}]")
		findings, err := f.session(t, inv, f.printing(tc.prints)).Preflight(offline(t))
		must(t, err)
		return slices.DeleteFunc(findings, func(f Finding) bool { return f.Outcome == Pass })
	}
	if found := complaints(t, failingCheck{}); len(found) > 0 {
		t.Errorf("without a fault: %+v", found)
	}
	for _, tc := range failingChecks() {
		t.Run(tc.check, func(t *testing.T) {
			found := complaints(t, tc)
			if !slices.ContainsFunc(found, func(f Finding) bool {
				return f.Check == tc.check && strings.Contains(f.Detail, tc.says) && (FailedChecks([]Finding{f}) == nil) == tc.warns
			}) {
				t.Errorf("want %q: %+v", tc.says, found)
			}
		})
	}
}

func mustFail(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

// The server answers on its host, and its client address refuses connections.
func TestVerifyFailsForClients(t *testing.T) {
	f := newFakes(t, 1)
	f["zk1"].mode, f["zk1"].knock = fourletter.ModeStandalone, "refused"
	_, err := f.session(t, parse(t, "hosts: [{name: zk1, address: one.test}]"), nil).Verify(offline(t))
	mustFail(t, err, "answers only on its own host")
}

// The leader accepts the order to hand over, and stays.
func TestLeaderMoveIsVerified(t *testing.T) {
	f := runFakes(t, 3)
	s := f.session(t, f.inventory(t, 3), f.printing(outputs{"hand-over": ""}))
	move, err := s.PlanLeader(offline(t), "zk2")
	must(t, err)
	_, _, err = s.ApplyLeader(offline(t), move)
	mustFail(t, err, "elected zk1 instead")
}

func TestRecoveryChecksTheProgram(t *testing.T) {
	f := runFakes(t, 3).without("zk2", "zk3")
	f["zk1"].mode = ""
	s := f.session(t, f.inventory(t, 3), f.printing(outputs{"--help": "usage of an old release", "txnlog": `{"files": [{"file": "log.5", "last": "0x5"}]}`}))
	r, err := s.PlanRecover(offline(t), "", func(_, _ []string) (*inventory.Inventory, error) { return f.inventory(t, 1), nil })
	must(t, err)
	defer func() { _ = r.Close() }()
	_, err = r.HostChange.Apply(offline(t))
	mustFail(t, err, "it is an older version")
	_, err = r.Apply(offline(t))
	mustFail(t, err, "it is an older version")
	if !f["zk1"].running["zkctl-zk1.service"] {
		t.Error("the server was stopped before the check")
	}
}
