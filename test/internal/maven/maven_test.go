package maven

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/test/sample"
)

func TestVersionMustBeExact(t *testing.T) {
	for _, artifact := range []string{"a:b", "a:b:LATEST", "a:b:[1,2)", "-a:b:1", ""} {
		if _, err := Resolve(artifact); err == nil || !strings.Contains(err.Error(), "exact version") {
			t.Errorf("%q: %v, want a refusal", artifact, err)
		}
	}
}

func TestClassPath(t *testing.T) {
	sample.Omit(t)
	for artifacts, want := range map[string]string{
		"org.slf4j:slf4j-simple:1.7.36":              "slf4j-simple-1.7.36.jar slf4j-api-1.7.36.jar",
		"org.slf4j:slf4j-simple:1.7.36 -org.slf4j:*": "slf4j-simple-1.7.36.jar",
	} {
		for range 2 {
			t.Run(artifacts, func(t *testing.T) {
				t.Parallel()
				var jars []string
				for _, jar := range filepath.SplitList(ClassPath(t, strings.Fields(artifacts)...)) {
					jars = append(jars, filepath.Base(jar))
				}
				if got := strings.Join(jars, " "); got != want {
					t.Errorf("got %s, want %s", got, want)
				}
			})
		}
	}
}
