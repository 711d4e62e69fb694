package datadir

import (
	"context"
	"path"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/epoch"
	"github.com/zkctl/zkctl/inventory"
	"github.com/zkctl/zkctl/pkg/install/internal/host/hostfile"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Files in version-2 that begin with an epoch. The last one also means that the server has no vote.
const (
	AcceptedEpochFile = "acceptedEpoch"
	CurrentEpochFile  = "currentEpoch"
	RejoinFile        = "zkctl.rejoin"
)

// ReadEpoch reads one of the epoch files of a server. The epoch is 0 if the file is missing or has no number.
func ReadEpoch(ctx context.Context, h transport.Host, v inventory.Server, name string) (int64, error) {
	text, err := hostfile.Read(ctx, h, path.Join(v.Paths.DataDir, "version-2", name))
	line, _, _ := strings.Cut(string(text), "\n")
	if n, parseErr := strconv.ParseInt(strings.TrimSpace(line), 10, 32); parseErr == nil {
		return n, err
	}
	return 0, err
}

// HighestEpoch returns the highest epoch that a server has data of, or has accepted.
func HighestEpoch(ctx context.Context, h transport.Host, v inventory.Server) (int64, error) {
	files, err := List(ctx, h, Of(v))
	known := epoch.Of(files.Zxid)
	for _, name := range []string{AcceptedEpochFile, CurrentEpochFile, RejoinFile} {
		if err == nil {
			var n int64
			n, err = ReadEpoch(ctx, h, v, name)
			known = max(known, n)
		}
	}
	return known, err
}
