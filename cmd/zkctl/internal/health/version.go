package health

import (
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

const (
	versionColumn = "VERSION"
	// zkctlMark is between the release of ZooKeeper and zkctl's own version in the version of a server.
	zkctlMark = "-zkctl-"
)

// releaseAndCommit matches the version of a release of zkctl with its commit.
var releaseAndCommit = regexp.MustCompile(`^(v?\d+\.\d+\.\d+(?:-[a-z]+[.\d]*)?)-[0-9a-f]+$`)

// zkctlVersion returns zkctl's own part of the version of a server, or "" for a server of Apache ZooKeeper. It keeps the
// commit unless the version is that of a release.
func zkctlVersion(v string) string {
	v, _, _ = strings.Cut(v, ",")
	_, own, _ := strings.Cut(v, zkctlMark)
	if strings.Contains(own, "-dev-") {
		return own
	}
	return releaseAndCommit.ReplaceAllString(own, "$1")
}

// shortVersion removes the commit and the date: "3.8.0-<hash>, built on <date>".
func shortVersion(v string) string {
	v, _, _ = strings.Cut(v, ",")
	if compatible, _, ours := strings.Cut(v, zkctlMark); ours {
		return compatible + zkctlMark + zkctlVersion(v)
	}
	if i := strings.LastIndexByte(v, '-'); i > 0 {
		v = v[:i]
	}
	return v
}

// writeVersions prints the versions of the servers, if there is no room for the column.
func (s *Survey) writeVersions(w io.Writer) {
	var on lists.Groups
	for i, m := range s.Members {
		if m.State != fourletter.Serving {
			continue
		}
		v := "ZooKeeper " + shortVersion(m.Version)
		if own := zkctlVersion(m.Version); own != "" {
			v = "zkctl " + own
		}
		on.Add(s.Targets[i].Name, v)
	}
	for _, v := range on.Keys {
		if len(on.Keys) > 1 {
			v += " on " + strings.Join(on.Values[v], ", ")
		}
		fmt.Fprintf(w, "  version: %s\n", v)
	}
}
