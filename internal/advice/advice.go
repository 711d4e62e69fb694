// Package advice makes the commands in zkctl's advice work as they are printed. It adds -i, ssh -t and sudo as needed.
package advice

import (
	"os"
	"regexp"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/shellquote"
	"github.com/zkctl/zkctl/inventory"
)

var (
	// operation matches a command that needs an inventory, or that finds only hosts.yaml by itself.
	operation = regexp.MustCompile(`\bzkctl (?:doctor|status|install|start|stop|restart|upgrade|rollback|uninstall|remove|replace|rename|migrate|restore|recover|leader move|tls (?:enable|disable|rotate))\b`)
	// asks matches a text that ends with a request to type a command.
	asks = regexp.MustCompile(`(?:\b(?:try:|next:|[Rr]un|[Uu]se|then|with|sudo|and|or)|;) $`)
)

// Complete adds the flags that name the inventory, such as "-i hosts.yaml", to the operations that a text suggests.
// The text must be zkctl's own.
func Complete(text, flags string) string {
	var b strings.Builder
	for at := operation.FindStringIndex(text); at != nil && flags != ""; at = operation.FindStringIndex(text) {
		before, rest := text[:at[0]], text[at[1]:]
		suggested := asks.MatchString(before) || strings.HasSuffix(before, ": ") && (rest == "" || strings.HasPrefix(rest, " --"))
		if b.WriteString(text[:at[1]]); suggested && !hasInventory(rest) {
			b.WriteString(" " + flags)
		}
		text = rest
	}
	return b.String() + text
}

// hasInventory reports whether -i or --servers follows in the same command.
func hasInventory(rest string) bool {
	rest, _, _ = strings.Cut(rest, "zkctl ")
	if end := strings.IndexAny(rest, ",;\n"); end >= 0 {
		rest = rest[:end]
	}
	return strings.Contains(rest+" ", " -i ") || strings.Contains(rest, " --servers ")
}

// Shell returns how a command is run as root on the host of a server, such as "ssh zk3 sudo". It is "" if that needs nothing. sudo
// gets a terminal if it may ask for a password.
func Shell(v inventory.Server) string {
	if v.Connection == inventory.ConnectLocal {
		if v.SSH.Sudo != nil && *v.SSH.Sudo {
			return ShellHere()
		}
		return ""
	}
	words, login, sudo := "ssh ", v.SSH.Address, ""
	if v.SSH.User != "root" && (v.SSH.Sudo == nil || *v.SSH.Sudo) {
		if sudo = " sudo"; v.SSH.User != "" || v.SSH.Password.IsSet() || v.SSH.SudoPassword.IsSet() {
			words += "-t "
		}
	}
	if v.SSH.Port != 0 && v.SSH.Port != 22 {
		words += "-p " + strconv.Itoa(v.SSH.Port) + " "
	}
	if v.SSH.User != "" {
		login = v.SSH.User + "@" + login
	}
	return words + shellquote.Operand(login) + sudo
}

// ShellHere is [Shell] for this machine.
func ShellHere() string {
	if os.Geteuid() == 0 {
		return ""
	}
	return "sudo"
}

// On returns a command for the result of [Shell].
func On(shell, command string) string {
	if strings.HasPrefix(shell, "ssh ") && strings.ContainsAny(command, `|;&"$*'`) {
		command = shellquote.Word(command) // two shells read it: this one, and that of the host
	}
	return strings.TrimSpace(shell + " " + command)
}
