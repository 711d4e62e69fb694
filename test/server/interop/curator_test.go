package interop

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/ensemble"
	"github.com/zkctl/zkctl/test/need"
)

// curatorPackages are the Debian packages for Curator. Their dependencies are
// installed with them.
const curatorPackages = "default-jdk-headless libcurator-recipes-java libcurator-discovery-java"

// curatorPath returns the class path of Curator as packaged by Debian. The test
// is skipped if it is not installed.
func curatorPath(t *testing.T) string {
	t.Helper()
	paths := []string{ensemble.ClassPath(t)}
	for _, name := range []string{"curator-client", "curator-framework", "curator-recipes", "curator-x-discovery", "guava"} {
		jar := filepath.Join("/usr/share/java", name+".jar")
		need.File(t, jar, curatorPackages)
		paths = append(paths, jar)
	}
	return strings.Join(paths, ":")
}

// Curator's recipes work between two clients. The server checks containers and
// znodes with a TTL often, as the test would otherwise take minutes.
func TestCurator(t *testing.T) {
	p := compile(t, "Curator", curatorPath(t), "CuratorClient")
	p.system = []string{"zookeeper.extendedTypesEnabled=true", "znode.container.checkIntervalMs=200", "znode.container.maxPerMinute=1000000"}
	p.compare(t)
}
