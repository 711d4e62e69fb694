package templates

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/shellquote"
)

// propertyValue writes a value so that java.util.Properties.load reads it back: backslashes doubled, letters
// outside ASCII as \uXXXX. Values have no white space at their ends.
func propertyValue(text string) string {
	var b strings.Builder
	for _, r := range text {
		switch {
		case r == '\\':
			b.WriteString(`\\`)
		case r < 0x80:
			b.WriteRune(r)
		default:
			for _, unit := range utf16.Encode([]rune{r}) {
				fmt.Fprintf(&b, `\u%04X`, unit)
			}
		}
	}
	return b.String()
}

// shellQuote quotes text as one word for a POSIX shell.
func shellQuote(text string) string { return shellquote.Sh(text, "=%") }

// shellCommand quotes words as one command for a POSIX shell.
func shellCommand(words []string) string { return strings.Join(lists.Map(words, shellQuote), " ") }

// cronCommand escapes a shell command for a crontab, where an unescaped % ends the line (crontab(5)).
func cronCommand(command string) string { return strings.ReplaceAll(command, "%", `\%`) }

// unitText escapes a value of a unit file in which only specifiers have a meaning (systemd.unit(5)).
func unitText(text string) string { return strings.ReplaceAll(text, "%", "%%") }

// unitWord escapes a word of a list in a unit file, with double quotes if necessary (systemd.syntax(7)).
func unitWord(text string) string {
	text = unitText(text)
	if !strings.ContainsAny(text, " \t\"'\\;#") && text != "" {
		return text
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text) + `"`
}

// unitWords writes a list of words in a unit file.
func unitWords(list []string) string {
	return strings.Join(lists.Map(list, unitWord), " ")
}

// unitCommand returns the value of ExecStart=, where $ must be escaped too. This does not apply to the program itself,
// which is the first word; checks.program refuses a $ there.
func unitCommand(words []string) string {
	out := make([]string, len(words))
	for i, w := range words {
		if i > 0 {
			w = strings.ReplaceAll(w, "$", "$$")
		}
		out[i] = unitWord(w)
	}
	return strings.Join(out, " ")
}

// assignment writes a variable of an Environment= line.
func assignment(v Variable) string { return unitWord(v.Name + "=" + v.Value) }

// seconds writes a time in a unit file.
func seconds(d time.Duration) string { return strconv.Itoa(int(d/time.Second)) + "s" }
