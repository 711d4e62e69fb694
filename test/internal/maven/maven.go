// Package maven gets the jars of Java programs for tests. It runs mvn, so the mirrors in the user's settings apply.
// The jars stay in zkctl-test/maven in the user's cache directory, and mvn runs once for each list of artifacts.
package maven

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/lockedfile"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

const (
	goal     = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath"
	patience = 15 * time.Minute
)

// ClassPath returns the class path of artifacts and of what they need to run. An artifact is "group:name:version"
// or "group:name:version:classifier". An entry "-group:name" excludes a dependency of all of them, and either part
// may be "*". The test belongs to the integration tier, and fails if an artifact cannot be had.
func ClassPath(t testing.TB, artifacts ...string) string {
	t.Helper()
	need.Program(t, "mvn", "maven")
	path, err := Resolve(artifacts...)
	testutil.Must(t, err)
	return path
}

// Resolve is [ClassPath] for programs that are not tests. Goroutines and processes may call it at the same time.
func Resolve(artifacts ...string) (string, error) {
	pom, err := project(artifacts)
	if err != nil {
		return "", err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	root := filepath.Join(cache, "zkctl-test", "maven")
	dir := filepath.Join(root, fmt.Sprintf("%.8x", sha256.Sum256([]byte(pom))))
	if path, err := resolved(dir); err == nil {
		return path, nil
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	// Maven does not lock its local repository.
	unlock, err := lockedfile.MutexAt(filepath.Join(root, "lock")).Lock()
	if err != nil {
		return "", err
	}
	defer unlock()
	if path, err := resolved(dir); err == nil {
		return path, nil
	}
	if err := download(pom, dir, filepath.Join(root, "repository")); err != nil {
		return "", fmt.Errorf("get %s: %w", strings.Join(artifacts, " "), err)
	}
	return resolved(dir)
}

// resolved returns the class path that download left in dir, if all its jars still exist.
func resolved(dir string) (string, error) {
	path, err := os.ReadFile(filepath.Join(dir, "classpath"))
	if err != nil {
		return "", err
	}
	for _, jar := range filepath.SplitList(string(path)) {
		if _, err := os.Stat(jar); err != nil {
			return "", err
		}
	}
	return string(path), nil
}

func download(pom, dir, repository string) error {
	if err := os.WriteFile(filepath.Join(dir, "pom.xml"), []byte(pom), 0o644); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	partial := filepath.Join(dir, "partial")
	// Without -U, Maven remembers a failed download for a day.
	mvn := exec.CommandContext(ctx, "mvn", "-q", "-B", "-U", "-Dmaven.repo.local="+repository, "-Dmdep.outputFile="+partial, goal)
	mvn.Dir = dir
	mvn.Env = append(os.Environ(), "MAVEN_OPTS=-XX:TieredStopAtLevel=1 "+os.Getenv("MAVEN_OPTS"))
	if out, err := mvn.CombinedOutput(); err != nil {
		return fmt.Errorf("mvn in %s: %w; check the versions, the network and Maven's settings.xml\n%s", dir, err, out)
	}
	return os.Rename(partial, filepath.Join(dir, "classpath"))
}

var (
	pinned   = regexp.MustCompile(`^(\w[\w.-]*):([\w.-]+):(\d[\w.-]*)(?::([\w-]+))?$`)
	excluded = regexp.MustCompile(`^-([\w.-]+|\*):([\w.-]+|\*)$`)
)

// project returns a pom.xml that depends on artifacts.
func project(artifacts []string) (string, error) {
	const name = "<groupId>$1</groupId><artifactId>$2</artifactId>"
	var exclusions string
	var dependencies []string
	for _, a := range artifacts {
		switch {
		case excluded.MatchString(a):
			exclusions += excluded.ReplaceAllString(a, "<exclusion>"+name+"</exclusion>")
		case pinned.MatchString(a):
			dependencies = append(dependencies, pinned.ReplaceAllString(a, name+"<version>$3</version><classifier>$4</classifier>"))
		default:
			return "", fmt.Errorf("%q is not an artifact: write group:name:version with an exact version, or -group:name", a)
		}
	}
	pom := "<project><modelVersion>4.0.0</modelVersion><groupId>zkctl</groupId><artifactId>test</artifactId><version>1</version><dependencies>\n"
	for _, d := range dependencies {
		pom += "<dependency>" + d + "<exclusions>" + exclusions + "</exclusions></dependency>\n"
	}
	return pom + "</dependencies></project>\n", nil
}
