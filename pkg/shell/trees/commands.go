package trees

import (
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
