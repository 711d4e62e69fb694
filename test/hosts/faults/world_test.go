package faults

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

const (
	// recovery is how long a server may take to serve again. Each fault that zkctl gets wrong may cost that much.
	recovery = 30 * time.Second

	inv = "hosts.yaml"
	// The servers know each other by name, so that /etc/hosts matters.
	inventory = `name: faults
ssh: {user: root}
backup: {dir: /var/backups/zkctl, stagger: 1s}
purge: {keepFor: 0}
config: {tickTime: 500, initLimit: 20, syncLimit: 10, snapCount: 100}
hosts:
  - {name: h1, address: h1}
  - {name: h2, address: h2}
  - {name: h3, address: h3}
`
)

var (
	must       = harness.Must
	eventually = fixture.Eventually
	soon       = harness.Within(recovery)
)

// A world is an ensemble on three hosts, and the operator's machine. Its hosts boot when the first fault needs them.
type world struct {
	*fixture.Fixture // of the present case

	owner   *testing.T // the hosts last as long as this test
	flavour testbed.Flavour
	revert  []func(context.Context) error // put back the disks of the new ensemble
	sound   bool                          // the last fault has left nothing behind
}

// prepare begins a case. It makes sure that the ensemble runs, and that nothing is wrong with it.
func (w *world) prepare(t *testing.T) {
	t.Helper()
	switch {
	case w.sound:
		w.Fixture = w.Case(t)
		return
	case w.revert != nil:
		w.Fixture = w.Case(t)
		harness.Each(t, w.revert, func(revert func(context.Context) error) error { return revert(t.Context()) })
	default:
		if w.install(t); sample.All() { // it will be restored so often that a copy of the disks pays off
			w.save(t)
		}
	}
	harness.Each(t, w.Servers, func(h *testbed.Host) error { return h.Boot(t.Context()) })
	eventually(t, "a healthy ensemble before the fault", func() error {
		if o := w.ask(t); !o.content() {
			return errors.New(o.String())
		}
		return nil
	})
	w.Fill(t, 5, 10, w.Servers...)
}

// install installs an ensemble with some data on new hosts.
func (w *world) install(t *testing.T) {
	t.Helper()
	if w.Fixture != nil {
		must(t, w.Close())
	}
	tb, err := testbed.New(t.Context(), testbed.Options{Hosts: 4, Flavour: w.flavour, Dir: w.owner.TempDir(), BootTimeout: fixture.Patience, NoSync: true})
	must(t, err)
	w.owner.Cleanup(func() { must(w.owner, tb.Close()) })
	w.Fixture = fixture.On(t, tb).WithOperator(t).Case(t)
	w.Write(t, inv, inventory)
	w.OK(t, "install", "--yes", "-i", inv)
	w.Fill(t, 150, 10, w.Servers...)
}

// save stops the servers, powers their hosts off, and keeps the disks.
func (w *world) save(t *testing.T) {
	t.Helper()
	harness.ExecAll(t, w.Servers, prelude+"service stop")
	var reverts []func(context.Context) error
	for _, h := range w.Servers {
		revert, err := h.Snapshot(t.Context())
		must(t, err)
		reverts = append(reverts, revert)
	}
	w.revert = reverts
}

// prelude comes before each script for a host.
const prelude = `name=$(cat /etc/hostname) program=/usr/local/bin/zkctl config=/etc/zkctl/zoo.cfg logs=/var/log/zkctl
unit=zkctl-$name home=/var/lib/zkctl
data=$home/zkdata txns=$home/zkdatalog

await() { until "$@"; do sleep 0.1; done; }
not() { ! "$@"; }
srvr() { timeout 2 bash -c 'exec 3<>/dev/tcp/127.0.0.1/2181 && echo srvr >&3 && cat <&3' 2>/dev/null; }
serves() { srvr | grep -q '^Mode'; }
listens() { ss -Hltn "sport = :$1" | grep -q .; }
purge_table() { grep -l ' purge ' /etc/cron.d/*; }

service() { if [ -d /run/systemd/system ]; then timeout 30 systemctl "$1" $unit; else timeout 30 /etc/init.d/$unit "$1"; fi; }
# A fault may keep the server from starting.
start() { service start || :; }
restart() { service stop; start; }

# drop_in LINE changes the unit as systemctl edit does.
drop_in() {
	mkdir -p /etc/systemd/system/$unit.service.d
	printf '[Service]\n%s\n' "$1" >/etc/systemd/system/$unit.service.d/override.conf
	systemctl daemon-reload
}
# resolve NAME [ADDRESS] changes or removes a line of /etc/hosts.
resolve() {
	[ -e /etc/hosts.before ] || cp /etc/hosts /etc/hosts.before
	sed -i "/ $1\$/d" /etc/hosts
	[ -z "$2" ] || echo "$2 $1" >>/etc/hosts
}
firewall() { nft "table inet fault { chain in { type filter hook input priority 0; iif lo accept; $1; }; }"; }
# occupy PORT starts a program that listens until it gets SIGHUP.
occupy() {
	systemd-run -q --unit=other /usr/bin/python3 -c "import signal, socket, time
s = socket.create_server(('', $1))
signal.signal(signal.SIGHUP, lambda *_: s.close())
time.sleep(3600)"
	await listens $1
}
`

// run runs a script on a host. It ends at the first error, and has the leader's name in $leader.
func (s *scene) run(t *testing.T, h *testbed.Host, script string) error {
	ctx, cancel := context.WithTimeout(t.Context(), fixture.Patience)
	defer cancel()
	_, err := h.ExecInput(ctx, strings.NewReader(prelude+"leader=$1\n{\n"+script+"\n} </dev/null\n"), "sh", "-es", s.leader.Name)
	return err
}

// sh returns an action that runs a script on the host of the fault, or on all hosts if it has none.
func sh(script string) action {
	return func(t *testing.T, s *scene) {
		t.Helper()
		hosts := s.Servers
		if s.h != nil {
			hosts = []*testbed.Host{s.h}
		}
		harness.Each(t, hosts, func(h *testbed.Host) error { return s.run(t, h, script) })
	}
}

// onLeader makes the leader the host of the fault.
func onLeader(a action) action {
	return func(t *testing.T, s *scene) { s.h = s.leader; a(t, s) }
}

// everywhere applies a fault to all hosts.
func everywhere(a action) action {
	return func(t *testing.T, s *scene) { s.h = nil; a(t, s) }
}
