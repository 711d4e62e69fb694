package packages

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/zkctl/zkctl/internal/testutil"
	"github.com/zkctl/zkctl/test/need"
)

var (
	code = regexp.MustCompile("(?ms)^ *```.*?^ *```|\\\\`|`[^`]*`")
	// linkedFile matches the file of a relative link. test/manual checks the anchors.
	linkedFile = regexp.MustCompile(`(?:\]\(|href="|src=")([^\s:#)"]+)[#)"]`)
)

// checkManual checks that the archive, the deb and the rpm contain the manual, and every file to which it links.
func checkManual(t *testing.T, dist string) {
	need.Program(t, "bsdtar", "libarchive-tools")
	for kind, unpack := range map[string]string{
		"archive": `mkdir "$0/usr" && tar -C "$0/usr" --strip-components=1 -xf *.tar.gz`,
		"deb":     `dpkg-deb -x *.deb "$0"`,
		"rpm":     `bsdtar -C "$0" -xf *.rpm`,
	} {
		t.Run(kind, func(t *testing.T) {
			root := t.TempDir()
			cmd := exec.Command("sh", "-c", unpack, root)
			cmd.Dir = dist
			testutil.Run(t, cmd)
			dir := filepath.Join(root, "usr/share/doc/zkctl")
			for _, name := range []string{"README.md", "CHANGELOG.md", "SECURITY.md"} {
				if read(t, dir, name) != read(t, source, name) {
					t.Errorf("%s differs from the source", name)
				}
			}
			checkLinks(t, dir)
		})
	}
}

func checkLinks(t *testing.T, dir string) {
	files, checked := os.DirFS(dir), 0 // DirFS refuses paths that leave dir
	must(t, fs.WalkDir(files, ".", func(page string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(page, ".md") {
			return err
		}
		for _, m := range linkedFile.FindAllStringSubmatch(code.ReplaceAllString(read(t, dir, page), ""), -1) {
			checked++
			if _, err := fs.Stat(files, path.Join(path.Dir(page), m[1])); err != nil {
				t.Errorf("%s links to %s, which tools/package.sh does not pack: %v", page, m[1], err)
			}
		}
		return nil
	}))
	if checked < 100 {
		t.Errorf("only %d links were found", checked)
	}
}
