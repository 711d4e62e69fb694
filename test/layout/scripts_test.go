package layout

import (
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
)

// A script that does not come from transport.Script has no step, so its errors could only say that a shell has failed.
func TestScriptsNameTheirStep(t *testing.T) {
	const transport = module + "pkg/install/transport"
	byHand := regexp.MustCompile(`(?m)^.*(\[\]string\{|ctx, |Output\(|Run\()"(/bin/)?sh", "-c".*`)
	for _, p := range packages(t) {
		if !slices.Contains(p.Deps, transport) || in(p.name(), "test", commands+"cmd/client") { // the latter runs the user's commands here
			continue
		}
		for _, file := range p.GoFiles {
			if line := byHand.Find(testutil.ReadFile(t, filepath.Join("../..", p.name(), file))); line != nil {
				t.Errorf("%s/%s: use transport.Script in\n%s", p.name(), file, line)
			}
		}
	}
}
