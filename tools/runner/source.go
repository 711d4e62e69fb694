package main

import (
	"bytes"
	"errors"
	"fmt"
	"hash/fnv"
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

// A source is the content of the repository at one moment.
type source struct {
	files    []string // sorted
	sums     map[string]string
	packages map[string]*goPackage // by folder
}

// A goPackage is what the runner knows about a folder with Go files.
type goPackage struct {
	imports, testImports []string // folders of this module
	tests                []string // with fuzz targets and examples
	integrationOnly      bool     // its TestMain calls ensemble.IntegrationMain
}

var (
	moduleLine      = regexp.MustCompile(`(?m)^module (\S+)`)
	testFunc        = regexp.MustCompile(`\nfunc ((?:Test|Fuzz|Example)\w*)\(`)
	integrationMain = regexp.MustCompile(`\nfunc TestMain\(.*(?:\n\t.*)*IntegrationMain\(`)
	concurrency     = regexp.MustCompile(`(?m)^\s*go |\.Go\b|sync\.|atomic\.|parallel\.|AfterFunc|http\.|chan `)
)

func readSource() (*source, error) {
	mod, err := os.ReadFile("go.mod")
	module := moduleLine.FindSubmatch(mod)
	if module == nil {
		return nil, errors.Join(errors.New("found no module: run this in the root of the repository"), err)
	}
	imported := regexp.MustCompile(`"` + regexp.QuoteMeta(string(module[1])) + `/([^"]+)"`)
	files, err := listFiles()
	if err != nil {
		return nil, err
	}
	src := &source{sums: map[string]string{}, packages: map[string]*goPackage{}}
	for _, file := range slices.DeleteFunc(files, func(file string) bool { return !isSource(file) }) {
		info, err := os.Lstat(file)
		if errors.Is(err, fs.ErrNotExist) || err == nil && !info.Mode().IsRegular() { // git still lists a deleted file
			continue
		}
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		src.sums[file] = checksum(text)
		if strings.HasSuffix(file, ".go") && !strings.Contains(file, "/testdata/") {
			src.readGo(file, text, imported)
		}
	}
	src.files = slices.Sorted(maps.Keys(src.sums))
	return src, nil
}

func (src *source) readGo(file string, text []byte, imported *regexp.Regexp) {
	p := src.packages[path.Dir(file)]
	if p == nil {
		p = &goPackage{}
		src.packages[path.Dir(file)] = p
	}
	imports := &p.imports
	if strings.HasSuffix(file, "_test.go") {
		imports = &p.testImports
		p.integrationOnly = p.integrationOnly || integrationMain.Match(text)
		for _, m := range testFunc.FindAllSubmatch(text, -1) {
			if name := string(m[1]); name != "TestMain" && !slices.Contains(p.tests, name) {
				p.tests = append(p.tests, name)
			}
		}
	}
	head, _, _ := bytes.Cut(text, []byte("\nfunc "))
	for _, m := range imported.FindAllSubmatch(head, -1) {
		*imports = append(*imports, string(m[1]))
	}
}

// listFiles returns the files that git does not ignore, or all files if there is no repository.
func listFiles() (files []string, err error) {
	if files, err := gitFiles("ls-files", "-z", "--cached", "--others", "--exclude-standard"); err == nil && slices.Contains(files, "go.mod") {
		return slices.Compact(slices.Sorted(slices.Values(files))), nil
	}
	err = filepath.WalkDir(".", func(file string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case slices.Contains([]string{".git", ".demo", "bin", "dist"}, file) && d.IsDir():
			return fs.SkipDir
		case !d.IsDir():
			files = append(files, file)
		}
		return nil
	})
	return slices.Sorted(slices.Values(files)), err
}

