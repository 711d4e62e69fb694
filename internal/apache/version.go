// Package apache has the versions of Apache ZooKeeper, the formats that depend on them, and the keys of zoo.cfg.
package apache

import (
	"fmt"
	"regexp"
	"strconv"
)

// Compatible is the version that zkctl's server reports.
const Compatible = "3.9.7"

// A Version is a release 3.Minor.Patch. The zero value stands for no release in particular, and is before none.
type Version struct {
	Minor int
	Patch int // -1 if it is not known
}

var versionText = regexp.MustCompile(`^3\.([1-9]\d?)(?:\.(\d{1,3})(?:[-.+]\S*)?)?$`)

// ParseVersion parses a version such as 3.4.13, 3.5.3-beta or 3.8.
func ParseVersion(text string) (Version, error) {
	m := versionText.FindStringSubmatch(text)
	if m == nil {
		return Version{}, fmt.Errorf("%q is not a version of Apache ZooKeeper", text)
	}
	v := Version{Patch: -1}
	v.Minor, _ = strconv.Atoi(m[1])
	if m[2] != "" {
		v.Patch, _ = strconv.Atoi(m[2])
	}
	return v, nil
}

// Known reports whether v is not the zero value.
func (v Version) Known() bool { return v.Minor != 0 }

// Before reports whether v is older than 3.minor.patch. Without a patch level, v is the newest release of its line.
func (v Version) Before(minor, patch int) bool {
	return v.Known() && (v.Minor < minor || v.Minor == minor && v.Patch >= 0 && v.Patch < patch)
}

// String returns the version as [ParseVersion] reads it, or "" for the zero value.
func (v Version) String() string {
	switch {
	case !v.Known():
		return ""
	case v.Patch < 0:
		return fmt.Sprintf("3.%d", v.Minor)
	}
	return fmt.Sprintf("3.%d.%d", v.Minor, v.Patch)
}
