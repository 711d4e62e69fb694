package driver

import (
	"strings"

	"github.com/zkctl/zkctl/pkg/install/transport"
)

// LinksScript prints a line for each of its arguments: the symbolic links that the path passes and then its end, separated by tabs.
// readlink -f would not show the links, and fails if a directory does not exist yet.
const LinksScript = `for rest; do
  at= links=0
  while [ -n "$rest" ]; do
    rest=${rest#/}; name=${rest%%/*}; rest=${rest#"$name"}
    case $name in '' | .) continue ;; ..) at=${at%/*}; continue ;; esac
    if [ $links -lt 40 ] && [ -L "$at/$name" ] && to=$(readlink "$at/$name"); then
      printf '%s\t' "$at/$name"
      case $to in /*) at= ;; esac
      rest=$to$rest links=$((links + 1))
    else
      at=$at/$name
    fi
  done
  printf '%s\n' "${at:-/}"
done`

// Links implements [templates.Links] with a function that returns the output of a command on the host.
type Links func(argv ...string) string

// Follow implements [templates.Links].
func (output Links) Follow(paths []string) map[string][]string {
	lines := strings.Split(output(transport.Script("follow symbolic links", LinksScript, paths...)...), "\n")
	if len(lines) != len(paths)+1 { // it is not known yet, or a link has a line break
		return nil
	}
	found := make(map[string][]string)
	for i, p := range paths {
		found[p] = strings.Split(lines[i], "\t")
	}
	return found
}
