package hostrun

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/pkg/install"
)

// RecordHere adds a change and its result to the changes.log of the server with this zoo.cfg. A failure is only a
// warning.
func RecordHere(ctx context.Context, env cmdutil.Environment, zooCfg, change string, err error) {
	if env.Getenv(install.PartOfRun) != "" {
		return
	}
	e := install.RunFrom(env.Getenv(install.RunOf), install.NewRun(Owner(), env.Build.Version, cmdutil.Invoked(ctx).String()))
	e.Result, e.Change = install.HistoryDone, change
	if err != nil {
		e.Result, e.Error = install.HistoryFailed, err.Error()
	}
	if ctx.Err() != nil {
		e.Result = install.HistoryInterrupted
	}
	if failed := install.RecordHere(filepath.Dir(zooCfg), e); failed != nil {
		fmt.Fprintf(env.Stderr, "zkctl: warning: this command could not be recorded: %v\n", failed)
	}
}
