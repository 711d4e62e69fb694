package main

import (
	"testing"

	"github.com/zkctl/zkctl/pkg/program"
)

// The first releases do not know their numbers. Their version depends on how they were built.
func TestOrderOfReleases(t *testing.T) {
	releases := []struct {
		date     string
		versions []string
	}{
		{"2026-12-17 21:21 UTC", []string{"v0.1.0", "dev", "v0.0.0-20261217212146-82bbaf79ff47", "82bbaf79ff47"}},
		{"2026-12-24 12:45 UTC", []string{"v0.2.0", "dev", "v0.0.0-20261224124540-bddf668b0ed5", "bddf668b0ed5"}},
		{"2026-12-27 06:53 UTC", []string{"v0.3.0", "dev", "v0.0.0-20261227065323-39cc7d85c46e", "39cc7d85c46e"}},
		{"2026-12-29 07:06 UTC", []string{"v0.4.0", "v0.4.0-dev", "v0.4.0-dev+0a0c0bc3f6a4"}},
		{"2026-12-30 14:34 UTC", []string{"v0.5.0", "v0.5.0-dev", "v0.5.0-dev+a1f1d5dec1e1"}},
		{"2027-01-09 17:21 UTC", []string{"v0.6.0", "v0.6.0-dev"}},
		{"2027-01-10 00:00 UTC", []string{version, version + "+0123456789ab"}},
		{"2027-01-11 00:00 UTC", []string{version, version + "+00000000000a.dirty"}},
	}
	var earlier []program.Info
	for _, r := range releases {
		before := earlier
		for _, v := range r.versions {
			next := program.Info{Version: v, Date: r.date}
			for _, old := range before {
				if !old.Older(next) || next.Older(old) {
					t.Errorf("%s is not older than %s", old, next)
				}
			}
			earlier = append(earlier, next)
		}
	}
	if !(program.Info{Version: "v0.6.0"}).Older(program.Info{Version: version}) {
		t.Errorf("%s is not a number after v0.6.0", version)
	}
}
