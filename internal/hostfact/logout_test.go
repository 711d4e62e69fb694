package hostfact

import (
	"strings"
	"testing"
)

func TestLogout(t *testing.T) {
	const kills, ann, lingers = "KillUserProcesses=b true\n", "Name=ann\nuser=ann\nuid=1000\n", "Linger=yes\nVersion=252\n"
	for _, tc := range []struct{ name, out, command, remedy string }{
		{"no session", "", "zk", ""},
		{"not killed", "KillUserProcesses=b false\nKillOnlyUsers=as 0\n" + ann, "zk", ""},
		{"killed", kills + ann, "zk", "enable-linger ann"},
		{"excluded", kills + ann + `KillExcludeUsers=as 2 "root" "ann"`, "zk", ""},
		{"only others", kills + ann + `KillOnlyUsers=as 1 "anna"`, "zk", ""},
		{"only she", "KillUserProcesses=b false\n" + ann + `KillOnlyUsers=as 1 "ann"`, "zk", "enable-linger ann"},
		{"lingering", kills + ann + lingers, "env XDG_RUNTIME_DIR=/run/user/1000 systemd-run --user --scope --quiet -- zk", ""},
		{"her systemd is down", kills + ann + "Linger=yes\n", "zk", "KillExcludeUsers"},
		{"sudo", kills + "Name=ann\nuser=root\nuid=0\n" + `KillExcludeUsers=as 1 "root"`, "systemd-run --scope --quiet -- zk", ""},
		{"sudo to an account", kills + "Name=ann\nuser=zookeeper\nuid=998\n", "zk", "enable-linger zookeeper"},
	} {
		l := ParseLogout(tc.out)
		_, remedy := l.Fault()
		if got := strings.Join(l.Outlasting([]string{"zk"}), " "); got != tc.command || (remedy == "") != (tc.remedy == "") || !strings.Contains(remedy, tc.remedy) {
			t.Errorf("%s: runs %q, and advises %q", tc.name, got, remedy)
		}
	}
}
