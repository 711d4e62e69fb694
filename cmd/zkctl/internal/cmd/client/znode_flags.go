package client

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/lists"
)

// typedFlags are the names of the flags on a command line. Which of them a command of zkctl znode uses depends on
// whether it reads from the servers, from the files on the hosts, or from a backup. It refuses the others.
type typedFlags []string

// typedFlagsOf leaves out the flags that the environment sets, because that is meant for all commands.
func typedFlagsOf(ctx *cli.Context) (typed typedFlags) {
	for _, f := range ctx.Command.Flags {
		if name := f.Names()[0]; ctx.IsSet(name) && !f.IsSet() {
			typed = append(typed, name)
		}
	}
	return typed
}

// refuse returns an error if one of the flags was typed. "tls" stands for all TLS flags.
func (t typedFlags) refuse(why string, names ...string) error {
	for _, name := range t {
		if slices.Contains(names, name) || strings.HasPrefix(name, "tls-") && slices.Contains(names, "tls") {
			return cmdutil.Usagef("--%s has no effect here: %s; leave it out", name, why)
		}
	}
	return nil
}

func (t typedFlags) refuseHostFlags(why string) error {
	return t.refuse(why, lists.Map(new(historyFlags).flags(), func(f cli.Flag) string { return f.Names()[0] })...)
}

// check is for a command that connects to the servers or not, and reads the files on the hosts or not.
func (t typedFlags) check(connects, readsHosts bool) error {
	if !readsHosts {
		if err := t.refuseHostFlags("only --at without --backup reads the files on the hosts"); err != nil {
			return err
		}
	}
	switch {
	case connects:
		return nil
	case readsHosts:
		return t.refuse("no ACL applies to the files on the hosts", "auth-file")
	}
	return t.refuse("the backup is read without a server", "auth-file", "inventory", "servers", "timeout", "tls")
}

// checkHosts is for a command that reads the files of this host, or else those of the hosts of an inventory.
func (t typedFlags) checkHosts(connects, here bool) error {
	switch {
	case here:
		return t.refuseHostFlags("without an inventory, only the files of this host are read")
	case connects:
		return nil
	}
	return t.refuse("the servers of an inventory are asked on their hosts", "timeout", "tls")
}
