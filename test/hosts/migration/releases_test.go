package migration

import (
	"testing"

	"github.com/zkctl/zkctl/test/apachebed"
	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

// TestReleases migrates three servers of each of Apache's releases, and goes back.
func TestReleases(t *testing.T) {
	for i, release := range ensemble.ApacheReleases() {
		t.Run(release, func(t *testing.T) {
			sample.Long(t)
			sample.Rotate(t, i, len(ensemble.ApacheReleases()))
			j := startJourney(t, apachebed.Options{Layout: apachebed.Kafka39, Release: release}, ":")
			j.adopt()
			j.Expect(t, 0, "cat "+inventory, release)
			j.migrate()
			j.goBack()
		})
	}
}
