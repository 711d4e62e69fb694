package limit

import (
	"errors"
	"fmt"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
)

const (
	// Listed is the most faults or warnings about one input that are shown.
	Listed = 20
	// Line is the most bytes in a line of a message, which may quote the input.
	Line = 2000
)

// List returns the first [Listed] messages, each cut by [Cut], and then one that counts the others.
func List(messages []string) []string {
	out := lists.Map(messages[:min(len(messages), Listed)], Cut)
	if more := len(messages) - Listed; more > 0 {
		out = append(out, fmt.Sprintf("and %d more", more))
	}
	return out
}

// Join is [errors.Join] for the first [Listed] errors, and one that counts the others.
func Join(errs []error) error {
	if more := len(errs) - Listed; more > 0 {
		errs = append(errs[:Listed:Listed], fmt.Errorf("and %d more", more))
	}
	return errors.Join(errs...)
}

// Cut leaves out the middle of each line with more than [Line] bytes. Secrets must be masked before.
func Cut(message string) string {
	const kept = 200
	lines := strings.Split(message, "\n")
	for i, line := range lines {
		if len(line) > Line {
			lines[i] = strings.ToValidUTF8(fmt.Sprintf("%s[... %d bytes ...]%s", line[:kept], len(line)-2*kept, line[len(line)-kept:]), "")
		}
	}
	return strings.Join(lines, "\n")
}
