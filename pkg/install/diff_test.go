package install

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestUnifiedDiff(t *testing.T) {
	long := strings.Repeat("same\n", 10)
	for _, tc := range []struct{ name, before, after, want string }{
		{"equal", "a\n", "a\n", ""},
		{"new file", "", "a\nb\n", "--- /dev/null\n+++ f\n@@ -0,0 +1,2 @@\n+a\n+b\n"},
		{"gone file", "a\n", "", "--- f\n+++ /dev/null\n@@ -1,1 +0,0 @@\n-a\n"},
		{"one line", "a\nb\nc\n", "a\nB\nc\n", "--- f\n+++ f\n@@ -1,3 +1,3 @@\n a\n-b\n+B\n c\n"},
		{"two hunks", "x\n" + long + "y\n", "X\n" + long + "Y\n",
			"--- f\n+++ f\n@@ -1,4 +1,4 @@\n-x\n+X\n same\n same\n same\n@@ -9,4 +9,4 @@\n same\n same\n same\n-y\n+Y\n"},
		{"secret in an inventory", "config:\n  a.token: >\n    old\n    end\n", "config:\n  a.token: >\n    new\n    end\n",
			"--- f\n+++ f\n@@ -1,4 +1,4 @@\n config:\n   a.token: ********\n-    ********\n+    ********\n     ********\n"},
		{"secret after a space", "a.secret hush\n", "", "--- f\n+++ /dev/null\n@@ -1,1 +0,0 @@\n-a.secret ********\n"},
		{"secret", "", "ssl.keyStore.password=hush\nDigestAuthenticationProvider.superDigest=super:x=\n",
			"--- /dev/null\n+++ f\n@@ -0,0 +1,2 @@\n+ssl.keyStore.password=********\n+DigestAuthenticationProvider.superDigest=********\n"},
	} {
		if got, _, _ := unifiedDiff("f", tc.before, tc.after); got != tc.want {
			t.Errorf("%s: got\n%s\nwant\n%s", tc.name, got, tc.want)
		}
	}
}

func FuzzDiff(f *testing.F) {
	f.Add("a\nb\n", "b\nc\n")
	f.Fuzz(func(t *testing.T, before, after string) {
		if len(before)+len(after) > 2000 {
			return
		}
		var was, is []string
		for _, e := range diffLines(splitLines(before), splitLines(after)) {
			if e.op != '+' {
				was = append(was, e.text)
			}
			if e.op != '-' {
				is = append(is, e.text)
			}
		}
		if !slices.Equal(was, splitLines(before)) || !slices.Equal(is, splitLines(after)) {
			t.Errorf("the diff of %q and %q leads from %q to %q", before, after, was, is)
		}
	})
}

func TestParseListening(t *testing.T) {
	got := parseListening("socket 0100007F 0885 77\nsocket 00000000000000000000000001000000 0B48 78\nholder 77 12 /usr/bin/java -cp x\nnonsense\n")
	if len(got) != 2 || got[0].Address.String() != "127.0.0.1" || got[0].Port != 2181 || got[0].PID != 12 || got[0].Command != "/usr/bin/java -cp x" ||
		got[1].Address.String() != "::1" || got[1].Port != 2888 || got[1].PID != 0 {
		t.Errorf("%+v", got)
	}
}

