package testbed

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// plainInit is process 1 of a host without systemd.
//
//go:embed init.sh
var plainInit string

// keptTop are the folders in the machine's root that hosts can see. All others
// are hidden, and created anew where a host needs them.
const keptTop = "bin sbin lib lib32 lib64 libx32 etc usr var dev proc sys run boot"

// keptLib are the folders of /var/lib that hosts can see. They belong to
// installed packages that a host uses, and not to the machine's own services.
const keptLib = "dpkg apt systemd pam misc ucf logrotate dbus sudo python shells.state ca-certificates xml-core sgml-base"

// keptServices are the machine's services that hosts also start.
const keptServices = "ssh cron dbus sudo procps README"

// hiddenPaths returns shell patterns for the machine's own settings and data.
func hiddenPaths() []string {
	return []string{
		"/usr/local", "/usr/sbin/policy-rc.d",
		"/etc/profile.d", "/etc/environment", "/etc/resolv.conf", "/etc/machine-id", "/etc/fstab",
		"/etc/sudoers.d", "/etc/ssh", "/etc/systemd/system", "/etc/rc.local", "/etc/zookeeper",
		"/etc/cron.d/*", "/etc/cron.hourly/*", "/etc/cron.daily/*", "/etc/cron.weekly/*", "/etc/cron.monthly/*",
		"/var/log", "/var/tmp", "/var/cache", "/var/backups", "/var/mail", "/var/spool/cron", "/var/lib/apt/lists/*_*",
	}
}

// systemdPaths returns shell patterns for the files that are hidden from hosts
// without systemd.
func systemdPaths() []string {
	return []string{
		"/usr/bin/systemctl", "/usr/bin/systemd*", "/usr/bin/journalctl", "/usr/bin/loginctl",
		"/usr/bin/hostnamectl", "/usr/bin/timedatectl", "/usr/lib/systemd/systemd",
		"/usr/sbin/init", "/usr/sbin/telinit", "/usr/sbin/runlevel",
		"/usr/sbin/reboot", "/usr/sbin/halt", "/usr/sbin/poweroff", "/usr/sbin/shutdown",
	}
}

// layers are the folders of an overlay that is not mounted yet. Their methods take and return paths as a host sees them.
type layers struct{ lower, upper string }

// hide creates whiteouts for all files of the lower layer that hosts must not see.
func (l layers) hide(flavour Flavour) error {
	patterns := hiddenPaths()
	if flavour == Plain {
		patterns = append(patterns, systemdPaths()...)
	}
	paths := l.glob(patterns...)
	for _, rule := range []struct{ pattern, kept string }{
		{"/*", keptTop}, {"/.*", ""}, {"/var/lib/*", keptLib}, {"/etc/init.d/*", keptServices},
	} {
		paths = append(paths, slices.DeleteFunc(l.glob(rule.pattern), func(path string) bool {
			return slices.Contains(strings.Fields(rule.kept), filepath.Base(path))
		})...)
	}
	for _, path := range l.glob("/etc/rc[0-6S].d/[SK]*") { // for example S01cron
		if service := filepath.Base(path)[3:]; !slices.Contains(strings.Fields(keptServices), service) {
			paths = append(paths, path)
		}
	}
	for _, path := range paths {
		if err := l.whiteout(path); err != nil {
			return fmt.Errorf("hide %s: %w", path, err)
		}
	}
	return l.enableKept()
}

// enableKept lets hosts start the kept services that the machine has disabled,
// as test/deps.sh does.
func (l layers) enableKept() error {
	for service := range strings.FieldsSeq(keptServices) {
		for _, path := range l.glob("/etc/rc[2-5S].d/K??" + service) {
			link := filepath.Join(l.upper, strings.Replace(path, "/K", "/S", 1))
			if err := errors.Join(l.whiteout(path), os.Symlink("../init.d/"+service, link)); err != nil {
				return fmt.Errorf("enable %s: %w", service, err)
			}
		}
	}
	return nil
}

// glob returns the paths of the lower layer that match the patterns.
func (l layers) glob(patterns ...string) (paths []string) {
	for _, pattern := range patterns {
		found, _ := filepath.Glob(filepath.Join(l.lower, pattern)) // the patterns are constant and well-formed
		for _, path := range found {
			paths = append(paths, filepath.Join("/", strings.TrimPrefix(path, l.lower)))
		}
	}
	return paths
}

