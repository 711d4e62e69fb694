// Package command describes the commands that zkctl znode and zkctl shell share, such as ls and get. The description is used
// to parse a command line, for its help, and to complete it with Tab.
// It serves only zkctl's commands.
package command

import (
	"context"
	"io"

	"github.com/zkctl/zkctl/pkg/client"
)

// A Command works with znodes.
type Command struct {
	Name    string
	Aliases []string // as in zkCli.sh, which ignores the letter case
	Args    string   // for the help, such as "PATH [VERSION]"
	Usage   string   // what it does, in a few words
	Help    string   // more about it; may be empty
	Example string   // a command line for the help, such as "get -s /app/config"
	Options []Option
	// MinArgs and MaxArgs limit the number of arguments. MaxArgs -1 means any number.
	MinArgs, MaxArgs int
	// Patient commands go on while no server answers. Others end with an error after --timeout.
	Patient bool
	// Offline reports whether the command needs no [Session.Client] for these arguments. It may be nil.
	Offline func(a Args) bool
	// HostsOnly commands read only the files on the hosts, and never need a [Session.Client].
	HostsOnly bool
	// JSON has a value of each type that the command prints when [Session.JSON] is set. Releases only add fields to them.
	// Without a type, zkctl znode has no -o for the command.
	JSON []any
	Run  func(ctx context.Context, s *Session, a Args) error
}

// An Option is a flag of a command. It is written with one dash, as in zkCli.sh, or with two.
type Option struct {
	Name  string // "s", "R" or "format"
	Value string // the name of its value in the help; empty if it has none
	Usage string
	Past  bool // it is about the history, for which the command may need the hosts
}

// Args is a parsed command line.
type Args struct {
	Options map[string]string // by name, for the options that were given
	Rest    []string
}

// Has reports whether an option was given.
func (a Args) Has(option string) bool { _, ok := a.Options[option]; return ok }

// At returns an argument, or "" if there are fewer.
func (a Args) At(i int) string {
	if i < len(a.Rest) {
		return a.Rest[i]
	}
	return ""
}

// A Session is what a command works with.
type Session struct {
	Client *client.Client
	In     io.Reader
	// Out is the output, and Err has messages about it. Both may be terminals.
	Out, Err io.Writer
	// Terminal reports whether Out is a terminal, which must not get control characters.
	Terminal bool
	// JSON asks for output for programs, instead of for people.
	JSON bool
	// Confirm asks a question before something is deleted. It returns an error if the answer is no, or if nobody can answer
	// and --yes was not given.
	Confirm func(ctx context.Context, question string) error
	// Watch prints the events of a watch until it ends: in a shell while other commands run, otherwise before zkctl ends. path
	// is the znode as the user named it.
	Watch func(path string, w *client.Watch)
	// Unwatch ends the watches of a znode that were given to Watch, and returns how many there were.
	Unwatch func(path string) int
	// CheckACL warns of mistakes in an ACL that the user has typed. It may be nil.
	CheckACL func([]client.ACL)
	// Open connects to another ensemble, which is named as in zkCli.sh: host:port,host:port/chroot, or the file name of an
	// inventory. "" opens another session with the servers and credentials of Client. The command closes the client.
	Open func(ctx context.Context, servers string) (*client.Client, error)
	// History has the earlier states of the ensemble. It may be nil.
	History History
	// Chroot stands in for that of Client, if the command runs without one.
	Chroot string
	// At is set if Client reads an earlier state.
	At *Earlier
}
