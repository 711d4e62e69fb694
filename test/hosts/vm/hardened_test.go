package vm

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/internal/testutil/cli"
	"github.com/zkctl/zkctl/internal/testutil/gozk"
	"github.com/zkctl/zkctl/test/sample"
	"github.com/zkctl/zkctl/test/testbed"
)

// confirmed ends the commands that change hosts.
const confirmed = " -i hosts.yaml --yes --timeout 5m"

// TestInstall has an ensemble of the guest and two hosts of the testbed, which meet the guest's firewall.
func TestInstall(t *testing.T) {
	sample.Long(t)
	s := bootServer(t, testbed.Options{Hosts: 2, NoSync: true})
	s.f.Write(t, "hosts.yaml", fmt.Sprintf(`paths: {baseDir: /srv/zk, binary: /srv/zk/bin/zkctl}
backup: {dir: /srv/backups}
hosts: [{name: guest, address: %s}, {name: h1, address: %s}, {name: h2, address: %s}]`, guestAddr, s.f.Host(0).Addr, s.f.Host(1).Addr))

	refusal := s.f.Expect(t, 1, "zkctl install"+confirmed).All()
	s.sh("test ! -e /srv/zk")
	s.typeAdvice(refusal, `firewall-cmd .*--reload`)
	s.zkctl("install"+confirmed, "let fapolicyd trust it", "SELinux type bin_t", "HEALTHY")
	s.wantTrusted("/srv/zk/bin/zkctl")
	s.create("/kept")
	s.zkctl("plan -i hosts.yaml", "othing to")

	s.reboot()
	s.wantZnode("/kept")
	s.sh(`systemctl is-active zkctl-guest-purge.timer; systemctl is-active zkctl-guest-backup.timer
systemctl start zkctl-guest-purge.service zkctl-guest-backup.service
find /srv/backups -name '*.tar.gz' | grep .`)

	next := testutil.WriteFile(t, filepath.Join(s.f.Dir, "next"), string(testutil.ReadFile(t, cli.Binary(t)))+"another build", 0o755)
	s.zkctl("upgrade --binary "+next+confirmed, "let fapolicyd trust it")
	s.wantTrusted("/srv/zk/bin/zkctl", "/srv/zk/bin/zkctl.previous")
	s.zkctl("backup -i hosts.yaml --only guest --to .") // with a temporary copy, because the host has another build
	s.wantTrusted("/srv/zk/bin/zkctl", "/srv/zk/bin/zkctl.previous")
	s.zkctl("rollback" + confirmed)
	s.wantTrusted("/srv/zk/bin/zkctl")
	s.wantZnode("/kept")

	s.sh("rm " + trustFile + "; systemctl restart fapolicyd") // as if it had come after zkctl
	s.zkctl("install"+confirmed, "let fapolicyd trust /srv/zk/bin/zkctl")
	s.wantTrusted("/srv/zk/bin/zkctl")

	s.zkctl("uninstall" + confirmed)
	s.sh("test ! -e " + trustFile + "; test -z \"$(semanage fcontext -l -C)\"")
	s.wantNoDenials()
}

func TestInstallWithoutRoot(t *testing.T) {
	sample.Long(t)
	s := bootServer(t, testbed.Options{Hosts: 1, Spare: 1})
	s.f.Write(t, "hosts.yaml", `name: own
ssh: {user: plain, sudo: false}
paths: {baseDir: /home/plain/zk, binary: /home/plain/zk/bin/zkctl}
service: {user: plain, manager: builtin, profile: false}
hosts: [{name: guest, address: `+guestAddr+`}]`)
	const advice = `realpath .* --update`
	warning := s.zkctl("plan -i hosts.yaml")
	s.f.Expect(t, 1, "zkctl install"+confirmed, "fapolicyd must trust it")
	s.typeAdvice(warning, advice)
	s.await(t, "fapolicyd's update", func() bool {
		return strings.Contains(s.sh("timeout 10 fapolicyd-cli --dump-db | grep plain || :"), "zkctl")
	})
	s.typeAdvice(s.zkctl("install"+confirmed), `firewall-cmd .*--reload`)
	s.create("/own")
	testutil.Lacks(t, s.zkctl("plan -i hosts.yaml"), "realpath")
	s.wantNoDenials()
}

