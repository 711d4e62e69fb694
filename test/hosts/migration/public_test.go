package migration

import (
	"cmp"
	"slices"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

// A publicInstallation is rebuilt after a public role, package or guide. Its script in testdata/public names the source.
type publicInstallation struct {
	name, release string // without a release, it has Debian's packages
	servers       int
	units         []string    // that depend on the server
	accept        string      // what migrate must refuse at first
	back          string      // what the way back must say
	needs         [][2]string // files of this machine, each with its package
	shared        bool        // the hosts share a directory
	watched       bool        // something keeps starting the old server after the migration
	files         string      // further ones that the way back must restore
}

func publicInstallations() []publicInstallation {
	return []publicInstallation{
		{name: "ansible-shipyard", release: ensemble.Line34},
		{name: "ansible-idealista", release: "3.5.10"},
		{name: "ansible-humio", release: ensemble.Line34, servers: 3},
		{name: "chef-evertrue", release: "3.6.4"},
		{name: "chef-bloomberg", release: "3.5.10", servers: 3},
		{name: "puppet-miguno", release: "3.4.6"},
		{name: "salt-formulas", accept: "--accept /usr/local/bin/zookeeper-backup-runner.sh"},
		{name: "rpm-el7", release: ensemble.Line34},
		{name: "guide-init-script", release: "3.4.6"},
		{name: "guide-kafka", release: "3.8.8", units: []string{"kafka"}, back: "the data returns to /tmp/zookeeper"},
		{
			name: "chef-runit", release: "3.4.6", needs: [][2]string{{"/usr/bin/runsv", "runit"}},
			files: "/etc/service/ /etc/sv/zookeeper/run /etc/sv/zookeeper/down /etc/sv/zookeeper/log/run /etc/zookeeper",
		},
		{name: "monit-kafka", accept: "--accept monit", watched: true, release: "3.6.4", needs: [][2]string{{"/usr/bin/monit", "monit"}}, files: "/etc/monit /opt/monit /opt/kafka/bin"},
		{name: "cron-watchdog", release: ensemble.Line34, files: "/var/spool/cron/crontabs /opt/hadoop/monitoring/*.sh /usr/local/zookeeper/bin"},
		{
			name: "guide-daemontools", accept: "--accept supervise", watched: true, release: "3.4.6", needs: [][2]string{{"/usr/bin/supervise", "daemontools"}},
			files: "/service/zookeeper/run /service/zookeeper/down",
		},
		{name: "confluent-override", release: "3.5.10", files: "/usr/lib/systemd/system/confluent-zookeeper.service* /etc/kafka"},
		{name: "guide-forking", release: ensemble.Line34, files: "/usr/lib/systemd/system/zookeeper.service"},
		{name: "guide-solr", release: "3.8.8", servers: 3, files: "/var/spool/cron/crontabs /opt/apache-zookeeper-3.8.8-bin/conf"},
		{name: "guide-clickhouse", release: "3.6.4", servers: 3, files: "/etc/zookeeper-main/conf/environment /usr/local/sbin/zookeeper-main"},
		{name: "package-bigtop", release: "3.4.6", files: "/etc/rc?.d /etc/zookeeper /usr/bin/zookeeper-server"},
		{name: "debian-rc-local", files: "/etc/zookeeper"},
		{name: "salt-saltstack", release: "3.6.4", files: "/etc/salt /var/cache/salt /opt/zookeeper-3.6.4/bin"},
		{name: "salt-pnda", release: ensemble.Line34, files: "/usr/lib/systemd/system/zookeeper.service /opt/pnda /etc/consul.d"},
		{
			name: "terraform-accumulo", release: "3.8.8", servers: 3, shared: true, files: "/shared/conf /shared/zookeeper",
			accept: "--accept /shared/zookeeper/apache-zookeeper-3.8.8-bin/conf/zoo.cfg",
		},
		{name: "ansible-pulsar", accept: "--accept /opt/pulsar/bin/pulsar", release: "3.6.4", files: "/opt/pulsar/bin /opt/pulsar/conf"},
		{name: "release-druid", accept: "--accept supervise", watched: true, release: "3.5.10", files: "/opt/druid/bin /opt/druid/conf"},
		{name: "module-nixos", accept: "--accept /nix/store/f5g6h7i8-zookeeper-conf/zoo.cfg", release: "3.8.8", files: "/nix/store /etc/tmpfiles.d/00-nixos.conf"},
		{name: "ansible-confluent", release: "3.8.8", servers: 3, files: "/lib/systemd/system/confluent-zookeeper.service /etc/kafka"},
		{name: "puppet-deric", release: ensemble.Line34, files: "/etc/zookeeper /usr/share/zookeeper/bin"},
		{name: "ansible-sleighzy", release: "3.8.8", files: "/lib/systemd/system/zookeeper.service /etc/zookeeper"},
		{name: "packer-fscm", release: "3.5.10", files: "/lib/systemd/system/zookeeper.service /srv/zookeeper/conf"},
	}
}

// TestPublicInstallations adopts each installation and plans its migration. Every sixth is migrated, rebooted and taken back.
func TestPublicInstallations(t *testing.T) {
	all := publicInstallations()
	slices.SortStableFunc(all, func(a, b publicInstallation) int { return b.servers - a.servers }) // each turn gets one of the large ones
	for i, c := range all {
		t.Run(c.name, func(t *testing.T) {
			if len(c.needs) > 0 || c.servers > 1 {
				sample.Long(t)
			} else {
				sample.Omit(t)
			}
			for _, n := range append(c.needs, [2]string{"/usr/bin/supervisord", "supervisor"}) {
				need.File(t, n[0], n[1])
			}
			o := apachebed.Options{Layout: apachebed.Tarball34, Release: c.release, Share: c.shared, Servers: cmp.Or(c.servers, 1), Script: publicScript(t, "common") + publicScript(t, c.name)}
			if c.release == "" {
				o.Layout = apachebed.Debian
			}
			j := startJourney(t, o, ":")
			j.units, j.watched, j.more = c.units, c.watched, "/etc/supervisor "+c.files
			j.adoptScripted()
			if c.accept != "" {
				j.expect(1, "migrate --yes", c.accept)
			}
			if !sample.Full() && i%6 != sample.Turn("public", 6) {
				j.expect(0, "migrate --dry-run "+c.accept)
				return
			}
			j.expect(0, "znode create /old kept")
			known := j.findings()
			if c.watched { // doctor may see an attempt
				known = append(known, "old-server")
				j.expect(0, "migrate --yes "+c.accept)
			} else {
				j.expect(0, "migrate --yes "+c.accept, reviewed)
			}
			j.runs(ownServer)
			j.expect(0, "znode create /old/new kept")
			j.reboot(ownServer)
			for _, code := range j.findings() {
				if !slices.Contains(known, code) {
					t.Errorf("doctor has the new finding %s", code)
				}
			}
			j.expect(0, "plan", "nothing to do")
			j.goBack(c.back)
			j.expect(0, "znode get /old/new", "kept")
		})
	}
}

// oldConfig returns the path of Apache's configuration file, as the inventory has it.
func (j *journey) oldConfig() string {
	return j.sh(`awk '/^  config: / { printf "%s", $2 }' hosts.yaml`)
}

// findings returns the codes of doctor's findings.
func (j *journey) findings() (codes []doctor.Code) {
	j.t.Helper()
	d := j.Doctor(j.t, "-i", inventory)
	if d.Status != 0 && d.Status != 3 {
		j.t.Fatalf("doctor has the exit status %d:\n%s", d.Status, d.Text())
	}
	for _, f := range d.Findings {
		codes = append(codes, f.Code)
	}
	return codes
}

func publicScript(t *testing.T, name string) string {
	t.Helper()
	return string(testutil.ReadFile(t, "testdata/public/"+name+".sh"))
}
