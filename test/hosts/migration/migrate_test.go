package migration

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

const layouts = 3 // the tests in this file take turns

// TestMigrateDebian has required SASL, JVM flags, a purge that keeps 30 snapshots, and units that depend on the server.
func TestMigrateDebian(t *testing.T) {
	sample.Long(t)
	sample.Rotate(t, 0, layouts)
	j := startJourney(t, apachebed.Options{Layout: apachebed.Debian, SASL: true}, dependents)
	j.units = []string{"kafka", "bound", "packaged"}
	_, verify := j.Load(t)
	j.adopt()
	_, err := j.Session(t).Create(t.Context(), "/closed", nil, client.WithACL(client.ACL{Perms: 1, ID: client.ID{Scheme: "digest", ID: "nobody:none"}}))
	harness.Must(t, err)
	flagsAreKept := func() {
		j.RefusesAnonymous(t)
		j.acceptsBytes(3 << 20)
		j.superReads("/closed")
	}

	// The new server drops its clients during the first comparison, as it can in an election.
	harness.Exec(t, j.Servers[0], beforeChecksums(`rm "$0"; ss -Kt state established sport = :2181 >/dev/null`))
	j.change("migrate --yes", ownServer, "trying again after: compare the tree of h1")
	flagsAreKept()
	j.purgeKeeps(30)
	j.reboot(ownServer)
	j.goBack()

	j.setUp().migrate()
	admitted := j.AdmitsStranger(t.Context(), j.Servers[0])
	j.change("migrate --finish --yes", ownServer)
	if still := j.AdmitsStranger(t.Context(), j.Servers[0]); !admitted || still {
		t.Errorf("a stranger could join before the finish: %v, and after it: %v", admitted, still)
	}
	j.everywhere(`. /etc/profile.d/zkctl.sh; test -z "$ZOOCFGDIR$ZOOCFG"; zkctl server status # Apache's scripts must not find zkctl's data`)
	j.everywhere(`/var/lib/dpkg/info/zookeeperd.postinst configure 3.4 # as in an upgrade
apt-get -y remove zookeeper zookeeperd
apt-get -y purge zookeeper zookeeperd
test ! -e /var/lib/zookeeper
rm -rf /etc/zookeeper`)
	j.runs(ownServer)
	j.reboot(ownServer)
	flagsAreKept()
	verify()
}

// before returns a script after which a host runs some lines before each call of a program in /usr/bin.
func before(program, lines string) string {
	return fmt.Sprintf("install /dev/stdin /usr/local/bin/%s <<'END'\n#!/bin/sh\n%s\nexec /usr/bin/%[1]s \"$@\"\nEND", program, lines)
}

// beforeChecksums is [before] for the checksums of a new server's tree, which zkctl computes under nice.
func beforeChecksums(lines string) string {
	return before("nice", `case $* in *'"sum"'*) [ ! -e /etc/zkctl/zoo.cfg ] || { `+lines+`; } ;; esac`)
}

// dependents adds two more kinds of units to the kafka.service of the layout.
const dependents = `unit() {
	printf '[Unit]\n%s\nAfter=zookeeper.service\n[Service]\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target\n' "$1"
}
unit BindsTo=zookeeper.service >/etc/systemd/system/bound.service
unit 'PartOf=zookeeper.service
Wants=zookeeper.service' >/lib/systemd/system/packaged.service
systemctl enable --now bound packaged`

// TestMigrateTarball34 has a version without container znodes, which rc.local starts.
func TestMigrateTarball34(t *testing.T) {
	sample.Long(t)
	sample.Rotate(t, 1, layouts)
	j := startJourney(t, apachebed.Options{Layout: apachebed.Tarball34}, `sed -i '1s/$/ -e/; s|^exit 0|touch /run/later|' /etc/rc.local`)
	container := func(want error) {
		t.Helper()
		if _, err := j.Session(t).Create(t.Context(), "/container", nil, client.Container); !errors.Is(err, want) {
			t.Fatalf("a container znode: %v, want %v", err, want)
		}
	}
	_, verify := j.Load(t)
	j.adopt()
	j.expect(0, "migrate --yes --only h1")
	j.runsOn(j.Servers[:1], ownServer)
	j.runsOn(j.Servers[1:], oldServer)
	container(client.ErrUnimplemented)

	j.migrate()
	j.acceptsBytes(3 << 19)
	j.purgeKeeps(10)
	j.everywhere(`grep 'suspended by' /etc/cron.d/zookeeper-cleanup; touch /root/before-boot`)
	j.reboot(ownServer)
	j.everywhere(`test -e /run/later; test -z "$(find /opt/zookeeper/logs/ -newer /root/before-boot)"`)
	container(client.ErrUnimplemented)
	j.goBack()
	j.reboot(oldServer)

	j.setUp().migrate()
	j.change("migrate --finish --yes", ownServer)
	container(nil)
	verify()
}

