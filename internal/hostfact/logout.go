package hostfact

import (
	"slices"
	"strconv"
	"strings"
)

// LogoutScript prints the input of [ParseLogout]. It prints nothing outside of a session of systemd-logind. It asks the
// running logind, which knows its drop-in files and its compiled-in defaults.
const LogoutScript = `owner=$(sed -n 's|.*/user-\([0-9]*\)[.]slice/session-[^/]*[.]scope.*|\1|p' /proc/self/cgroup 2>/dev/null | head -n 1)
[ -n "$owner" ] || exit 0
exec 2>/dev/null
for p in KillUserProcesses KillOnlyUsers KillExcludeUsers; do
  echo "$p=$(busctl get-property org.freedesktop.login1 /org/freedesktop/login1 org.freedesktop.login1.Manager $p)"
done
loginctl show-user -p Name "$owner"
uid=$(id -u)
echo "uid=$uid"; echo "user=$(id -un)"
[ "$uid" != 0 ] || exit 0
loginctl show-user -p Linger "$uid"
XDG_RUNTIME_DIR=/run/user/$uid systemctl --user show -p Version; :`

// A Logout describes what becomes of the processes of the present login when it ends.
type Logout struct {
	kills bool
	owner string // of the session
	user  string // who runs the commands; it differs from owner after sudo
	uid   int

	lingers bool // the user's own systemd runs, and stays after the logout
}

// ParseLogout parses the output of [LogoutScript].
func ParseLogout(out string) Logout {
	v := make(map[string]string)
	for line := range strings.SplitSeq(out, "\n") {
		key, value, _ := strings.Cut(line, "=")
		v[key] = value
	}
	l := Logout{owner: v["Name"], user: v["user"], lingers: v["Linger"] == "yes" && v["Version"] != ""}
	l.uid, _ = strconv.Atoi(v["uid"]) // it is missing only if nothing is killed
	has := func(list string) bool { return slices.Contains(strings.Fields(v[list]), strconv.Quote(l.owner)) }
	// logind spares root unless KillExcludeUsers is set, but an empty list looks like none. Root can always leave the session.
	switch {
	case has("KillExcludeUsers"):
	case strings.Contains(v["KillOnlyUsers"], `"`):
		l.kills = has("KillOnlyUsers")
	default:
		l.kills = v["KillUserProcesses"] == "b true"
	}
	return l
}

// Fault says why no process that the user starts can outlast the login, and what to do. Both are "" if one can.
func (l Logout) Fault() (why, remedy string) {
	if !l.kills || l.uid == 0 || l.lingers {
		return "", ""
	}
	return "systemd-logind kills the processes of " + l.owner + " at logout (KillUserProcesses or KillOnlyUsers), so the server would end with this login",
		"run on that host: loginctl enable-linger " + l.user + "; or add " + l.owner + " to KillExcludeUsers in /etc/systemd/logind.conf, and restart systemd-logind"
}

// Outlasting returns a command that runs argv in a scope of its own, if logind would kill it with the session. Lingering
// alone does not save a process that stays there. The result is argv itself if there is a [Logout.Fault].
func (l Logout) Outlasting(argv []string) []string {
	switch {
	case l.kills && l.uid == 0:
		return append([]string{"systemd-run", "--scope", "--quiet", "--"}, argv...)
	case l.kills && l.lingers:
		return append([]string{"env", "XDG_RUNTIME_DIR=/run/user/" + strconv.Itoa(l.uid), "systemd-run", "--user", "--scope", "--quiet", "--"}, argv...)
	}
	return argv
}
