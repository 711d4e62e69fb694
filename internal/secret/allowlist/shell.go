package allowlist

import (
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/pkg/textfile"
)

// Shell filters a shell script, a file with variables or a crontab. The result has a line for each command of which
// something is left. It is for reading: quotes are not kept.
func (f *Filter) Shell(text string) string {
	var out []string
	for _, words := range commands(strings.ReplaceAll(string(textfile.Decode([]byte(text))), "\r\n", "\n")) {
		out = append(out, strings.Join(slices.CompactFunc(f.Command(words), bothMasked), " "))
	}
	return joinLines(slices.CompactFunc(out, bothMasked))
}

func bothMasked(a, b string) bool { return a == secret.Masked && b == secret.Masked }

// words filters a text with the words of one command.
func (f *Filter) words(text string) string {
	return strings.Join(f.Command(slices.Concat(commands(text)...)), " ")
}

// commands splits a script into commands, and those into words without quotes. It leaves out comments. A quote that is not
// closed ends with the text.
func commands(text string) [][]string {
	var (
		all    [][]string
		words  []string
		word   []byte
		inWord bool
		quote  byte
	)
	text += "\n"
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\' && quote != '\'' && i+2 < len(text):
			if i++; text[i] != '\n' {
				word, inWord = append(word, text[i]), true
			}
		case quote != 0 && c == quote:
			quote = 0
		case quote != 0 && i+1 < len(text):
			word = append(word, c)
		case c == '"', c == '\'':
			quote, inWord = c, true
		case c == '#' && !inWord:
			i += strings.IndexByte(text[i:], '\n') - 1
		case strings.IndexByte(" \t\r\n", c) < 0:
			word, inWord = append(word, c), true
		default:
			if inWord {
				words, word, inWord = append(words, string(word)), nil, false
			}
			if c == '\n' && len(words) > 0 {
				all, words = append(all, words), nil
			}
		}
	}
	return all
}
