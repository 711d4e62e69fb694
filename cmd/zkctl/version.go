package main

import (
	"cmp"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/pkg/program"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

// compatible is the release of ZooKeeper that the server behaves as.
const compatible = "3.9.3"

// build identifies this zkctl. The commit and its date are empty if they are not known.
type build struct{ version, commit, date string }

// newBuild returns the build that the linker and Go describe.
func newBuild(stamp *program.Stamp, info *debug.BuildInfo) build {
	return build{version: *stamp.Version, commit: *stamp.Commit, date: *stamp.Date}.complete(info)
}

// complete fills in empty fields from the build information of Go.
func (b build) complete(info *debug.BuildInfo) build {
	i := program.Info{Version: b.version, Commit: b.commit, Date: b.date}.Complete(info)
	return build{version: i.Version, commit: i.Commit, date: i.Date}
}

// String returns the build as zkctl version prints it.
func (b build) String() string {
	var details []string
	if b.commit != "" {
		details = append(details, "commit "+b.commit)
	}
	if b.date != "" {
		details = append(details, "built "+b.date)
	}
	details = append(details, fmt.Sprintf("%s %s/%s", runtime.Version(), runtime.GOOS, runtime.GOARCH))
	return fmt.Sprintf("zkctl %s (%s)", b.version, strings.Join(details, ", "))
}

// server returns the version that srvr and mntr print; tools parse the leading number
// (VerGen.java).
func (b build) server() string {
	which := b.version
	if !strings.Contains(which, b.commit) {
		which += "-" + b.commit
	}
	return fmt.Sprintf("%s-zkctl-%s, built on %s", compatible, which, cmp.Or(b.date, "unknown"))
}

// info returns what zkctl version -o json prints.
func (b build) info() program.Info {
	return program.Info{Version: b.version, Commit: b.commit, Date: b.date, Go: runtime.Version(),
		Platform: runtime.GOOS + "/" + runtime.GOARCH, Compatible: compatible, DataFormat: storage.Format}
}

func versionCommand(env environment) *cli.Command {
	var form output
	return &cli.Command{
		Name: "version", Category: groupOther, Usage: "print the version",
		Flags: []cli.Flag{form.flag(outputTable, outputJSON, outputYAML)},
		Action: func(*cli.Context) error {
			return form.print(env.stdout, env.build.info(), func(w io.Writer) error {
				_, err := fmt.Fprintf(w, "%v; serves as Apache ZooKeeper %s\n", env.build, compatible)
				return err
			})
		},
	}
}
