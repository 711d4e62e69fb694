package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/testutil"
)

func TestFilesBeyondLimits(t *testing.T) {
	lines := func(n int, format string) string {
		var b strings.Builder
		for i := range n {
			fmt.Fprintf(&b, format+"\n", i+1)
		}
		return b.String()
	}
	dir := t.TempDir()
	dynamic := testutil.WriteFile(t, filepath.Join(dir, "dynamic"), lines(maxKeys+1, "server.%d=h:1:2"), 0o600)
	testutil.Must(t, os.Symlink("/dev/zero", filepath.Join(dir, "myid")))
	for _, tt := range []struct{ text, want string }{
		{strings.Repeat("#", limit.Settings), "zoo.cfg: too large: the limit is 1 MiB; check that it is the right file"},
		{lines(50_000, "k%d=1"), "zoo.cfg: too many keys: the limit is 5000"},
		{lines(4000, "key%d=1"), "zoo.cfg: and 3980 more"},
		{lines(10_000, "tickTime=%d"), "zoo.cfg: and 9979 more"},
		{lines(4000, "server.%d=x"), "\nand 3980 more"},
		{"tickTime=" + strings.Repeat("x", 10_000), " bytes ...]"},
		{"dynamicConfigFile=/dev/zero", "/dev/zero is too large: the limit is 1 MiB"},
		{"dynamicConfigFile=" + dynamic, dynamic + ": too many keys"},
		{"initLimit=1\nsyncLimit=1\n" + lines(3, "server.%d=h%[1]d:1:2"), "myid: too large: the limit is 1 MiB"},
	} {
		cfg, warnings, err := Parse("zoo.cfg", strings.NewReader("clientPort=2181\ndataDir="+dir+"\n"+tt.text))
		if err == nil {
			_, err = cfg.ReadMyID()
		}
		if got := fmt.Sprint(warnings, err); !strings.Contains(got, tt.want) || len(got) > 10_000 {
			t.Errorf("%.40q: %d bytes: %.1000s; want %q", tt.text, len(got), got, tt.want)
		}
	}
}