func TestOpenBinaryRefuses(t *testing.T) {
	file := t.TempDir() + "/script"
	if err := os.WriteFile(file, []byte("#!/bin/sh\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{file, file + ".none"} {
		if b, err := OpenBinary(path); err == nil {
			b.Close()
			t.Errorf("%s is taken for a binary", path)
		}
	}
}

// Apply must do exactly what the plan showed. If a host has changed since then, it must not be modified.
func TestHostChangedSinceThePlan(t *testing.T) {
	h := newFakeHost(t, "zk1", true)
	inv := remoteInventory(t, "")
	mustApply(t, fakeSession(t, h, inv, nil), mustPlan(t, fakeSession(t, h, inv, nil)))
	s := fakeSession(t, h, inv, nil)
	plan := mustPlan(t, s)
	if err := s.checkUnchanged(t.Context(), plan); err != nil {
		t.Fatal(err)
	}
	h.files["/etc/zkctl/zoo.cfg"].data += "tickTime=1\n"
	if err := s.checkUnchanged(t.Context(), plan); err == nil || !strings.Contains(err.Error(), "zoo.cfg") {
		t.Errorf("after somebody changed zoo.cfg: %v", err)
	}
}

// A server restarts if somebody started it with a changed zoo.cfg, but not if the file changed while it ran.
func TestRestartAfterEdit(t *testing.T) {
	h := newFakeHost(t, "zk1", true)
	inv := remoteInventory(t, "")
	mustApply(t, fakeSession(t, h, inv, nil), mustPlan(t, fakeSession(t, h, inv, nil)))
	h.files["/etc/zkctl/zoo.cfg"].data += "tickTime=1\n"
	for newer, restarts := range map[string]int{"": 0, "yes\n": 1} {
		h.newer = newer
		if p := mustPlan(t, fakeSession(t, h, inv, nil)); len(p.Hosts[0].Starts) != restarts || len(p.Hosts[0].Changes) == 0 {
			t.Errorf("server newer than its zoo.cfg: %q, the plan is %+v", newer, p.Hosts[0])
		}
	}
}

// A server restarts if somebody put another program on the host and started it with that, but not if the program was
// replaced while the server ran. If nobody can tell, it restarts.
func TestRestartAfterOtherProgram(t *testing.T) {
	h := newFakeHost(t, "zk1", true)
	inv := remoteInventory(t, "")
	first := fakeSession(t, h, inv, nil)
	mustApply(t, first, mustPlan(t, first))
	const binary = "/usr/local/bin/zkctl"
	installed := *h.files[binary]
	for name, c := range map[string]struct {
		file, runs string // the program on the host; output of driver.ProgramScript
		restarts   int
	}{
		"nothing happened":                     {installed.data, "installed\n", 0},
		"replaced and restarted":               {"other", "installed\n", 1},
		"replaced while the server ran":        {"other", first.opts.Binary.SHA256 + "  -\n", 0},
		"replaced, and unknown what runs":      {"other", "\n", 1},
		"restarted with another, and put back": {installed.data, strings.Repeat("0", 64) + "  -\n", 1},
		"installed anew with the same content": {installed.data, first.opts.Binary.SHA256 + "  -\n", 0},
	} {
		h.files[binary].data, h.program = c.file, c.runs
		p := mustPlan(t, fakeSession(t, h, inv, nil)).Hosts[0]
		if len(p.Starts) != c.restarts || (len(p.Changes) > 0) != (c.file == "other") {
			t.Errorf("%s: %+v", name, p)
		}
		if len(p.Starts) > 0 && !strings.Contains(p.Starts[0].What(), "it runs another zkctl, which was put on the host by hand") {
			t.Errorf("%s: the plan does not say why: %s", name, p.Starts[0].What())
		}
	}
}

// Scripts rely on the JSON format of the plan and of the checks.
func TestPlanAsJSON(t *testing.T) {
	text, err := json.Marshal(Plan{Hosts: []HostPlan{{Host: "zk1", Servers: []string{"zk1"}, Changes: []Change{{Server: "zk1", Step: "id", What: "write x", Diff: "d"}},
		Starts: []Start{{Server: "zk1", Restart: true, Why: "w"}}}}})
	want := `{"hosts":[{"host":"zk1","servers":["zk1"],"changes":[{"server":"zk1","step":"id","what":"write x","diff":"d"}],"starts":[{"server":"zk1","restart":true,"why":"w"}]}]}`
	if err != nil || string(text) != want {
		t.Errorf("%s %v\nwant %s", text, err, want)
	}
}

// Others may have written the file that a plan replaces.
func TestDiffOfForeignFiles(t *testing.T) {
	for _, c := range []struct{ path, before, after, keeps string }{
		{"/etc/zoo.cfg", "# digest super:hush\nssl.keyStore.pass\\\n word hush\nmy.login: hush\ntickTime 1", "# Ours\nmy.login=hush2\n", "-my.login: ********\n-tickTime 1\n+# Ours\n+my.login=********\n"},
		{"/etc/zk.service", "Environment=LOGIN=hush\nUser=a\n", "User=b\n", "-Environment=LOGIN=********\n-User=a\n+User=b\n"},
		{crontabOf + "a", "0 3 * * * /bin/dump -phush\n", "0 3 * * * /bin/dump -phush\n@reboot ours\n", " 0 3 * * * /bin/dump ********\n+@reboot ours\n"},
	} {
		if got, _, _ := unifiedDiff(c.path, c.before, c.after); strings.Contains(got, "hush") || !strings.HasSuffix(got, c.keeps) {
			t.Error(got)
		}
	}
}
