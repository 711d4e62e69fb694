package install

import (
	"testing"

	"github.com/zkctl/zkctl/internal/hostfact"
)

// The host says that dataDir or dataLogDir is below /tmp, whichever path the inventory has. That is what a symbolic link does.
func TestDataMustLast(t *testing.T) {
	const moveData, moveLog = "paths: {dataDir: /new/data}", "paths: {dataLogDir: /new/log}"
	for name, tc := range map[string]struct {
		keys, volatile     string
		installed, refused bool
	}{
		"new dataDir":              {volatile: "dataDir", refused: true},
		"new dataLogDir":           {volatile: "dataLogDir", refused: true},
		"on purpose":               {keys: "paths: {allowVolatile: true}", volatile: "dataDir"},
		"backups":                  {keys: "backup: {dir: /backups}", volatile: "backup.dir"},
		"installed there":          {volatile: "dataDir", installed: true},
		"data move there":          {keys: moveData, volatile: "dataDir", installed: true, refused: true},
		"logs move there":          {keys: moveLog, volatile: "dataLogDir", installed: true, refused: true},
		"only the logs move away":  {keys: moveLog, volatile: "dataDir", installed: true},
		"only the data move away":  {keys: moveData, volatile: "dataLogDir", installed: true},
		"they move there, allowed": {keys: "paths: {dataDir: /new/data, allowVolatile: true}", volatile: "dataDir", installed: true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFakes(t, 1)
			if tc.installed {
				runsWith(f["zk1"], "")
			}
			prints := outputs{hostfact.StorageScript: tc.volatile + "\t/link\t/tmp/zk\ntemporary\t/tmp\t/tmp\n", "du": "1\t/old\n"}
			s := f.session(t, parse(t, tc.keys+"\nname: test\nhosts: [{id: 1, name: zk1, address: one.test}]"), f.printing(prints))
			findings, err := s.Preflight(offline(t))
			must(t, err)
			_, err = s.Plan(offline(t)) // remove and recover make no checks of the hosts
			for _, err := range []error{FailedChecks(findings), err} {
				if tc.refused {
					mustFail(t, err, tc.volatile+" /link (really /tmp/zk) is below /tmp")
				} else {
					must(t, err)
				}
			}
		})
	}
}
