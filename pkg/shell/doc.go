// Package shell has the commands of zkctl znode, and the shell of zkctl shell. Their names, options and output are those of
// zkCli.sh where scripts and runbooks depend on them.
// It serves only zkctl's commands.
package shell

import (
	"slices"
	"strings"

	"github.com/zkctl/zkctl/pkg/shell/command"
	"github.com/zkctl/zkctl/pkg/shell/trees"
)

// Commands returns the commands that work with one session and its znodes, sorted by name.
func Commands() []command.Command {
	list := slices.Concat(
		readCommands(),
		writeCommands(),
		aclCommands(),
		quotaCommands(),
		ensembleCommands(),
		trees.Commands(),
	)
	slices.SortFunc(list, func(a, b command.Command) int {
		return strings.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name))
	})
	return list
}

// find returns the command with a name or alias. Letter case is ignored.
func find(list []command.Command, name string) (command.Command, bool) {
	for _, c := range list {
		if strings.EqualFold(c.Name, name) || slices.ContainsFunc(c.Aliases, func(a string) bool { return strings.EqualFold(a, name) }) {
			return c, true
		}
	}
	return command.Command{}, false
}
