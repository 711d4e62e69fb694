package trees

import (
	"fmt"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"
)

// File names in a tar file. The name of a znode is encoded as in a URL, with % and two digits for each byte that a file system
// could refuse or change. Other names with % have a meaning of their own; no znode gets them, since hexadecimal digits follow
// a % there.
const (
	valueFile    = "%value"       // the data of a znode with children, in its directory
	listFile     = "%znodes.json" // the ACLs, in the directory of the root
	continuation = "%+"           // ends a directory name if the name of the znode continues in the directory
	maxFileName  = 200            // of the 255 bytes that file systems allow, so that tools can append something
)

// fileName returns the file name for the name of a znode, with slashes if it is too long for one. If alike is set, a sibling has
// the same name in other letter case, and the upper-case letters are encoded.
func fileName(name string, alike bool) string {
	var b strings.Builder
	length := 0 // of the last part
	for i := range len(name) {
		c := name[i]
		unit := string(c)
		if !plain(c) || c == '-' && i == 0 || c == '.' && (i == 0 || i == len(name)-1) || alike && 'A' <= c && c <= 'Z' {
			unit = fmt.Sprintf("%%%02X", c)
		}
		if length+len(unit) > maxFileName {
			b.WriteString(continuation + "/")
			length = 0
		}
		b.WriteString(unit)
		length += len(unit)
	}
	return b.String()
}

// plain reports whether all file systems and shells keep a byte as it is.
func plain(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || strings.IndexByte("-_.,=+@", c) >= 0
}

// alike returns which of the names differ from another one only in letter case.
func alike(names []string) map[string]bool {
	first := make(map[string]string, len(names))
	var result map[string]bool
	for _, name := range names {
		folded := strings.ToLower(name)
		other, ok := first[folded]
		if !ok {
			first[folded] = name
			continue
		}
		if result == nil {
			result = make(map[string]bool)
		}
		result[name], result[other] = true, true
	}
	return result
}

// decodeFileName reverses fileName for one part of a path. more reports whether the name continues in the next part.
func decodeFileName(part string) (name string, more bool, err error) {
	part, more = strings.CutSuffix(part, continuation)
	if strings.HasPrefix(part, ".") {
		return "", false, fmt.Errorf("hidden files are no znodes; for a znode whose name starts with a dot, write %%2E instead of the dot")
	}
	if name, err = url.PathUnescape(part); err != nil {
		return "", false, fmt.Errorf("%q has a %% without two hexadecimal digits; %%25 stands for %%", part)
	}
	return name, more, nil
}

// isText reports whether data is text that people can read and edit.
func isText(data []byte) bool {
	return utf8.Valid(data) && !strings.ContainsFunc(string(data), func(r rune) bool {
		return unicode.IsControl(r) && r != '\n' && r != '\r' && r != '\t'
	})
}
