package discover

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/pkg/server/auth/jaas"
)

// inspected returns a server with its data in /data, on a host with more facts.
func inspected(t *testing.T, flags, facts string) Installation {
	t.Helper()
	all, _ := answer("-- processes --\n7\n-- account 7 --\nzk zk\n-- home zk --\n/home/zk\n"+server(7, "zk.service", flags+" MAIN /zk/zoo.cfg")+file("/zk/zoo.cfg", "dataDir=/data")+facts, running)
	if len(all) != 1 {
		t.Fatalf("%d servers", len(all))
	}
	return all[0]
}

// expectDoubt checks that there is one doubt with a text, or none if that is empty.
func expectDoubt(t *testing.T, name string, in Installation, want string) {
	t.Helper()
	if got := fmt.Sprint(in.Doubts); len(in.Doubts) != min(len(want), 1) || !strings.Contains(got, want) || strings.Contains(got, "hush") {
		t.Errorf("%s: got %s, want %q", name, got, want)
	}
}

func nightly(script string) string {
	return boot("/etc/cron.d/job", "0 2 * * * root /opt/job.sh") + "-- script /opt/job.sh --\n" + script + "\n"
}

const newestFiles = "d=/data/version-2\nfor kind in log snapshot; do\n ls -t $d/$kind.* | tail -n +61 | xargs rm -f\ndone\n"

func TestCleanupWithVariable(t *testing.T) {
	if got := inspected(t, "", nightly(newestFiles)).Cleanups; len(got) != 1 || got[0].Keep != 60 || got[0].Schedule != "02:00" {
		t.Errorf("got %+v", got)
	}
}

func TestDoubts(t *testing.T) {
	const start = "/zk/bin/zkServer.sh start /zk/zoo.cfg"
	const links = "-- real /data --\n/srv/zk/data\n-- real /current --\n/srv/zk/data\n"
	initScript := func(text string) string { return boot("/etc/init.d/zookeeper", text) }
	for name, c := range map[string]struct{ facts, want string }{
		"only the server":        {initScript("up() { su - zk -c \"$BIN start\"; }\nBIN=${BIN:-/zk/bin/zkServer.sh}\ncase $1 in start) mkdir -p /run/zk; up;; restart) $0 start;; esac"), ""},
		"start-stop-daemon":      {initScript("start-stop-daemon --start --exec $JAVA -- $ZOOMAIN\nstart-stop-daemon --stop"), ""},
		"Kafka too":              {initScript(start + "\n/zk/bin/kafka-server-start.sh --password hush"), "also runs /zk/bin/kafka-server-start.sh"},
		"Kafka in one su":        {initScript("su zookeeper -c '" + start + "; nohup kafka hush &'"), "also runs kafka"},
		"a variable set twice":   {initScript("P='/bin/broker hush'\nsudo -u zk $P\nP=zkServer.sh\n$P start"), "also runs /bin/broker"},
		"no shell":               {initScript("def main():\n  run('hush')"), "cannot parse"},
		"a second init script":   {boot("/etc/init.d/zookeeper", start, "/etc/init.d/all", start), "/etc/init.d/all uses"},
		"its own unit":           {boot("/etc/systemd/system/zk.service", "ExecStartPre=/bin/mkdir /data\nExecStart="+start), ""},
		"an exporter after it":   {boot("/etc/systemd/system/zk.service", "ExecStart="+start+"\nExecStartPost=-/bin/exporter"), "also runs /bin/exporter"},
		"a unit for backups":     {boot("/etc/systemd/system/save.service", "ExecStart=/bin/tar cf /b.tar /data"), "save.service uses the old data"},
		"a plain cleanup":        {nightly(newestFiles), ""},
		"a cleanup and a backup": {nightly(newestFiles + "pg_dump hush"), "also runs pg_dump"},
		"two cleanups":           {nightly(newestFiles + "find /var/log/app -delete"), "a cleanup of /var/log/app"},
		"an unknown cleanup":     {nightly("cd /data/version-2\nrm $(ls -t | sed 1,9d)"), "/opt/job.sh uses the old data"},
		"Python":                 {nightly("for f in glob('/data/version-2/*'):\n  os.remove(f)"), "/opt/job.sh uses the old data"},
		"a watchdog":             {nightly("systemctl is-active zk || reboot"), "uses zk.service"},
		"a start in a variable":  {boot("/etc/rc.local", "S=zkServer.sh\n$S start"), "/etc/rc.local uses the old server's program"},
		"a known start":          {boot("/etc/rc.local", "rm -f /data/zookeeper_server.pid\n"+start+"\nkafka"), ""},
		"zkctl's purge":          {boot("/etc/cron.d/job", "0 2 * * * zk /usr/local/bin/zkctl purge /data"), ""},
		"through a link":         {links + nightly("ls /current/version-2"), "uses the old data"},
		"a directory above":      {links + nightly("tar cf /b.tar -C /srv/zk/ data"), "uses the old data"},
		"only its name":          {links + nightly("df /srv/zk"), ""},
		"a directory beside":     {links + nightly("tar cf /b.tar /srv/z"), ""},
		"the whole host":         {nightly("find / -name core"), ""},
		"a process list":         {nightly("pgrep -f [Q]uorumPeerMain || reboot"), "the old server's program"},
		"two in one line":        {boot("/etc/cron.d/job", "0 2 * * * root find /data/version-2 /srv/app -delete"), "a cleanup of /srv/app"},
		"one in one line":        {boot("/etc/cron.d/job", "*/5 2 * * * root flock /run/a.lock /usr/bin/find /data/version-2 -delete >/a.log"), ""},
		"another job":            {nightly("rsync -a /database /b"), ""},
	} {
		expectDoubt(t, name, inspected(t, "", c.facts), c.want)
	}
}

