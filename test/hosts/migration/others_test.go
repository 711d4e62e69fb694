package migration

import (
	"cmp"
	"slices"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/pkg/doctor"
	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/harness"
	"github.com/zkctl/zkctl/test/need"
	"github.com/zkctl/zkctl/test/sample"
)

// This file has the installations whose files also belong to others: to other hosts, programs or tools.

// startWith starts servers that a script installs, with a release in /opt/zk that belongs to the user zk.
func startWith(t *testing.T, o apachebed.Options, script string) *journey {
	t.Helper()
	o.Layout, o.Servers, o.Script = apachebed.Tarball34, cmp.Or(o.Servers, 1), publicScript(t, "common")+"release /opt/zk; account zk /opt/zk\n"+script
	j := startJourney(t, o, ":")
	j.adoptScripted()
	return j
}

// The old dataDir is a mount point, and the real tool gives all in it to the old account.
func TestAutomationRunsAgain(t *testing.T) {
	for i, c := range []struct{ tool, program, from, file, run string }{
		{"Ansible", "ansible-playbook", "ansible-core", "role.yml", "LC_ALL=C.UTF-8 ansible-playbook -e ansible_python_interpreter=/usr/bin/python3 /root/role.yml"},
		{"Puppet", "puppet", "puppet-agent", "site.pp", "mkdir -p /var/lib/puppet; puppet apply /root/site.pp"},
	} {
		t.Run(c.tool, func(t *testing.T) {
			sample.Long(t)
			sample.Rotate(t, i, 2)
			need.File(t, "/usr/bin/"+c.program, c.from)
			role, run := string(testutil.ReadFile(t, "testdata/"+c.file)), "cd /; "+c.run+" </dev/null >/root/out 2>&1 || { cat /root/out >&2; exit 1; }"
			j := startWith(t, apachebed.Options{}, "mkdir /data; mount -t tmpfs -o size=2g,mode=755 disk /data\ncat >/root/"+c.file+" <<'END'\n"+role+"END\n"+run)
			j.sh("sed -i 's/^paths:$/&\\n  allowVolatile: true/' hosts.yaml") // the disk is a tmpfs
			const own = "cat /root/*.pp /root/*.yml /etc/cron.d/puppet 2>/dev/null || :"
			before := j.collect(own)
			j.expect(0, "migrate --yes", "traces of "+c.tool, "take /opt/zk/conf/zoo.cfg", "below a directory of the old server", reviewed)
			if now := j.collect(own); now != before {
				t.Errorf("the migration has changed the files of %s:\n%s", c.tool, now)
			}
			_, verify := j.Load(t)
			for _, then := range []string{"migrate --finish --yes", "restart --yes --close-connections"} {
				j.everywhere(run + "; timeout 60 sh -c 'while pgrep -x java; do sleep 0.2; done'")
				j.runs(ownServer)
				j.expect(3, "doctor", "migration-undone", "/opt/zk/conf/zoo.cfg", "/etc/cron.d/zookeeper", c.tool)
				j.expect(0, "install --yes", "Apache ZooKeeper refuses to start with it")
				if slices.Contains(j.findings(), doctor.MigrationUndone) {
					t.Error("install has not repaired the files")
				}
				j.setUp().expect(0, then)
			}
			verify()
			j.everywhere("rm -rf /opt/zk /etc/systemd/system/zookeeper.service*; systemctl daemon-reload")
			j.expect(0, "plan", "nothing to do")
		})
	}
}

// The hosts share the configuration and the start script, and each has its data on that file system.
func TestSharedFiles(t *testing.T) {
	sample.Long(t)
	j := startWith(t, apachebed.Options{Servers: 3, Share: true}, `lines /shared/$ID/myid $ID; account zk /shared/$ID; ln -s /shared/$ID /data
lines /shared/$ID/new tickTime=500 initLimit=40 syncLimit=20 maxSessionTimeout=40000 clientPort=2181 preAllocSize=1024 dataDir=/data server.1=h1:2888:3888 server.2=h2:2888:3888 server.3=h3:2888:3888
ln /shared/$ID/new /shared/zoo.cfg || :
program /shared/$ID/up 'su zk -c "/opt/zk/bin/zkServer.sh start /shared/zoo.cfg"'; ln /shared/$ID/up /shared/up || :
rclocal /shared/up`)
	const files, accept = "cat /shared/zoo.cfg /shared/up", " --accept /shared/zoo.cfg --accept /shared/up"
	before := j.collect(files)
	j.expect(1, "migrate --yes --only h1", "other hosts may read /shared/zoo.cfg", "--accept /shared/up")
	j.expect(0, "migrate --yes --only h1"+accept)
	j.expect(0, "restart --yes --only h2")
	j.change("migrate --yes"+accept, ownServer, reviewed)
	if now := j.collect(files); now != before {
		t.Errorf("the migration has changed shared files:\n%s", now)
	}
	j.sh("sed -i 's/syncLimit: 20/syncLimit: 30/' hosts.yaml")
	j.setUp().expect(0, "install --yes")
	j.expect(1, "migrate --back --yes", "other hosts may read it", "set syncLimit in it")
	harness.Exec(t, j.Servers[0], "sed -i s/syncLimit=20/syncLimit=30/ /shared/zoo.cfg")
	j.change("migrate --back --yes", oldServer)
}

