package pipeline

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/zkctl/zkctl/pkg/server/proto"
)

// validatePath returns an error if the path of a znode is invalid.
//
// Source: PathUtils.java.
func validatePath(path string) error {
	switch {
	case path == "":
		return fmt.Errorf("path is empty")
	case path[0] != '/':
		return fmt.Errorf("path %q does not start with /", path)
	case path == "/" || isPlain(path):
		return nil
	case path[len(path)-1] == '/':
		return fmt.Errorf("path %q ends with /", path)
	}
	for name := range strings.SplitSeq(path[1:], "/") {
		if name == "" || name == "." || name == ".." {
			return fmt.Errorf("path %q has the component %q", path, name)
		}
	}
	for i, r := range path {
		if r == utf8.RuneError || forbiddenRune(r) {
			return fmt.Errorf("path %q has a forbidden character at byte %d", path, i)
		}
	}
	return nil
}

// checkPath is validatePath with the code for the client.
func checkPath(path string) error {
	if err := validatePath(path); err != nil {
		return fmt.Errorf("%w: %w", proto.ErrBadArguments, err)
	}
	return nil
}

// checkDeletable returns an error if no znode with this path may be deleted.
func checkDeletable(path string) error {
	if _, ok := parentOf(path); !ok || hasNUL(path) || isSpecial(path) {
		return fmt.Errorf("%w: %q cannot be deleted", proto.ErrBadArguments, path)
	}
	return nil
}

// forbiddenRune reports whether r is a control character, a private one, or one that Java
// encodes as surrogates: U+10000 and above.
func forbiddenRune(r rune) bool {
	return r <= 0x1f || r >= 0x7f && r <= 0x9f || r >= 0xd800 && r <= 0xf8ff || r >= 0xfff0
}

// parentOf returns the text before the last slash. The parent of a top-level znode is "".
// It reports false for a path without a slash.
func parentOf(path string) (string, bool) {
	i := strings.LastIndexByte(path, '/')
	if i < 0 {
		return "", false
	}
	return path[:i], true
}

// isSpecial reports whether the znode must not be deleted.
func isSpecial(path string) bool {
	switch path {
	case "/", "/zookeeper", "/zookeeper/quota", "/zookeeper/config":
		return true
	}
	return false
}

func hasNUL(path string) bool { return strings.IndexByte(path, 0) >= 0 }

// nullPath reports whether a request begins with a null string.
func nullPath(body []byte) bool {
	return len(body) >= 4 && body[0]&body[1]&body[2]&body[3] == 0xff
}

// treePath returns the path as it is used in changes and digests, where the root is "".
func treePath(path string) string {
	if path == "/" {
		return ""
	}
	return path
}

// rooted is the inverse of treePath.
func rooted(path string) string {
	if path == "" {
		return "/"
	}
	return path
}

// isPlain is a quick test for most valid paths: printable ASCII, and no name that is empty or begins with a dot.
func isPlain(path string) bool {
	var last byte
	for i := range len(path) {
		c := path[i]
		if c < ' ' || c > '~' || last == '/' && (c == '/' || c == '.') {
			return false
		}
		last = c
	}
	return last != '/'
}
