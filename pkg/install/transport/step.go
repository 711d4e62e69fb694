package transport

import (
	"context"
	"log/slog"
	"regexp"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/secret"
)

// Script returns the [Command].Argv that runs a script with /bin/sh. step says what it does, as a verb phrase such as
// "read the log". Errors name the step, and never show the script. The script has the step as $0, and args from $1 on.
func Script(step, text string, args ...string) []string {
	return append([]string{"/bin/sh", "-c", text, step}, args...)
}

// scriptOption matches the option with which shells and su take a script.
var scriptOption = regexp.MustCompile(`^(-[a-z]*c|--command(=.*)?)$`)

// maxStep is the most characters of a command in a message.
const maxStep = 80

// Step returns the name of a command for messages: the step of a [Script], or else its first words, but no script.
func Step(argv []string) string {
	if len(argv) > 3 && argv[0] == "/bin/sh" && argv[1] == "-c" && argv[3] != "sh" {
		return argv[3]
	}
	if i := slices.IndexFunc(argv, func(word string) bool { return scriptOption.MatchString(word) || strings.Contains(word, "\n") }); i > 0 {
		return "run " + argv[0]
	}
	words := secret.Args(argv)
	if i := slices.IndexFunc(words, func(word string) bool { return strings.HasPrefix(word, "-") }); i > 0 && len(strings.Join(words, " ")) > maxStep {
		words = words[:i]
	}
	return shorten(strings.Join(words, " "), maxStep)
}

// logFailure writes the whole of a command to the log if it has failed. log may be nil.
func logFailure(ctx context.Context, log *slog.Logger, host string, cmd Command, err error) {
	if err != nil && log != nil {
		log.DebugContext(ctx, "command failed", "host", host, "step", cmd.name(), "err", err,
			"command", secret.Text(secret.Prose, strings.Join(secret.Args(cmd.Argv), " ")))
	}
}
