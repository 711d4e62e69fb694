package hostrun

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Dangers are recognized by their texts. This fails if package install words such a step differently.
func TestDangersAreStepsOfInstall(t *testing.T) {
	var source []byte
	err := filepath.WalkDir("../../../../pkg/install", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		source = append(source, text...)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range dangers() {
		for _, begin := range d.begins {
			// Some errors begin with the same words, so the text must be formatted or be added to a plan.
			if !regexp.MustCompile(`(Sprintf\(|\.add\([\w.]+, )"` + regexp.QuoteMeta(begin)).Match(source) {
				t.Errorf("no step in pkg/install begins with %q", begin)
			}
		}
	}
}