// isSource reports whether a file can be an input of a suite. People keep logs of runs at the top, so few files count there.
func isSource(file string) bool {
	if path.Dir(file) == "." {
		return path.Ext(file) == ".md" || slices.Contains([]string{"go.mod", "go.sum", "Makefile", "LICENSE", ".golangci.yml"}, file)
	}
	return file != resultsFile && !below(file, "bin")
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

// gitFiles returns the names that git prints with -z.
func gitFiles(args ...string) ([]string, error) {
	out, err := git(args...)
	return strings.FieldsFunc(out, func(r rune) bool { return r == 0 }), err
}

// checksum notices accidents, not attacks. The packages for SHA-256 would take seconds to compile.
func checksum(text []byte) string {
	sum := fnv.New64a()
	sum.Write(text)
	return fmt.Sprintf("%016x", sum.Sum64())
}

func everything(string) bool { return true }

// hash returns a checksum of the names and contents of some files.
func (src *source) hash(counts func(file string) bool) string {
	var list []byte
	for _, file := range src.files {
		if counts(file) {
			list = fmt.Appendf(list, "%q %s\n", file, src.sums[file])
		}
	}
	return checksum(list)
}

// hashOf returns a checksum of the command and the inputs of a suite.
func (src *source) hashOf(s suite) string {
	return checksum(fmt.Appendln(nil, src.hash(src.inputs(s)), s.packages, s.run, s.skip, s.flags, s.env, s.variables,
		s.before, s.after, s.command, s.fuzz, s.concurrentOnly))
}

// inputs returns a function that tells whether a file, which may have been deleted, is an input of a suite.
func (src *source) inputs(s suite) func(file string) bool {
	helpers, withTests := src.helpers(s), src.testDirs(s)
	return func(file string) bool {
		dir, isTest := src.owner(file), strings.HasSuffix(file, "_test.go")
		switch {
		case !isSource(file):
			return false
		case file == "go.mod" || file == "go.sum" || slices.Contains(s.about, ".") || slices.Contains(s.about, file):
			return true
		case matches(s.packages, dir) && (!s.fuzz || slices.Contains(withTests, dir)):
			return true
		case isTest:
			return false
		case isHelper(dir):
			return helpers[dir]
		}
		return !strings.Contains(file, "/testdata/") && slices.ContainsFunc(s.about, func(folder string) bool { return below(file, folder) })
	}
}

// owner returns the folder of the package that a file belongs to, or "." if there is none.
func (src *source) owner(file string) string {
	dir, _, inTestdata := strings.Cut(file, "/testdata/")
	if !inTestdata {
		if dir = path.Dir(file); strings.HasSuffix(file, ".go") {
			return dir
		}
	}
	for dir != "." && src.packages[dir] == nil {
		dir = path.Dir(dir)
	}
	return dir
}

func isHelper(dir string) bool { return below(dir, "test") || below(dir, "internal/testutil") }

// helpers returns the test helpers that the packages of a suite import, directly or through each other.
func (src *source) helpers(s suite) map[string]bool {
	found := map[string]bool{}
	var add func(dirs []string)
	add = func(dirs []string) {
		for _, dir := range dirs {
			if p := src.packages[dir]; p != nil && isHelper(dir) && !found[dir] {
				found[dir] = true
				add(p.imports)
			}
		}
	}
	for _, dir := range src.testDirs(s) {
		add(src.packages[dir].imports)
		add(src.packages[dir].testImports)
	}
	return found
}

// testDirs returns the packages of a suite that have tests, in the order of its patterns.
func (src *source) testDirs(s suite) (dirs []string) {
	sorted := slices.Sorted(maps.Keys(src.packages))
	counts := func(test string) bool { return !s.fuzz || strings.HasPrefix(test, "Fuzz") }
	for _, pattern := range s.packages {
		for _, dir := range sorted {
			if slices.ContainsFunc(src.packages[dir].tests, counts) && matches([]string{pattern}, dir) && matches(s.packages, dir) && !slices.Contains(dirs, dir) {
				dirs = append(dirs, dir)
			}
		}
	}
	return dirs
}

// isConcurrent reports whether the code or the tests of a package have any sign of concurrency.
func (src *source) isConcurrent(dir string) bool {
	return slices.ContainsFunc(src.files, func(file string) bool {
		if path.Dir(file) != dir || path.Ext(file) != ".go" {
			return false
		}
		text, err := os.ReadFile(file)
		return err != nil || concurrency.Match(text) // go test reports a file that cannot be read
	})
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
