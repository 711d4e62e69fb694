package conformance

import (
	"flag"
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/ensemble"
)

var (
	update = flag.Bool("update", false, "write the golden files from what Apache's servers answer")
	seeds  = flag.Int("seeds", 150, "how many generated cases are played")
	seed   = flag.Int("seed", -1, "play this generated case only, and show its conversation")
)

func TestMain(m *testing.M) { os.Exit(ensemble.Main(m)) }

// These are the targets. The reference comes first, so that -update has its
// answers before the others are compared.
const (
	apache39 = "3.9"
	apache38 = "3.8"
	ours     = "zkctl"
)

// A config is a configuration of the servers for some cases.
type config struct {
	keys       map[string]string // in zoo.cfg
	properties []string          // for Java, if zoo.cfg cannot set them
}

// superDigest is the digest of the super user, super:secret.
const superDigest = "super:lK75jTNcA+U9vtVEw5vB51mj/w4="

// configs returns the configurations by the names that cases use.
func configs() map[string]config {
	return map[string]config{
		"plain":    {},
		"extended": {keys: map[string]string{"extendedTypesEnabled": "true", "enforceQuota": "true"}},
		"skipacl":  {keys: map[string]string{"skipACL": "yes"}},
	}
}

func configNames() []string { return slices.Sorted(maps.Keys(configs())) }

// launcher returns the launcher of a target, or skips the test.
func launcher(t *testing.T, target string, properties []string) ensemble.Launcher {
	switch target {
	case apache39:
		return ensemble.JavaOf(t, ensemble.Reference, properties...)
	case apache38:
		return ensemble.JavaOf(t, "", properties...)
	}
	return ensemble.Zkctl(t)
}

// startServers starts the servers of a target.
func startServers(t *testing.T, target string, o ensemble.Options, properties ...string) *ensemble.Ensemble {
	t.Helper()
	keys := map[string]string{
		"minSessionTimeout": "400", "maxSessionTimeout": "60000", "forceSync": "no", "snapCount": "10000000",
		"DigestAuthenticationProvider.superDigest": superDigest, "znode.container.checkIntervalMs": "86400000",
	}
	maps.Copy(keys, o.Config)
	launch := launcher(t, target, append([]string{"znode.container.checkIntervalMs=86400000"}, properties...))
	o.Config, o.Launch = keys, func(int) ensemble.Launcher { return launch }
	return ensemble.Start(t, o)
}

// start starts a target with a config.
func start(t *testing.T, target, name string) *player {
	t.Helper()
	cfg := configs()[name]
	e := startServers(t, target, ensemble.Options{Config: cfg.keys}, cfg.properties...)
	p, err := newPlayer(e.Addr(1))
	testutil.Must(t, err)
	t.Cleanup(p.control.drop)
	return p
}
