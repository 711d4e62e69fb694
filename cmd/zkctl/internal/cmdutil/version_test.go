package cmdutil

import (
	"runtime/debug"
	"strings"
	"testing"
)

func TestBuild(t *testing.T) {
	checkout := []debug.BuildSetting{
		{Key: "vcs.revision", Value: "0123456789abcdef0123456789abcdef01234567"},
		{Key: "vcs.time", Value: "2026-01-31T12:34:56+01:00"},
	}
	for _, c := range []struct {
		name     string
		linker   Build
		module   string
		settings []debug.BuildSetting
		want     Build
		says     string
	}{
		{"go install of a release", Build{}, "v1.2.3", nil, Build{"v1.2.3", "", ""}, "zkctl v1.2.3 (go"},
		{"go install of a commit", Build{}, "v0.0.0-20260131113456-0123456789ab", nil,
			Build{"v0.0.0-20260131113456-0123456789ab", "0123456789ab", "2026-01-31 11:34 UTC"},
			"zkctl v0.0.0-20260131113456-0123456789ab (commit 0123456789ab, built 2026-01-31 11:34 UTC, go"},
		{"go install of a commit after a release", Build{}, "v1.2.4-0.20260131113456-0123456789ab", nil,
			Build{"v1.2.4-0.20260131113456-0123456789ab", "0123456789ab", "2026-01-31 11:34 UTC"}, "(commit 0123456789ab, "},
		{"go build in a checkout", Build{}, "v1.2.3+dirty", checkout,
			Build{"v1.2.3+dirty", "0123456789ab", "2026-01-31 11:34 UTC"}, "zkctl v1.2.3+dirty (commit 0123456789ab, "},
		{"go build without a checkout", Build{}, "(devel)", nil, Build{"dev", "", ""}, "zkctl dev (go"},
		{"make build", Build{"v2", "abc", "today"}, "v1.2.3", checkout, Build{"v2", "abc", "today"}, "zkctl v2 (commit abc, built today, go"},
		{"a linker that is told the version only", Build{Version: "v2"}, "(devel)", checkout,
			Build{"v2", "0123456789ab", "2026-01-31 11:34 UTC"}, "zkctl v2 (commit 0123456789ab, "},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := c.linker.complete(&debug.BuildInfo{Main: debug.Module{Version: c.module}, Settings: c.settings})
			if got != c.want {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
			if !strings.Contains(got.String(), c.says) {
				t.Errorf("it says %q, not %q", got, c.says)
			}
		})
	}
	if got := (Build{}).complete(nil).Server(); got != "3.9.7-zkctl-dev, built on unknown" {
		t.Errorf("a server without build information says %q", got)
	}
}