const (
	jaasFlag      = "-Djava.security.auth.login.config=/jaas"
	kerberosLogin = `Server { Krb5LoginModule required useKeyTab=true principal="zk/a@R" %s; };`
)

func TestEncryptionTypes(t *testing.T) {
	for lines, want := range map[string]string{
		"": "",
		"permitted_enctypes = aes256-cts rc4-hmac":                                     "",
		"permitted_enctypes = DEFAULT -des":                                            "",
		"default_tgs_enctypes = aes128-cts\npermitted_enctypes = rc4-hmac, aes128-cts": "",
		"permitted_enctypes = rc4-hmac":                                                "permitted_enctypes = rc4-hmac",
		"default_tgs_enctypes = arcfour-hmac aes256-cts":                               "default_tgs_enctypes",
	} {
		facts := file("/jaas", fmt.Sprintf(kerberosLogin, "")) + file("/etc/krb5.conf", "includedir /k") + "-- list /k --\nsite\n" + file("/k/site", "[libdefaults]\n"+lines)
		expectDoubt(t, lines, inspected(t, jaasFlag, facts), want)
	}
}

func TestCopyOfJAASFileNeedsNoJava(t *testing.T) {
	for _, c := range []struct{ option, krb5, keytab string }{
		{"", "", "/home/zk/krb5.keytab"},
		{"", "default_keytab_name = FILE:/etc/site.keytab", "/etc/site.keytab"},
		{`keyTab="${user.home}${/}${name}.keytab"`, "", "/home/zk/own.keytab"},
	} {
		text := fmt.Sprintf(kerberosLogin, c.option+` "user_a@b"="${pw}!"`)
		in := inspected(t, jaasFlag+` -Dname=own -Dpw=a"\b`, file("/jaas", text)+file("/etc/krb5.conf", "[libdefaults]\n"+c.krb5))
		f, err := jaas.Parse("copy", []byte(in.WithKeytabs(text, map[string]string{c.keytab: "/copy"})))
		if err != nil || len(in.Files) != 2 || in.Files[1].Path != c.keytab {
			t.Fatalf("%+v: files %v, %v", c, in.Files, err)
		}
		section, _ := f.Section("Server")
		if login, err := section.KerberosLogin(); err != nil || login.Keytab != "/copy" {
			t.Errorf("%+v: %+v, %v", c, login, err)
		}
		if users, err := section.Users(); err != nil || users["a@b"] != `a"\b!` {
			t.Errorf("%+v: %v, %v", c, users, err)
		}
	}
}

func TestHBaseIsRecognized(t *testing.T) {
	all, _ := answer("-- processes --\n7\n"+server(7, "", "-Dproc_zookeeper "+hbaseMain+" start"), running)
	if len(all) != 1 || !all[0].Manager.Blocks || !strings.Contains(all[0].Manager.Advice, "HBASE_MANAGES_ZK") {
		t.Errorf("got %+v", all)
	}
}
