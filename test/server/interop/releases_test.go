package interop

import (
	"testing"

	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/sample"
)

// TestReleases runs the client, the files and the servers of each of Apache's releases with zkctl. test/hosts/migration has
// a test of the same name for zkctl migrate.
func TestReleases(t *testing.T) {
	for i, release := range ensemble.ApacheReleases() {
		t.Run(release, func(t *testing.T) {
			sample.Long(t)
			sample.Rotate(t, i, 5)
			theirs, killed := kind("Apache's "+release), losses()[0]
			t.Run("client", func(t *testing.T) { clientOf(t, release).compare(t) })
			t.Run("data", func(t *testing.T) { exchangeDirectories(t, theirs, "", "") })
			t.Run("mixed", lineup{voters: []kind{ours, theirs, ours}, steps: []step{{theirs, killed}, {ours, killed}}}.play)
			t.Run("leads", func(t *testing.T) { learn(t, theirs, ours) })
			t.Run("learns", func(t *testing.T) { learn(t, ours, theirs) })
		})
	}
}
