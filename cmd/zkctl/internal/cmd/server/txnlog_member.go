package server

import (
	"context"
	"errors"
	"time"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/pkg/install/problem"
	"github.com/zkctl/zkctl/pkg/server/config"
)

// needlessCut refuses to cut the log of a server whose ensemble serves without it. The server would vote with a history that
// lacks writes which it has acknowledged. If the others do not serve, a cut may be the way to a recovery.
func needlessCut(ctx context.Context, env cmdutil.Environment, dataDir string) error {
	file := env.ZooCfgOf(dataDir)
	if file == "" {
		return nil
	}
	cfg, _, _ := config.Load(file) // other mistakes in it do not matter
	o := &rejoinOptions{serverOptions: serverOptions{env: env, config: file, wait: 5 * time.Second}}
	if othersServe := cfg != nil && o.checkServer(cfg) == nil && o.checkOthers(ctx, cfg, new(Rejoined)) == nil; !othersServe {
		return nil
	}
	return &problem.Problem{Op: "txnlog cut", Err: errors.New("the other servers of the ensemble serve, and have the transactions that the cut would drop"),
		Do: "copy their data instead: zkctl server rejoin --config " + shellquote.Path(file) + " --yes"}
}
