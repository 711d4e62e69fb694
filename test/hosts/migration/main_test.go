// Package migration tests zkctl with real ensembles of Apache ZooKeeper on the hosts of test/apachebed.
//
// The fixture checks the promises of each operation. A journey adds what is special about a migration: which server runs on a
// host, the units that depend on it, reboots, and the files that the way back must restore.
//
// The integration tier runs one case with one server. The others are in the samples, or run with ZKCTL_TEST_TIER=all. The seed
// chooses among the layouts, the releases, the public installations and similar cases, unless ZKCTL_TEST_FULL is set.
package migration

import (
	"flag"
	"os"
	"testing"

	"github.com/zkctl/zkctl/test/ensemble"
)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "3") // the command line is parsed later, and wins
	os.Exit(ensemble.Main(m))
}
