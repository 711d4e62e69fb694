package cmdutil

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/zkctl/zkctl/internal/apache"
	"github.com/zkctl/zkctl/pkg/program"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

// Compatible is the release of ZooKeeper that the server behaves as.
const Compatible = apache.Compatible

// Build identifies this zkctl. The commit and its date are empty if they are not known.
type Build struct{ Version, Commit, Date string }

// NewBuild returns the build that the linker and Go describe.
func NewBuild(stamp *program.Stamp, info *debug.BuildInfo) Build {
	return Build{Version: *stamp.Version, Commit: *stamp.Commit, Date: *stamp.Date}.complete(info)
}

// complete fills in empty fields from the build information of Go.
func (b Build) complete(info *debug.BuildInfo) Build {
	i := program.Info{Version: b.Version, Commit: b.Commit, Date: b.Date}.Complete(info)
	return Build{Version: i.Version, Commit: i.Commit, Date: i.Date}
}

// String returns the build as zkctl version prints it.
func (b Build) String() string {
	var details []string
	if b.Commit != "" {
		details = append(details, "commit "+b.Commit)
	}
	if b.Date != "" {
		details = append(details, "built "+b.Date)
	}
	details = append(details, fmt.Sprintf("%s %s/%s", runtime.Version(), runtime.GOOS, runtime.GOARCH))
	return fmt.Sprintf("zkctl %s (%s)", b.Version, strings.Join(details, ", "))
}

// Server returns the version that srvr and mntr print; tools parse the leading number
// (VerGen.java).
func (b Build) Server() string {
	which := b.Version
	if !strings.Contains(which, b.Commit) {
		which += "-" + b.Commit
	}
	return fmt.Sprintf("%s-zkctl-%s, built on %s", Compatible, which, cmp.Or(b.Date, "unknown"))
}

// Info returns what zkctl version -o json prints.
func (b Build) Info() program.Info {
	return program.Info{Version: b.Version, Commit: b.Commit, Date: b.Date, Go: runtime.Version(),
		Platform: runtime.GOOS + "/" + runtime.GOARCH, Compatible: Compatible, DataFormat: storage.Format}
}