// Kafka reads the JAAS file too. Its automation renews a password there, first with a mistake.
func TestRenewedSecret(t *testing.T) {
	sample.Long(t)
	const file = "/etc/zookeeper/conf/jaas.conf"
	j := startJourney(t, apachebed.Options{Layout: apachebed.Debian, Servers: 1, SASL: true}, `printf '\005\002' >/etc/app.keytab
sed -i '/ required$/a user_late="first"' `+file+`
echo 'KafkaClient { Krb5LoginModule required keyTab="/etc/app.keytab" principal="${user.name}"; }; // for Kafka' >>`+file)
	j.adopt()
	j.setUp().expect(0, "migrate --yes", reviewed)
	logsIn := func(password string) { j.sh("env ZKCTL_AUTH=sasl:late:" + password + " zkctl znode ls / --servers h1") }

	j.everywhere(`sed -i 's/"first"/"second/' ` + file)
	j.expect(1, "install --yes", "jaas.conf", "keeps its former copies")
	j.expect(0, "restart --yes")
	logsIn("first")

	j.everywhere(`sed -i 's/"second/"second"/' ` + file)
	j.expect(3, "doctor", "copy-outdated", file)
	j.expect(0, "install --yes", "copy "+file+" again", "changed: copied files")
	logsIn("second")
	j.expect(0, "plan", "nothing to do")

	before := j.collect("cat " + file)
	if j.goBack(); j.collect("cat "+file) != before {
		t.Error("the way back has changed the JAAS file")
	}
}

// A host that was added after the migration has no original of the JAAS file, nor the property that has a password.
func TestSecretsReachAddedHost(t *testing.T) {
	sample.Omit(t)
	j := startJourney(t, apachebed.Options{Layout: apachebed.Debian, Servers: 1, SASL: true, Empty: 1, Flags: []string{"-Dapp.pw=" + apachebed.SASLPassword}},
		`sed -i 's/`+apachebed.SASLPassword+`/${app.pw}/' /etc/zookeeper/conf/jaas.conf`)
	j.adopt()
	j.setUp().expect(0, "migrate --yes")
	j.setUp().expect(0, "migrate --finish --yes")
	j.sh("echo '  - {name: h2, address: h2, id: 2}' >>hosts.yaml")
	j.expect(0, "install --yes")
	j.sh("zkctl znode create /a --servers h2:2181")
	j.expect(0, "plan", "nothing to do")
	testutil.Lacks(t, j.sh("zkctl doctor -i hosts.yaml || test $? = 3"), "inventory-differs")

	j.everywhere(`sed -i '/ required$/a user_late="new"' /etc/zookeeper/conf/jaas.conf`)
	j.expect(0, "install --yes")
	j.sh("env ZKCTL_AUTH=sasl:late:new zkctl znode ls / --servers h2")
	j.expect(0, "plan", "nothing to do")
}

// Pulsar ships a relative dataDir. The way back tries the purge and the backup, which run in another directory.
func TestRelativeDataDir(t *testing.T) {
	sample.Omit(t)
	j := startWith(t, apachebed.Options{}, `lines /opt/zk/conf/zoo.cfg $usual dataDir=data/zookeeper preAllocSize=1024
unit /etc/systemd/system/zookeeper.service User=zk WorkingDirectory=/opt/zk 'ExecStart=/opt/zk/bin/zkServer.sh start-foreground'`)
	j.sh("echo 'backup: {schedule: daily, dir: /var/backups/zk}' >>hosts.yaml")
	j.setUp().expect(0, "migrate --yes", "so that you can go back")
	j.change("migrate --back --yes", oldServer, "try the purge and the backup")
	j.expect(0, "purge --dry-run -o json", `"/opt/zk/data/zookeeper"`)
	j.expect(0, "plan", "nothing to do")
}

// The old data have a small disk, and only the steps of the way back look at that.
func TestWayBackNeedsRoom(t *testing.T) {
	sample.Omit(t)
	j := startWith(t, apachebed.Options{}, `mkdir /data; mount -t tmpfs -o size=50m disk /data; lines /opt/zk/conf/zoo.cfg $usual dataDir=/data preAllocSize=1024
unit /etc/systemd/system/zookeeper.service User=zk 'ExecStart=/opt/zk/bin/zkServer.sh start-foreground'`)
	j.sh("sed -i s,/data/zkctl,/var/lib/zkctl, hosts.yaml")
	j.setUp().expect(0, "migrate --yes --no-backup --accept disk", "--back would be refused", "/data has", "--back is refused until")
	j.expect(1, "migrate --back --yes", "/data has")
}
