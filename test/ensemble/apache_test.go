package ensemble

import (
	"path/filepath"
	"testing"

	"github.com/zkctl/zkctl/test/sample"
)

// TestJars gets the releases that the tier runs. make test-jars runs it ahead of the other tests.
func TestJars(t *testing.T) {
	releases := []string{Line34, Line39, Reference}
	if sample.All() {
		releases = ApacheReleases()
	}
	for _, release := range releases {
		if jars := ReleaseJars(t, release); filepath.Base(jars[0]) != "zookeeper-"+release+".jar" {
			t.Errorf("the jars of %s are %v", release, jars)
		}
	}
}
