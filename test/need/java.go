package need

import (
	"path/filepath"
	"strings"
)

// DebianJNI returns the option with which any JVM finds the native parts of Debian's jars, such as Snappy. Only Debian's own
// JVM looks there by default.
func DebianJNI() string {
	dirs, _ := filepath.Glob("/usr/lib/*/jni") // the pattern is valid
	return "-Djava.library.path=" + strings.Join(dirs, ":")
}
