package trees

import (
	"context"

	"github.com/zkctl/zkctl/pkg/shell/command"
)

// Commands returns the commands of this package.
func Commands() []command.Command {
	return []command.Command{
		command.WithPast(treeCommand(), treeDepth), command.WithPast(duCommand(), command.Subtree), findCommand(), copyCommand(), moveCommand(), diffCommand(),
		command.WithPast(exportCommand(), command.Subtree), importCommand(),
		editCommand(), watchCommand(), logCommand(), restoreCommand(),
	}
}

// onZnode makes the Run function of a command whose first argument is a znode.
func onZnode(run func(ctx context.Context, s *command.Session, a command.Args, path string) error) func(context.Context, *command.Session, command.Args) error {
	return func(ctx context.Context, s *command.Session, a command.Args) error {
		path, err := znodeArg(a.At(0))
		if err != nil {
			return err
		}
		return run(ctx, s, a, path)
	}
}
