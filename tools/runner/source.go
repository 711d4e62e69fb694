package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// A source has the folders of the repository with Go files.
type source map[string]*goPackage

// A goPackage is what the runner knows about such a folder.
type goPackage struct {
	tests      []string // with fuzz targets and examples
	concurrent bool     // its code or its tests have any sign of concurrency
}

var testFunc = regexp.MustCompile(`\nfunc ((?:Test|Fuzz|Example)\w*)\(`)

func readSource() (source, error) {
	if _, err := os.Stat("go.mod"); err != nil {
		return nil, fmt.Errorf("run this in the root of the repository: %w", err)
	}
	src := source{}
	return src, filepath.WalkDir(".", func(file string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "testdata" || slices.Contains([]string{".git", ".demo", "bin", "dist"}, file)):
			return fs.SkipDir
		case path.Ext(file) == ".go":
			return src.read(file)
		}
		return nil
	})
}

func (src source) read(file string) error {
	content, err := os.ReadFile(file)
	text, p := string(content), src[path.Dir(file)]
	if p == nil {
		p = &goPackage{}
		src[path.Dir(file)] = p
	}
	signs := []string{"\tgo ", ".Go(", "sync.", "atomic.", "parallel.", "AfterFunc", "http.", "chan "}
	p.concurrent = p.concurrent || slices.ContainsFunc(signs, func(sign string) bool { return strings.Contains(text, sign) })
	if strings.HasSuffix(file, "_test.go") {
		for _, m := range testFunc.FindAllStringSubmatch(text, -1) {
			if m[1] != "TestMain" && !slices.Contains(p.tests, m[1]) {
				p.tests = append(p.tests, m[1])
			}
		}
	}
	return err
}

// testDirs returns the packages of a suite that have tests, in the order of its patterns.
func (src source) testDirs(s suite) (dirs []string) {
	sorted := slices.Sorted(maps.Keys(src))
	counts := func(test string) bool { return !s.fuzz || strings.HasPrefix(test, "Fuzz") }
	for _, pattern := range s.packages {
		for _, dir := range sorted {
			if slices.ContainsFunc(src[dir].tests, counts) && matches([]string{pattern}, dir) && matches(s.packages, dir) && !slices.Contains(dirs, dir) {
				dirs = append(dirs, dir)
			}
		}
	}
	return dirs
}

// matches reports whether patterns such as pkg/... select a folder. One that begins with ! takes folders out again.
func matches(patterns []string, dir string) (selected bool) {
	for _, pattern := range patterns {
		pattern, negated := strings.CutPrefix(pattern, "!")
		folder, recursive := strings.CutSuffix(pattern, "/...")
		if folder = path.Clean(folder); dir == folder || recursive && below(dir, folder) {
			selected = !negated
		}
	}
	return selected
}

// below reports whether a path is a folder or lies in it.
func below(file, folder string) bool {
	rest, ok := strings.CutPrefix(file, folder)
	return folder == "." || ok && (rest == "" || rest[0] == '/')
}

func git(args ...string) (string, error) {
	var message strings.Builder
	cmd := exec.Command("git", args...)
	cmd.Stderr = &message
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", args[0], err, strings.TrimSpace(message.String()))
	}
	return strings.TrimSuffix(string(out), "\n"), nil
}

// gitOfSource is [git] for the files that tests can depend on. People keep logs of runs at the top, and the fuzzer writes failures.
func gitOfSource(args ...string) (string, error) {
	return git(append(args, "--", ".", ":!"+reportFile, ":(exclude,glob)*.log", ":(exclude,glob)nohup.out", ":!*/testdata/fuzz/*")...)
}

// lastCommit returns the last commit that has changed more than the report.
func lastCommit() (string, error) { return gitOfSource("log", "-1", "--abbrev=12", "--format=%h") }

// frozenCommit is [lastCommit], but fails if any file differs from it.
func frozenCommit() (string, error) {
	changed, err := gitOfSource("status", "--short")
	if err != nil {
		return "", err
	}
	if changed != "" {
		return "", errors.New("these files are not committed:\n" + changed)
	}
	return lastCommit()
}
