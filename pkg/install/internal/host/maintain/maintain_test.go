package maintain

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zkctl/zkctl/internal/testutil"
)

// noteOfFormat1 is from a roll with --run true --reboot.
const noteOfFormat1 = `note={"format":1,"job":"183d90a478cd5255d61570d39af5820eddbefe3284568d02c9e466b356363e42","time":"2026-12-30T04:42:25Z","boot":"first","finished":["zk1"]}` + "\n"

func TestState(t *testing.T) {
	job, began := Job{Run: "true", Reboot: true}, time.Date(2026, 12, 30, 4, 42, 25, 0, time.UTC)
	for name, test := range map[string]struct {
		out              string
		job              Job
		age              time.Duration
		worked, finished bool
		pid              int
	}{
		"nothing":           {out: "boot=first\n", job: job},
		"the command runs":  {out: "boot=first\npid=7\n" + noteOfFormat1, job: job, finished: true, pid: 7},
		"it has just ended": {out: "boot=first\npid=7\nstatus=0\n" + noteOfFormat1, job: job, finished: true},
		"it has failed":     {out: "boot=second\nstatus=1\n" + noteOfFormat1, job: job, finished: true},
		"rebooted":          {out: "boot=second\nstatus=0\n" + noteOfFormat1, job: job, worked: true, finished: true},
		"it goes down":      {out: "boot=second\ndown=1\nstatus=0\n" + noteOfFormat1, job: job, finished: true},
		"last week":         {out: "boot=second\nstatus=0\n" + noteOfFormat1, job: job, age: 7 * 24 * time.Hour},
		"another command":   {out: "boot=second\nstatus=0\n" + noteOfFormat1, job: Job{Run: "false", Reboot: true}},
		"without a reboot":  {out: "boot=second\nstatus=0\n" + noteOfFormat1, job: Job{Run: "true"}},
		"start over":        {out: "boot=second\nstatus=0\n" + noteOfFormat1, job: Job{Run: "true", Reboot: true, StartOver: true}},
		"a torn note":       {out: "boot=second\nstatus=0\n" + noteOfFormat1[:90], job: job},
	} {
		s := Parse(test.out).For(test.job, began.Add(test.age))
		if s.Worked(test.job) != test.worked || slices.Equal(s.Note.Finished, []string{"zk1"}) != test.finished || s.PID != test.pid {
			t.Errorf("%s: %+v", name, s)
		}
	}
}

// TestReleasedNote continues a restart --run true of a release.
func TestReleasedNote(t *testing.T) {
	for _, file := range testutil.Glob(t, "../../../../../test/released/testdata/files/*/operated/note.json", 1) {
		s := Parse(testutil.Run(t, exec.Command("sh", "-c", StateScript, "sh", filepath.Dir(file))))
		read, err := json.Marshal(s.For(Job{Run: "true"}, s.Note.Time).Note)
		testutil.Must(t, err)
		testutil.Contains(t, string(read), strings.Trim(string(testutil.ReadFile(t, file)), "{}\n"))
	}
}

// TestRebootScript has only two programs in PATH. They stand in for systemctl and reboot.
func TestRebootScript(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"systemctl", "reboot"} {
		testutil.Must(t, os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\necho asked\n"), 0o700))
	}
	current := strings.TrimSpace(string(testutil.ReadFile(t, "/proc/sys/kernel/random/boot_id")))
	for boot, want := range map[string]string{current: "asked", "an earlier boot": ""} {
		cmd := exec.Command("bash", "-c", RebootScript, "sh", boot) // BusyBox's sh can prefer its own reboot to PATH
		cmd.Env = []string{"PATH=" + dir}
		if got := strings.TrimSpace(testutil.Run(t, cmd)); got != want {
			t.Errorf("boot id %q: got %q, want %q", boot, got, want)
		}
	}
}

func TestParseInhibitors(t *testing.T) {
	const out = `a(ssssuu) 3 "sleep" "NetworkManager" "wait" "block" 0 5 "shutdown" "Unattended Upgrades" "finish" "delay" 0 6 "shutdown:sleep" "APT" "it \"works\"" "block" 0 77`
	if got, want := ParseInhibitors(out), `APT, process 77 (it \"works\")`; got != want || ParseInhibitors("a(ssssuu) 0") != "" {
		t.Errorf("got %s, want %s", got, want)
	}
}
