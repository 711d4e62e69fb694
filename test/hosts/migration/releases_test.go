package migration

import (
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/ensemble"
)

// TestReleases migrates three servers of each of Apache's releases under load, and goes back.
func TestReleases(t *testing.T) {
	needAllLayouts(t)
	for _, release := range ensemble.ApacheReleases() {
		t.Run(release, func(t *testing.T) {
			j := startJourney(t, apachebed.Options{Layout: apachebed.Kafka39, Release: release}, ":")
			j.adopt()
			if text := j.MustOperate(t, "cat hosts.yaml"); !strings.Contains(text, release) {
				t.Fatalf("the inventory does not name the release:\n%s", text)
			}
			j.migrate()
			j.goBack()
			j.load.Verify(t)
		})
	}
}