// TestMigrate has Debian's Apache ZooKeeper, with a cleanup job in /etc/crontab. The migration edits that file, and cron
// ignores it if it has the wrong label.
func TestMigrate(t *testing.T) {
	sample.Long(t)
	s := bootServer(t, testbed.Options{Hosts: 1, Spare: 1})
	s.sh(`cat >>/etc/crontab <<END
0 3 29 2 * zookeeper /usr/share/zookeeper/bin/zkCleanup.sh /var/lib/zookeeper -n 5
* * * * * root touch /tmp/cron-obeys
END
printf '%s\n' admin.enableServer=false '4lw.commands.whitelist=*' >>/etc/zookeeper/conf/zoo.cfg
sed -i 's|^dataDir=.*|dataDir=/var/lib/zookeeper|' /etc/zookeeper/conf/zoo.cfg # from /tmp
echo 1 >/etc/zookeeper/conf/myid
echo JAVA_OPTS=-XX:TieredStopAtLevel=1 >>/etc/default/zookeeper # it starts faster
firewall-cmd --permanent --add-port=2181/tcp; firewall-cmd --reload
systemctl enable zookeeper; systemctl start zookeeper`)
	s.create("/old")
	const labels = "stat -c '%n %C' /etc/crontab /etc/init.d/zookeeper /etc/default/zookeeper /etc/zookeeper/conf/* /var/lib/zookeeper/version-2"
	before, crontab := s.sh(labels), s.sh("cat /etc/crontab")
	runs := func(program string, znodes ...string) {
		t.Helper()
		for _, path := range znodes {
			s.wantZnode(path)
		}
		s.sh("test \"$(ps -o comm= -C java,zkctl)\" = " + program)
	}
	cronObeys := func() {
		t.Helper()
		if label := s.sh("stat -c '%n %C' /etc/crontab"); !strings.Contains(before, label+"\n") {
			t.Fatalf("now %s, and before:\n%s", label, before)
		}
		s.sh("rm -f /tmp/cron-obeys; /usr/bin/timeout 150 sh -c 'until [ -e /tmp/cron-obeys ]; do sleep 1; done'")
	}

	s.zkctl("adopt root@" + guestAddr + " >hosts.yaml")
	s.zkctl("migrate" + confirmed)
	if s.sh("cat /etc/crontab") == crontab {
		t.Fatal("the migration has not changed /etc/crontab")
	}
	s.wantTrusted("/usr/local/bin/zkctl")
	s.create("/new")
	cronObeys()
	s.reboot()
	runs("zkctl", "/old", "/new")

	s.zkctl("migrate --back" + confirmed)
	runs("java", "/old", "/new")
	cronObeys()
	if now := s.sh(labels); now != before || s.sh("cat /etc/crontab") != crontab {
		t.Errorf("/etc/crontab or the labels differ. Now:\n%s\nbefore:\n%s", now, before)
	}
	s.wantNoDenials()
}

// typeAdvice runs each command with a pattern in the output of zkctl, as root on the guest.
func (s *server) typeAdvice(out, pattern string) {
	s.t.Helper()
	commands := lists.Unique(regexp.MustCompile(pattern).FindAllString(out, -1))
	if len(commands) == 0 {
		s.t.Fatalf("zkctl has printed no command like %s", pattern)
	}
	for _, command := range commands {
		s.sh(command)
	}
}

func (s *server) create(path string) {
	s.t.Helper()
	conn := s.connect(s.t, patient, 2181)
	defer conn.Close()
	gozk.Create(s.t, conn, path, "", 0)
}

func (s *server) wantZnode(path string) {
	s.t.Helper()
	conn := s.connect(s.t, patient, 2181)
	defer conn.Close()
	statOf(s.t, conn, path)
}

const trustFile = "/etc/fapolicyd/trust.d/zkctl"

// wantTrusted checks that zkctl's file for fapolicyd describes exactly these programs, and that an account can run them.
func (s *server) wantTrusted(programs ...string) {
	s.t.Helper()
	want := s.sh(`for p in ` + strings.Join(programs, " ") + `; do
	runuser -u plain $p version >/dev/null
	echo $p $(stat -c %s $p) $(sha256sum <$p | cut -d' ' -f1)
done`)
	if got := s.sh("LC_ALL=C sort " + trustFile); got != want {
		s.t.Errorf("%s has\n%s\nwant\n%s", trustFile, got, want)
	}
}
