package transport

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"
)

// Facts describe a host and the user that works on it.
type Facts struct {
	User         string // the current user
	UID, GID     int
	Home         string
	OS           string // as GOOS: "linux"
	Arch         string // as GOARCH: "amd64", "arm64"; the output of uname -m if Go has no name for it
	Hostname     string
	Kernel       string            // release, such as "6.1.0-18-amd64"
	Distribution string            // PRETTY_NAME of os-release; may be empty
	Init         string            // name of process 1, such as "systemd"; may be empty
	Systemd      bool              // systemd is running, not only installed
	CronDir      bool              // /etc/cron.d exists
	MaxOpenFiles int64             // the hard limit of the session; -1 for none
	Tools        map[string]string // paths of the installed tools, by name
	Memory       int64             // bytes of RAM; 0 if unknown

	// ClockAhead is the difference between the host's clock and this machine's. Its error is at most
	// ClockError.
	ClockAhead, ClockError time.Duration
}

// tools are the programs that an installation may use.
const tools = "sudo systemctl crontab cron crond sha256sum useradd adduser groupadd addgroup runuser su setpriv " +
	"java ss ip nc chronyc timedatectl logrotate restorecon fapolicyd-cli firewall-cmd ufw rc-update update-rc.d"

const factsScript = `echo "user=$(id -un)"; echo "uid=$(id -u)"; echo "gid=$(id -g)"; echo "home=$HOME"
echo "os=$(uname -s)"; echo "machine=$(uname -m)"; echo "hostname=$(uname -n)"; echo "kernel=$(uname -r)"
[ -r /etc/os-release ] && echo "distribution=$(. /etc/os-release; echo "$PRETTY_NAME")"
[ -r /proc/1/comm ] && read -r c </proc/1/comm && echo "init=$c"
[ -d /run/systemd/system ] && echo systemd=1
[ -d /etc/cron.d ] && echo crondir=1
echo "nofile=$(ulimit -H -n)"
while read -r k v u; do [ "$k" = MemTotal: ] && echo "memory=$v"; done </proc/meminfo
for t in ` + tools + `; do command -v $t >/dev/null && printf 'tool=%s=' $t && command -v $t; done; :`

func (m *machine) Facts(ctx context.Context) (Facts, error) {
	f, err := m.readFacts(ctx)
	if err != nil {
		return Facts{}, err
	}
	before := time.Now()
	res, err := m.Run(ctx, reader("read the clock", "exec date +%s.%N"))
	if err != nil {
		return Facts{}, err
	}
	after := time.Now()
	there, exact := parseClock(string(res.Stdout))
	half := after.Sub(before) / 2
	f.ClockAhead, f.ClockError = there.Sub(before.Add(half)), half+exact
	return f, nil
}

// readFacts returns the facts without the clock. It uses those that Root has read once, which saves a round trip.
func (m *machine) readFacts(ctx context.Context) (Facts, error) {
	if f := m.early.Swap(nil); f != nil {
		return *f, nil
	}
	res, err := m.Run(ctx, reader("gather facts", factsScript))
	return parseFacts(string(res.Stdout)), err
}

func parseFacts(out string) Facts {
	f := Facts{Tools: make(map[string]string)}
	v := make(map[string]string)
	for line := range strings.Lines(out) {
		key, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "=")
		v[key] = value
		if tool, where, _ := strings.Cut(value, "="); key == "tool" {
			f.Tools[tool] = where
		}
	}
	f.User, f.UID, f.GID, f.Home = v["user"], number(v["uid"]), number(v["gid"]), v["home"]
	f.OS, f.Arch, f.Kernel = strings.ToLower(v["os"]), goArch(v["machine"]), v["kernel"]
	f.Hostname, f.Distribution, f.Init = v["hostname"], v["distribution"], v["init"]
	f.Systemd, f.CronDir = v["systemd"] != "", v["crondir"] != ""
	f.MaxOpenFiles, f.Memory = int64(number(v["nofile"])), int64(max(number(v["memory"]), 0))<<10
	return f
}

// number parses an integer. It returns -1 if s is invalid.
func number(s string) int {
	n, err := strconv.Atoi(s)
	if err != nil {
		return -1
	}
	return n
}

// goArch returns the GOARCH for the output of uname -m.
func goArch(machine string) string {
	return cmp.Or(map[string]string{
		"x86_64": "amd64", "aarch64": "arm64", "loongarch64": "loong64",
		"i386": "386", "i486": "386", "i586": "386", "i686": "386",
		"armv6l": "arm", "armv7l": "arm", "armv8l": "arm",
	}[machine], machine) // ppc64le, s390x and riscv64 have the same names
}

// parseClock parses "seconds.nanoseconds" and returns the maximum error. busybox prints no nanoseconds.
func parseClock(s string) (time.Time, time.Duration) {
	sec, frac, _ := strings.Cut(strings.TrimSpace(s), ".")
	nsec := number(frac)
	if len(frac) != 9 || nsec < 0 {
		return time.Unix(int64(number(sec)), int64(time.Second/2)), time.Second / 2
	}
	return time.Unix(int64(number(sec)), int64(nsec)), 0
}
