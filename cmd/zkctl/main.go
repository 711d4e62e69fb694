// Command zkctl installs a ZooKeeper ensemble on your own hosts, runs its servers
// and shows their state.
package main

import (
	"context"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/askpass"
	"github.com/zkctl/zkctl/internal/procgroup"
	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/pkg/program"
	"github.com/zkctl/zkctl/pkg/server/storage"
)

// version is the number of this release, or that of the next one with -dev. The Makefile reads this line.
var version = "v0.7.0-dev"

// The linker sets these variables (see the Makefile). Empty ones are filled in from
// Go's build information.
var commit, date string

// stamp shows the version of this program to readers of its file: see program.Read.
var stamp = program.Stamp{Mark: program.Mark, Version: &version, Commit: &commit, Date: &date, DataFormat: storage.Format}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	info, _ := debug.ReadBuildInfo()
	env := cmdutil.Environment{
		Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Getenv: secret.Getenv,
		Build: cmdutil.NewBuild(&stamp, info),
	}
	code := run(ctx, os.Args, env)
	stop()
	os.Exit(code)
}

// run is the whole program: it returns the exit status.
func run(ctx context.Context, args []string, env cmdutil.Environment) int {
	if len(args) == 3 && args[1] == procgroup.Argument {
		return procgroup.Main(args[2])
	}
	if askpass.Called(args) {
		return askpass.Main(args, env.Getenv, env.Stdout)
	}
	env, flush := ui.ProtectTerminals(env)
	defer flush()
	env = ui.ReportFailures(env, args)
	return cmdutil.Run(target.WithUsedLogin(ctx), cmdutil.NewAppFor(env, commands(env), args), args, env)
}
