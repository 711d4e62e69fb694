package meta

import (
	"io"

	"github.com/urfave/cli/v2"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
)

// The scripts get the possible words from zkctl itself, so they need no updates.
const (
	bashCompletion = `# bash completion of zkctl: source <(zkctl completion bash)
_zkctl() {
	local cur words line word last=-1
	COMPREPLY=()
	cur=${COMP_WORDS[COMP_CWORD]}
	case ${COMP_WORDS[COMP_CWORD - 1]} in
	-i | --inventory | -c | --config | --pid-file | --log-file | --binary) return ;; # a file
	-o | --output) COMPREPLY=($(compgen -W 'table json yaml' -- "$cur")) && return ;;
	esac
	words=()
	for word in "${COMP_WORDS[@]:0:COMP_CWORD}"; do # bash splits host:port and --flag=value
		if [[ $last -ge 0 && ($word == [:=]* || ${words[last]} == *[:=]) ]]; then
			words[last]+=$word
		else
			words[++last]=$word
		fi
	done
	[[ $cur == -* || ${COMP_WORDS[1]} == znode && $cur == /* ]] && words+=("$cur")
	while IFS= read -r line; do
		line=${line%%$'\t'*}
		[[ -n $line && $line == "$cur"* ]] && COMPREPLY+=("$line")
	done < <("${words[@]}" ` + cmdutil.CompletionFlag + ` 2>/dev/null)
}
complete -o bashdefault -o default -F _zkctl zkctl
`
	zshCompletion = `#compdef zkctl
# zsh completion of zkctl: source <(zkctl completion zsh)
_zkctl() {
	local -a replies asked
	local cur=${words[CURRENT]}
	case ${words[CURRENT-1]} in
	-i|--inventory|-c|--config|--pid-file|--log-file|--binary) _files; return ;;
	-o|--output) compadd table json yaml; return ;;
	esac
	asked=("${(@)words[1,CURRENT-1]}")
	[[ $cur == -* || ${words[2]} == znode && $cur == /* ]] && asked+=("$cur")
	replies=("${(@f)$("${(@)asked}" ` + cmdutil.CompletionFlag + ` 2>/dev/null)}")
	replies=("${(@)replies//$'\t'/:}")
	if [[ -n ${replies[1]} ]]; then
		_describe 'zkctl' replies
	else
		_files
	fi
}
if [[ ${funcstack[1]} == _zkctl ]]; then
	_zkctl "$@"
else
	compdef _zkctl zkctl
fi
`
	fishCompletion = `# fish completion of zkctl: zkctl completion fish | source
function __zkctl_replies
	set -l asked (commandline -opc)
	set -l cur (commandline -ct)
	if string match -q -- '-*' $cur; or begin; test "$asked[2]" = znode; and string match -q -- '/*' $cur; end
		set -a asked $cur
	end
	$asked ` + cmdutil.CompletionFlag + ` 2>/dev/null
end
complete -c zkctl -a '(__zkctl_replies)'
`
)

// CompletionCommand returns zkctl completion.
func CompletionCommand(env cmdutil.Environment) *cli.Command {
	shell := func(name, script string) *cli.Command {
		return &cli.Command{
			Name: name, Usage: "print the script for " + name,
			Action: func(c *cli.Context) error {
				if c.Args().Present() {
					return cmdutil.Usagef("completion %s takes no arguments", name)
				}
				_, err := io.WriteString(env.Stdout, script)
				return err
			},
		}
	}
	return &cli.Command{
		Name: "completion", Usage: "print a completion script for bash, zsh or fish",
		Subcommands: []*cli.Command{
			shell("bash", bashCompletion),
			shell("zsh", zshCompletion),
			shell("fish", fishCompletion),
		},
	}
}
