package plan

import (
	"slices"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/pkg/install/internal/spec"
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
		if got, _, _ := UnifiedDiff("f", tc.before, tc.after); got != tc.want {
			t.Errorf("%s: got\n%s\nwant\n%s", tc.name, got, tc.want)
		}
	}
}

// Others may have written the file that a plan replaces.
func TestDiffOfForeignFiles(t *testing.T) {
	for _, c := range []struct{ path, before, after, keeps string }{
		{"/etc/zoo.cfg", "# digest super:hush\nssl.keyStore.pass\\\n word hush\nmy.login: hush\ntickTime 1", "# Ours\nmy.login=hush2\n", "-my.login: ********\n-tickTime 1\n+# Ours\n+my.login=********\n"},
		{"/etc/zk.service", "Environment=LOGIN=hush\nUser=a\n", "User=b\n", "-Environment=LOGIN=********\n-User=a\n+User=b\n"},
		{CrontabOf + "a", "0 3 * * * /bin/dump -phush\n", "0 3 * * * /bin/dump -phush\n@reboot ours\n", " 0 3 * * * /bin/dump ********\n+@reboot ours\n"},
	} {
		if got, _, _ := UnifiedDiff(c.path, c.before, c.after); strings.Contains(got, "hush") || !strings.HasSuffix(got, c.keeps) {
			t.Error(got)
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
		for _, e := range diffLines(spec.SplitLines(before), spec.SplitLines(after)) {
			if e.op != '+' {
				was = append(was, e.text)
			}
			if e.op != '-' {
				is = append(is, e.text)
			}
		}
		if !slices.Equal(was, spec.SplitLines(before)) || !slices.Equal(is, spec.SplitLines(after)) {
			t.Errorf("the diff of %q and %q leads from %q to %q", before, after, was, is)
		}
	})
}
