// Package migration tests zkctl with real ensembles of Apache ZooKeeper on the hosts of test/apachebed.
package migration

import (
	"os"
	"testing"

	"github.com/zkctl/zkctl/test/ensemble"
)

func TestMain(m *testing.M) { os.Exit(ensemble.Main(m)) }