// whiteout hides one path of the lower layer.
func (l layers) whiteout(path string) error {
	target := filepath.Join(l.upper, path)
	if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
		return err
	}
	err := unix.Mknod(target, unix.S_IFCHR, 0)
	if errors.Is(err, fs.ErrExist) || errors.Is(err, unix.ENOTDIR) {
		return nil // it is already hidden, by itself or with its folder
	}
	return err
}

// folders returns the empty folders that replace hidden ones.
func folders() map[string]os.FileMode {
	m := map[string]os.FileMode{
		"root": 0o700, "tmp": 0o777 | os.ModeSticky, "var/tmp": 0o777 | os.ModeSticky,
		"var/spool/cron/crontabs": 0o730 | os.ModeSticky,
	}
	for _, dir := range strings.Fields(`home opt srv mnt media dev proc sys run
		usr/local/bin usr/local/sbin usr/local/lib usr/local/share usr/local/etc
		etc/profile.d etc/sudoers.d etc/ssh etc/systemd/system/multi-user.target.wants
		var/log var/cache/apt/archives/partial var/mail`) {
		m[dir] = 0o755
	}
	return m
}

// sshdConfig is the hosts' /etc/ssh/sshd_config. All other settings have sshd's
// defaults.
const sshdConfig = `PermitRootLogin yes
PasswordAuthentication yes
KbdInteractiveAuthentication no
UsePAM yes
UseDNS no
PrintMotd no
AcceptEnv LANG LC_*
Subsystem sftp /usr/lib/openssh/sftp-server
`

// sshdEnvironment is read by sshd's init script and by its unit. During an upload, sshd replaces its buffers all the time.
// If malloc returns them to the kernel, page faults take most of its CPU time.
const sshdEnvironment = `GLIBC_TUNABLES=glibc.malloc.mmap_threshold=33554432:glibc.malloc.trim_threshold=67108864
export GLIBC_TUNABLES
`

// rememberingSum is the hosts' sha256sum. It runs openssl once for each size and CRC of a file above 1 MB, and then
// repeats the result. Without SHA instructions, the sums of the zkctl binary take a fifth of the CPU time of a test.
const rememberingSum = `#!/bin/sh
case $#$1 in 0) file=/dev/stdin ;; 2--) file=$2 ;; *) file= ;; esac
[ -f "$file" ] && [ -r "$file" ] && crc=$(cksum <"$file") && [ "${crc#* }" -gt 1000000 ] || exec /usr/bin/sha256sum "$@"
known=/dev/shm/sha256.${crc% *}.${crc#* }
if ! read -r sum 2>/dev/null <"$known"; then
	sum=$(openssl dgst -sha256 -r <"$file") || exit
	(umask 022; echo "${sum%% *}" >"$known") 2>/dev/null
fi
printf '%s  %s\n' "${sum%% *}" "${2:--}"
`

// readyUnit signals to waitReady that systemd has started everything.
const readyUnit = `[Unit]
Description=Testbed: boot finished
After=multi-user.target
[Service]
Type=oneshot
ExecStart=/usr/bin/touch /run/booted
`

// fill writes the files that all hosts of a flavour share into the mounted
// overlay.
func fill(ctx context.Context, root string, flavour Flavour, key string) error {
	for dir, perm := range folders() {
		path := filepath.Join(root, dir)
		if err := os.MkdirAll(path, 0o755); err != nil {
			return err
		}
		if err := os.Chmod(path, perm); err != nil {
			return err
		}
	}
	files := map[string]string{
		"etc/resolv.conf":     "",
		"etc/fstab":           "",
		"etc/environment":     "",
		"etc/ssh/sshd_config": sshdConfig,
		"etc/default/ssh":     sshdEnvironment,
		"etc/ssh/ssh_config":  "Host *\n    SendEnv LANG LC_*\n",
	}
	if flavour == Systemd {
		files["etc/systemd/system/testbed-ready.service"] = readyUnit
	}
	if err := writeFiles(below(root, files), 0o644); err != nil {
		return err
	}
	programs := plainPrograms()
	if flavour == Systemd {
		programs = make(map[string]string)
		if err := enableUnits(root); err != nil {
			return err
		}
	}
	programs["usr/local/bin/sha256sum"] = rememberingSum
	if err := writeFiles(below(root, programs), 0o755); err != nil {
		return err
	}
	return addUsers(ctx, root, key)
}

