package findings

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

const inv = "hosts.yaml"

var (
	must       = harness.Must
	execIn     = harness.Exec
	eventually = fixture.Eventually
)

// A kind says how an ensemble differs from the usual one: three servers of zkctl under systemd.
type kind struct {
	cron     bool   // the hosts have no systemd
	syncs    bool   // fsync takes its time
	observer bool   // there is a fourth server, which is one
	apache   bool   // the servers are Apache's
	release  string // their exact version, unless it is Debian's

	// These go into the inventory: a line at the top level, and settings for all servers, for each one, and for h1.
	top, config, each, first string
}

// inventory returns the text of hosts.yaml. The servers know each other by name, so that /etc/hosts matters.
func (k kind) inventory() string {
	if !k.apache {
		k.top += "\nbackup: {dir: /var/backups/zkctl, stagger: 1s}"
	}
	text := fmt.Sprintf(`name: findings
ssh: {user: root}
%s
config: {tickTime: 500, initLimit: 20, syncLimit: 10, snapCount: 100, %s}
hosts:
  - {name: h1, address: h1, config: {%s%s}}
  - {name: h2, address: h2, config: {%[3]s}}
  - {name: h3, address: h3, config: {%[3]s}}
`, k.top, k.config, k.each, k.first)
	if k.observer {
		text += "  - {name: h4, address: h4, role: observer}\n"
	}
	return text
}

// options returns the hosts of the servers, and one more for the operator.
func (k kind) options() testbed.Options {
	o := testbed.Options{Hosts: 4, Flavour: testbed.Systemd, NoSync: !k.syncs}
	o.Prepare = "sed -i /pam_systemd/d /etc/pam.d/common-session" // no fault is about logind, whose sessions make each login expensive
	switch {
	case k.cron:
		o.Flavour = testbed.Plain
	case k.observer:
		o.Hosts++
	case k.apache:
		o.DiskSize = 4 << 30 // each transaction log has 64 MiB
	}
	return o
}

// A world is an ensemble on hosts, and the operator's machine. Its hosts boot when a fault needs them.
type world struct {
	*fixture.Fixture // of the present case
	kind

	owner  *testing.T // the hosts last at most as long as this test
	sound  bool       // the last fault has left nothing behind
	target []string   // tells doctor what to examine
}

// begin begins a case on an ensemble that serves.
func (w *world) begin(t *testing.T) *scene {
	t.Helper()
	if !w.sound {
		w.renew(t)
	} else {
		w.Fixture = w.Case(t)
	}
	w.sound, w.target = false, []string{"-i", inv}
	status := w.AwaitStatus(t, inv, "all servers to serve", func(s fixture.Status) bool {
		return s.Leader != "" && !slices.ContainsFunc(w.Servers, func(h *testbed.Host) bool { return !s.Serves(h.Name) })
	})
	w.Fill(t, 5, 10, w.Servers...) // now each server has an open log
	return &scene{world: w, leader: w.WithRole(status, "leader"), h: w.WithRole(status, "follower")}
}

// renew replaces the hosts by new ones with an ensemble. The usual kind is needed so often that a copy pays off.
func (w *world) renew(t *testing.T) {
	t.Helper()
	testbed.Need(t)
	need.Program(t, "nft", "nftables")
	need.Python(t, "socket", "python3")
	if w.Fixture != nil {
		must(t, w.Close())
	}
	if w.kind != (kind{}) || !sample.All() {
		w.Fixture = fixture.Boot(w.owner, w.options()).WithOperator(t).Case(t)
		w.install(t)
		return
	}
	w.Fixture = fixture.Prepared(w.owner, "findings", w.options(), func(f *fixture.Fixture) {
		w.Fixture = f.WithOperator(t)
		w.install(t)
		harness.ExecAll(t, w.Servers, w.prelude()+"service stop")
	}).WithOperator(t).Case(t)
}

// install installs an ensemble with some snapshots.
func (w *world) install(t *testing.T) {
	t.Helper()
	if w.apache {
		w.installApache(t)
	} else {
		w.apply(t, w.kind)
	}
	w.Fill(t, 250, 100, w.Servers...)
}

// apply installs the inventory of a kind.
func (w *world) apply(t *testing.T, k kind) {
	t.Helper()
	w.Write(t, inv, k.inventory())
	w.SetUp().OK(t, "install", "-i", inv, "--yes")
}