// TestMigrateKafka39 has a unit with Restart=always, and Kerberos for clients and between the servers.
func TestMigrateKafka39(t *testing.T) {
	sample.Long(t)
	sample.Rotate(t, 2, layouts)
	j := startJourney(t, apachebed.Options{Layout: apachebed.Kafka39, Kerberos: true}, ":")
	_, verify := j.Load(t)
	j.adopt()
	j.migrate()
	j.RefusesAnonymous(t)
	j.reboot(ownServer)
	j.goBack()
	j.reboot(oldServer)
	j.RefusesAnonymous(t)
	verify()
}

// These are the names of the servers' processes.
const (
	oldServer = "java"
	ownServer = "zkctl"
)

// inventory is the file that adopt writes.
const inventory = "hosts.yaml"

// A journey is an ensemble of Apache's servers on its way to zkctl's.
type journey struct {
	*apachebed.Bed
	t       *testing.T
	units   []string // that depend on the server
	watched bool     // something keeps starting the old server

	more  string // further files that the way back must restore
	files string // what starts the old servers, before the migration
	pids  string // of units, since the last boot
}

// startJourney starts an ensemble, runs a script on its hosts, and logs the operator in. It makes the test parallel.
func startJourney(t *testing.T, o apachebed.Options, script string) *journey {
	t.Helper()
	t.Parallel()
	j := &journey{Bed: apachebed.Start(t, o), t: t}
	if o.SASL {
		j.Env = []string{"ZKCTL_AUTH=sasl:" + apachebed.SASLUser + ":" + apachebed.SASLPassword}
	}
	if o.Kerberos {
		j.Prelude = "kinit -kt " + apachebed.ClientKeytab + " " + apachebed.SASLUser
	}
	j.everywhere(script)
	j.WaitServing(t)
	return j
}

// setUp returns the journey for a command that other cases test. The fixture checks no promise around it.
func (j *journey) setUp() *journey {
	c, bed := *j, *j.Bed
	c.Bed, bed.Fixture = &bed, j.SetUp()
	return &c
}

// everywhere runs a script with sh -e on the hosts of all servers.
func (j *journey) everywhere(script string) {
	j.t.Helper()
	harness.ExecAll(j.t, j.Servers, "set -ex\n"+script)
}

// collect returns the output of a script on the hosts of all servers.
func (j *journey) collect(script string) (all string) {
	j.t.Helper()
	for _, h := range j.Servers {
		all += h.Name + ":\n" + harness.Exec(j.t, h, script) + "\n"
	}
	return all
}

// sh runs a line, which must succeed, and returns its standard output.
func (j *journey) sh(line string) string {
	j.t.Helper()
	return j.Expect(j.t, 0, line).Stdout
}

// expect runs a command with the inventory, and checks its exit status and output. A text may be wrapped.
func (j *journey) expect(status int, command string, texts ...string) {
	j.t.Helper()
	out := j.Expect(j.t, status, "zkctl "+command+" -i "+inventory).All()
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			j.t.Fatalf("zkctl %s does not print %q:\n%s", command, text, out)
		}
	}
}

func (j *journey) oldFiles() string {
	j.t.Helper()
	return j.collect(`find /etc/systemd/system /etc/init.d /etc/cron.d /etc/rc.local ` + j.Site.Config + " " + j.more + ` ! -name '*zkctl*purge*' ! -name timers.target.wants \
	-printf '%p %m %u %l\n' -type f -exec cksum {} + 2>/dev/null | sort`)
}

func (j *journey) unitPIDs() string {
	j.t.Helper()
	return j.collect("for unit in " + strings.Join(j.units, " ") + "; do systemctl is-active $unit && systemctl show -p MainPID $unit || exit; done")
}

// adopt writes the inventory, and notes what the way back must restore. It names a host other than the first, if there is one.
func (j *journey) adopt() {
	j.t.Helper()
	j.files, j.pids = j.oldFiles(), j.unitPIDs()
	j.sh("zkctl adopt " + j.Servers[min(1, len(j.Servers)-1)].Name + " >hosts.yaml")
}

