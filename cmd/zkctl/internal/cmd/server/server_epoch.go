package server

import (
	"context"
	"path/filepath"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/epoch"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/server/config"
	"github.com/zkctl/zkctl/pkg/server/storage"
	"github.com/zkctl/zkctl/pkg/server/storage/disk"
)

// epochFlag returns the flag of the commands that move the data of a server to a later epoch.
func epochFlag(to *int64) cli.Flag {
	return &cli.Int64Flag{Name: "epoch", Usage: "`NUMBER` the new epoch (default from the clock)", Destination: to, Action: func(_ *cli.Context, n int64) error {
		if n < 1 || n > epoch.Max {
			return cmdutil.Usagef("--epoch %d: from 1 to %d", n, epoch.Max)
		}
		return nil
	}}
}

// nextEpoch returns the epoch with which a server continues: the given one, or else one above that of its files and of
// a backup.
func nextEpoch(ctx context.Context, cfg *config.Config, given, backup int64) (int64, error) {
	own := storage.HighestEpoch(disk.OS{}, versionDirs(cfg)...)
	switch {
	case given == 0:
		return epoch.Next(ctx, max(own, backup))
	case given < own || given <= backup: // an interrupted run may have written the given one
		return 0, cmdutil.Usagef("--epoch %d: the data have epoch %d; name a higher one, or leave the flag out", given, max(own, backup))
	}
	return given, nil
}

// versionDirs returns the version-2 directories of a server.
func versionDirs(cfg *config.Config) []string {
	return lists.Map(dataDirs(cfg), func(dir string) string { return filepath.Join(dir, storage.VersionDir) })
}