// prelude comes before each script for a host.
func (k kind) prelude() string {
	if k.apache {
		return "config=/etc/zookeeper/conf/zoo.cfg unit=zookeeper data=/var/lib/zookeeper txns=/var/lib/zookeeper\n" + functions
	}
	return `name=$(cat /etc/hostname) program=/usr/local/bin/zkctl config=/etc/zkctl/zoo.cfg logs=/var/log/zkctl
unit=zkctl-$name home=/var/lib/zkctl
data=$home/zkdata txns=$home/zkdatalog
` + functions
}

const functions = `await() { until "$@"; do sleep 0.1; done; }
not() { ! "$@"; }
srvr() { timeout 2 bash -c 'exec 3<>/dev/tcp/127.0.0.1/2181 && echo srvr >&3 && cat <&3' 2>/dev/null; }
serves() { srvr | grep -q '^Mode'; }
listens() { ss -Hltn "sport = :$1" | grep -q .; }
purge_table() { grep -l ' purge ' /etc/cron.d/*; }

service() { if [ -d /run/systemd/system ]; then timeout 30 systemctl "$1" $unit; else timeout 30 /etc/init.d/$unit "$1"; fi; }
# A fault may keep the server from starting.
start() { service start || :; }
restart() { service stop; start; }
# A server that has no quorum is not ready.
launch() { systemctl start --no-block $unit; }

# drop_in [LINE] changes the unit as systemctl edit does, or takes that back.
drop_in() {
	file=/etc/systemd/system/$unit.service.d/override.conf
	if [ -n "$1" ]; then mkdir -p ${file%/*}; printf '[Service]\n%s\n' "$1" >$file; else rm $file; fi
	systemctl daemon-reload
}
# resolve NAME [ADDRESS] changes or removes a line of /etc/hosts.
resolve() {
	[ -e /etc/hosts.before ] || cp /etc/hosts /etc/hosts.before
	sed -i "/ $1\$/d" /etc/hosts
	[ -z "$2" ] || echo "$2 $1" >>/etc/hosts
}
firewall() { nft "table inet fault { chain in { type filter hook input priority 0; iif lo accept; $1; }; }"; }
# occupy PORT starts a program that listens, as the unit "other".
occupy() {
	systemd-run -q --collect --unit=other /usr/bin/python3 -c "import socket, time; s = socket.create_server(('', $1)); time.sleep(3600)"
	await listens $1
}
`

// try runs a script on a host, and returns its output. It ends at the first error, and has the leader's name in $leader.
func (s *scene) try(t *testing.T, h *testbed.Host, script string) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), fixture.Patience)
	defer cancel()
	out, err := h.ExecInput(ctx, strings.NewReader(s.prelude()+"leader=$1\n{\n"+script+"\n} </dev/null\n"), "sh", "-es", s.leader.Name)
	return strings.TrimSpace(out), err
}

// output is try for a script that must succeed.
func (s *scene) output(t *testing.T, h *testbed.Host, script string) string {
	t.Helper()
	out, err := s.try(t, h, script)
	must(t, err)
	return out
}

// run runs a script on some hosts at once.
func (s *scene) run(t *testing.T, script string, hosts ...*testbed.Host) {
	t.Helper()
	harness.Each(t, hosts, func(h *testbed.Host) error {
		_, err := s.try(t, h, script)
		return err
	})
}

// concerned returns the host of the fault, or all hosts if it has none.
func (s *scene) concerned() []*testbed.Host {
	if s.h == nil {
		return s.Servers
	}
	return []*testbed.Host{s.h}
}

// sh returns an action that runs a script on the hosts that the fault concerns.
func sh(script string) action {
	return func(t *testing.T, s *scene) { s.run(t, script, s.concerned()...) }
}

func steps(actions ...action) action {
	return func(t *testing.T, s *scene) {
		for _, do := range actions {
			do(t, s)
		}
	}
}

// These actions choose the host of the fault.
func onLeader(_ *testing.T, s *scene)   { s.h = s.leader }
func onFirst(_ *testing.T, s *scene)    { s.h = s.Servers[0] }
func everywhere(_ *testing.T, s *scene) { s.h = nil }
