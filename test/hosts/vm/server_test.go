package vm

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/internal/fixture"
	"github.com/zkctl/zkctl/test/testbed"
)

// A server is a guest that runs Debian from its root disk, on the switch of a testbed. The operator is on the controller.
type server struct {
	*guest
	t     *testing.T
	f     *fixture.Fixture
	login *ssh.Client
}

const bootDebian = `ip addr add ` + guestAddr + `/24 dev eth0
ip link set eth0 up
mkdir /disk; mount -t ext4 /dev/vda /disk
for home in root home/plain; do cat /key >/disk/$home/.ssh/authorized_keys; done
umount /proc /dev
exec switch_root /disk /sbin/init`

// slowTimeout gives the commands that zkctl runs under timeout ten times as long. An emulated guest can take seconds to start bash.
// A dump of fapolicyd keeps its limit: it is either quick, or loops until the limit ends it.
const slowTimeout = `install /dev/stdin /usr/local/bin/timeout <<'END'
#!/bin/sh
[ "$2" != fapolicyd-cli ] || exec /usr/bin/timeout "$@"
case $1 in *[!0-9]*) ;; *) limit=${1}0; shift ;; esac
exec /usr/bin/timeout $limit "$@"
END`

func bootServer(t *testing.T, o testbed.Options) *server {
	root := image(t) + "/root.img"
	s := &server{t: t, f: fixture.Boot(t, o).Case(t)}
	s.f.Limit = 2 * patience
	testutil.AppendFile(t, s.f.KnownHosts(), guestAddr+" "+string(testutil.ReadFile(t, image(t)+"/host_key.pub")))
	s.guest = newGuest(t, s.f.Controller(), bootDebian, "security=selinux audit=1 audit_backlog_limit=8192 systemd.default_timeout_start_sec=600",
		map[string]string{"key": string(testutil.ReadFile(t, s.f.KeyFile()+".pub"))}, "-smp", "2", "-m", "2048", "-drive", "if=virtio,format=raw,snapshot=on,file="+root)
	t.Cleanup(func() {
		if s.login == nil {
			return
		}
		defer func() { _ = s.login.Close() }() // the guest loses power next
		if t.Failed() {
			out, err := s.try("journalctl -b -n 80 --no-pager; grep -E 'type=(AVC|FANOTIFY)' /var/log/audit/audit.log | tail -n 30")
			t.Logf("the journal and the denials (%v):\n%s", err, out)
		}
	})
	s.powerOn(t)
	s.awaitBoot("")
	s.sh(slowTimeout)
	return s
}

// awaitBoot logs in after a boot with another id than former, and checks that the guest is hardened.
func (s *server) awaitBoot(former string) {
	s.t.Helper()
	began := time.Now()
	key, err := ssh.ParsePrivateKey(testutil.ReadFile(s.t, s.f.KeyFile()))
	testutil.Must(s.t, err)
	hostKey, _, _, _, err := ssh.ParseAuthorizedKey(testutil.ReadFile(s.t, image(s.t)+"/host_key.pub"))
	testutil.Must(s.t, err)
	config := &ssh.ClientConfig{User: "root", Auth: []ssh.AuthMethod{ssh.PublicKeys(key)}, HostKeyCallback: ssh.FixedHostKey(hostKey), HostKeyAlgorithms: []string{hostKey.Type()}}
	s.await(s.t, "a login", func() bool {
		if s.login != nil {
			_ = s.login.Close() // it belongs to the former boot
			s.login = nil
		}
		socket, err := s.dial("tcp", guestAddr+":22", 2*time.Second)
		if err != nil {
			return false
		}
		defer time.AfterFunc(time.Minute, func() { _ = socket.Close() }).Stop() // the guest may go down meanwhile
		conn, channels, requests, err := ssh.NewClientConn(socket, guestAddr, config)
		if err != nil {
			return false
		}
		s.login = ssh.NewClient(conn, channels, requests)
		id, err := s.try(bootID)
		return err == nil && id != former
	})
	s.sh(`systemctl is-system-running --wait || systemctl --failed
test "$(getenforce)" = Enforcing
for unit in fapolicyd auditd cron; do systemctl is-active $unit; done
firewall-cmd --state
cp /bin/true /tmp/untrusted
if runuser -u plain /tmp/untrusted; then echo fapolicyd does not enforce; exit 1; fi`)
	s.t.Logf("booted in %v", time.Since(began).Round(time.Second))
}

const bootID = "cat /proc/sys/kernel/random/boot_id"

func (s *server) reboot() {
	s.t.Helper()
	id := s.sh(bootID)
	s.sh("systemd-run --on-active=1 --timer-property=AccuracySec=1 systemctl reboot")
	s.awaitBoot(id)
}

// try runs a script as root, and returns its output without surrounding space.
func (s *server) try(script string) (string, error) {
	login := s.login
	defer time.AfterFunc(patience, func() { _ = login.Close() }).Stop()
	session, err := login.NewSession()
	if err != nil {
		return "", err
	}
	defer func() { _ = session.Close() }() // it has ended
	out, err := session.CombinedOutput("set -e\n" + script)
	return strings.TrimSpace(string(out)), err
}

// sh is try for a script that must succeed.
func (s *server) sh(script string) string {
	s.t.Helper()
	out, err := s.try(script)
	if err != nil {
		s.t.Fatalf("%s\n%v\n%s", script, err, out)
	}
	return out
}

// zkctl runs a command of the operator, which must succeed and print some texts.
func (s *server) zkctl(line string, texts ...string) string {
	s.t.Helper()
	return s.f.Expect(s.t, 0, "zkctl "+line, texts...).All()
}

// wantNoDenials looks in the audit log of all boots for denials by SELinux that concern zkctl or the files that it changes.
// Debian's policy also denies some things to Debian's own services.
func (s *server) wantNoDenials() {
	s.t.Helper()
	ours := regexp.MustCompile(`zkctl|/srv/|crontab|zoo\.cfg`)
	for line := range strings.Lines(s.sh("grep -q type=SERVICE_START /var/log/audit/audit.log; grep -h 'avc: *denied' /var/log/audit/audit.log* || :")) {
		if ours.MatchString(line) {
			s.t.Errorf("SELinux has denied: %s", line)
		}
	}
}
