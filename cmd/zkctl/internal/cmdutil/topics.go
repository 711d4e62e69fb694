package cmdutil

import "slices"

// A Topic is a page of the help that belongs to no command.
type Topic struct{ Name, Usage, Text string }

// Topics returns the pages of zkctl help TOPIC.
func Topics() []Topic {
	return []Topic{
		{"going-back", "which command undoes what", goingBack()},
		{"conventions", "flags and defaults that all commands share", Conventions},
		{"exit-statuses", "what each exit status means", statusesText},
	}
}

const statusesText = `All commands:
  0  done and healthy
  1  the command failed
  2  the command line is wrong
  3  done, but not all is well
  4  the ensemble does not serve

Commands that use an ensemble:
  5  the znode does not exist
  6  no permission
  7  no server answered
  8  the lock is taken
  9  the lock was lost

lock, elect and register pass on the status of their command.`

// askedTopic returns the topic that a command line asks for.
func askedTopic(args []string) (Topic, bool) {
	if len(args) == 3 && slices.Contains([]string{"help", "--help", "-h"}, args[1]) {
		for _, topic := range Topics() {
			if topic.Name == args[2] {
				return topic, true
			}
		}
	}
	return Topic{}, false
}