// below prepends a folder to every path.
func below(root string, files map[string]string) map[string]string {
	m := make(map[string]string, len(files))
	for path, text := range files {
		m[filepath.Join(root, path)] = text
	}
	return m
}

// plainPrograms returns process 1 of the plain flavour and the programs that
// communicate with it.
func plainPrograms() map[string]string {
	const off, again = "#!/bin/sh\nexec kill -USR1 1\n", "#!/bin/sh\nexec kill -USR2 1\n"
	return map[string]string{
		"usr/sbin/init":     plainInit,
		"usr/sbin/poweroff": off,
		"usr/sbin/halt":     off,
		"usr/sbin/reboot":   again,
		"usr/sbin/shutdown": "#!/bin/sh\ncase \" $* \" in *' -r '*) exec kill -USR2 1 ;; *) exec kill -USR1 1 ;; esac\n",
	}
}

// enableUnits enables the units that a newly installed Debian server starts at
// boot.
func enableUnits(root string) error {
	dir := filepath.Join(root, "etc/systemd/system")
	links := map[string]string{
		filepath.Join(dir, "multi-user.target.wants/ssh.service"):           "/lib/systemd/system/ssh.service",
		filepath.Join(dir, "multi-user.target.wants/cron.service"):          "/lib/systemd/system/cron.service",
		filepath.Join(dir, "multi-user.target.wants/testbed-ready.service"): "../testbed-ready.service",
		filepath.Join(dir, "sshd.service"):                                  "/lib/systemd/system/ssh.service",
	}
	for path, target := range links {
		if err := os.Symlink(target, path); err != nil {
			return err
		}
	}
	return nil
}

// addUsers creates the users with their key, password and sudo rights.
func addUsers(ctx context.Context, root, key string) error {
	script := fmt.Sprintf(`set -e
for user in %[1]s %[2]s; do id "$user" >/dev/null 2>&1 || useradd -m -s /bin/bash "$user"; done
usermod -aG sudo %[2]s
printf '%%s\n' 'root:%[3]s' '%[1]s:%[4]s' '%[2]s:%[5]s' | chpasswd -c SHA512
chgrp crontab /var/spool/cron/crontabs
printf '%%s ALL=(ALL:ALL) NOPASSWD: ALL\n' %[1]s >/etc/sudoers.d/90-testbed
chmod 440 /etc/sudoers.d/90-testbed
cp /etc/skel/.[!.]* /root/ 2>/dev/null || true
for user in root %[1]s %[2]s; do
	home=$(getent passwd "$user" | cut -d: -f6)
	mkdir -p "$home" "$home/.ssh" && chmod 700 "$home/.ssh"
	echo '%[6]s' >"$home/.ssh/authorized_keys" && chmod 600 "$home/.ssh/authorized_keys"
	chown -R "$user:" "$home"
done
`, SudoUser, SudoPasswordUser, RootPassword, SudoPassword, SudoPasswordPassword, key)
	if err := runBelow(ctx, root, script); err != nil {
		return fmt.Errorf("add the users: %w", err)
	}
	return nil
}

// runBelow runs a shell script with a folder as its root.
func runBelow(ctx context.Context, root, script string) error {
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", script)
	cmd.Dir, cmd.Env = "/", []string{"PATH=" + systemPath}
	cmd.SysProcAttr = &syscall.SysProcAttr{Chroot: root}
	return run(cmd)
}

// personalise writes what differs between hosts: name, neighbours, host key and
// machine ID. It does so only once, so that changes by a test persist.
func (h *Host) personalise(root string) error {
	neighbours := "127.0.0.1 localhost\n" + address(0).String() + " " + ControllerName + "\n"
	for _, other := range h.tb.hosts {
		neighbours += other.Addr.String() + " " + other.Name + "\n"
	}
	if err := writeFiles(below(root, map[string]string{
		"etc/hostname":                     h.Name + "\n",
		"etc/hosts":                        neighbours,
		"etc/machine-id":                   h.machineID + "\n",
		"etc/ssh/ssh_host_ed25519_key.pub": h.key.public + "\n",
	}), 0o644); err != nil {
		return err
	}
	return writeFiles(below(root, map[string]string{"etc/ssh/ssh_host_ed25519_key": string(h.key.private)}), 0o600)
}