// adoptScripted is [journey.adopt] for servers that a script has installed, so that only the inventory knows their configuration file.
func (j *journey) adoptScripted() {
	j.t.Helper()
	j.sh("zkctl adopt h1 >hosts.yaml")
	j.Site.Config = j.oldConfig()
	j.files, j.pids = j.oldFiles(), j.unitPIDs()
}

// change runs a command, after which all hosts must run a server.
func (j *journey) change(command, server string, texts ...string) {
	j.t.Helper()
	j.expect(0, command, texts...)
	j.runs(server)
}

func (j *journey) migrate() {
	j.t.Helper()
	j.change("migrate --yes", ownServer)
}

func (j *journey) goBack(texts ...string) {
	j.t.Helper()
	j.change("migrate --back --yes", oldServer, texts...)
	if now := j.oldFiles(); now != j.files {
		j.t.Errorf("the way back did not restore the files:\n%s\nwant\n%s", now, j.files)
	}
}

// runs checks that each host runs only the given server, that the dependent units never stopped, and that zkctl sees no fault.
func (j *journey) runs(server string) {
	j.t.Helper()
	j.runsOn(j.Servers, server)
	if now := j.unitPIDs(); now != j.pids {
		j.t.Errorf("a dependent unit was restarted:\n%s\nwant\n%s", now, j.pids)
	}
	j.Healthy(j.t, inventory)
}

func (j *journey) runsOn(hosts []*testbed.Host, server string) {
	j.t.Helper()
	script := `ps -e -o comm=,args= | awk '$1 == "java" || $1 == "zkctl" && $3 == "server" { print $1 }'`
	if j.watched { // a process that is about to refuse its configuration has only a random port for JMX
		script = `ss -ltnp 'sport < :32768' | grep -oE '"(java|zkctl)"' | tr -d '"' | sort -u`
	}
	for _, h := range hosts {
		if got := harness.Exec(j.t, h, script); got != server {
			j.t.Fatalf("%s runs %q, want only %s", h.Name, got, server)
		}
	}
}

// reboot reboots all hosts. No unit may fail. If zkctl's server is to run, the old unit must not even try, and dependents start later.
func (j *journey) reboot(server string) {
	j.t.Helper()
	j.Reboot(j.t)
	j.everywhere(`timeout 60 systemctl is-system-running --wait || { systemctl --failed >&2; exit 1; }`)
	if server == ownServer {
		j.everywhere(`at() { systemctl show --value -p "$1TimestampMonotonic" "$2"; }
for unit in ` + j.Site.Unit + `; do test "$(at InactiveExit $unit)" = 0; done
own=$(ps -o unit= -p "$(pgrep -f '^[^ ]*zkctl server')")
for unit in ` + strings.Join(j.units, " ") + `; do test "$(at InactiveExit $unit)" -ge "$(at ActiveEnter $own)"; done`)
	}
	j.pids = j.unitPIDs()
	j.runs(server)
}

func (j *journey) purgeKeeps(count int) {
	j.t.Helper()
	j.everywhere(fmt.Sprintf(`systemctl is-active '*-purge.timer'
grep -E -e '^ExecStart=.* --keep[ =]%d( |$)' /etc/systemd/system/*-purge.service`, count))
}

// acceptsBytes checks that jute.maxbuffer is kept.
func (j *journey) acceptsBytes(size int) {
	j.t.Helper()
	for _, h := range j.Servers {
		c := j.Session(j.t, h)
		_, err := c.Create(j.t.Context(), "/large-", make([]byte, size), client.Sequential)
		harness.Must(j.t, errors.Join(err, c.Close()))
	}
}

// superReads checks that superDigest is kept.
func (j *journey) superReads(path string) {
	j.t.Helper()
	for _, h := range j.Servers {
		c, ctx := j.Session(j.t, h), j.t.Context()
		if _, _, err := c.Get(ctx, path); !errors.Is(err, client.ErrNoAuth) {
			j.t.Fatalf("%s does not refuse %s to an ordinary user: %v", h.Name, path, err)
		}
		harness.Must(j.t, c.AddAuth(ctx, "digest", []byte(apachebed.SuperLogin)))
		_, _, err := c.Get(ctx, path)
		harness.Must(j.t, errors.Join(err, c.Close()))
	}
}
