package disable

import (
	"strings"
	"testing"
)

var names = []string{"zookeeper.service", "zk.service"}

var unitLines = map[string]string{ // and what remains in force
	"Requires=zookeeper.service\n":                       "Wants=zookeeper.service\n",
	" BindsTo = a.mount zk.service b.mount \r\n":         "Wants=zk.service\nBindsTo=a.mount b.mount\n",
	"Requires=a.mount \\\n  zookeeper.service\n":         "Wants=zookeeper.service\nRequires=a.mount\n",
	"PartOf=zookeeper.service\nRequisite=zk.service":     "",
	"Requires=zk.service\nWants=zk.service\n":            "Wants=zk.service\nWants=zk.service\n",
	"Requires=my-zookeeper.service\nAfter=zk.service\n":  "Requires=my-zookeeper.service\nAfter=zk.service\n",
	"#Requires=zk.service\nRequiresMountsFor=zk.service": "RequiresMountsFor=zk.service",
}

func TestLoosen(t *testing.T) {
	for original, want := range unitLines {
		text := goalFor(Guarded, "/z").loosen(original, names)
		var got strings.Builder
		for line := range strings.Lines(text) {
			if line[0] != '#' {
				got.WriteString(line)
			}
		}
		if got.String() != want {
			t.Errorf("%q became %q, want %q", original, text, want)
		}
	}
}

func TestLoosenKeepsOtherEdits(t *testing.T) {
	text := goalFor(Retired, "/z").loosen("[Unit]\nRequires=a.mount zk.service\n[Service]\n", names)
	text = strings.Replace(text, "\nRequires=a.mount", "\nRequires=b.mount", 1) + "Nice=1\n"
	const want = "[Unit]\nRequires=zk.service\nRequires=b.mount\n[Service]\nNice=1\n"
	if got := goalFor(Untouched, "/z").loosen(text, nil); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func FuzzLoosenUndo(f *testing.F) {
	for line := range unitLines {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, original string) {
		if strings.Contains(original, "zkctl-") {
			return
		}
		text := goalFor(Guarded, "/z").loosen(original, names)
		if again := goalFor(Retired, "/z").loosen(text, names); again != text {
			t.Errorf("a second edit changes %q to %q", text, again)
		}
		if got := goalFor(Untouched, "/z").loosen(text, nil); got != original {
			t.Errorf("%q became %q, and then %q", original, text, got)
		}
	})
}

func TestSkipExec(t *testing.T) {
	const starter, rest = "ExecStartPre=-/zk/zkServer.sh start", "\nExecStart=/kafka\n"
	text := starter + rest
	for _, c := range []struct {
		state State
		want  string
	}{
		{Guarded, `ExecStartPre=-/bin/sh -c '[ -e "/z" ] || exec "$$@"' zkctl-abc123 /zk/zkServer.sh start`},
		{Retired, `ExecStartPre=-/bin/sh -c ':' zkctl-abc123 /zk/zkServer.sh start`},
		{Untouched, starter},
	} {
		var err error
		if text, err = goalFor(c.state, "/z").skipExec(text, []string{starter}); err != nil || text != c.want+rest {
			t.Errorf("got\n%swant\n%s: %v", text, c.want, err)
		}
	}
}

func TestCopyOfPackagedUnit(t *testing.T) {
	const original = "[Unit]\n"
	g := goalFor(Untouched, "/z")
	for _, c := range []struct {
		text, want string
		same       bool
	}{
		{g.copyHeader(original) + original, original, true},
		{g.copyHeader(original) + original + "After=a\n", original + "After=a\n", false},
		{original, original, false},
	} {
		if got, same := g.withoutCopyHeader(c.text); got != c.want || same != c.same {
			t.Errorf("%q: got %q, %v", c.text, got, same)
		}
	}
}
