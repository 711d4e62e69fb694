package shell

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/zkctl/zkctl/pkg/shell/command"
)

// Split returns the words of a line. As in zkCli.sh, a word that begins with a quote ends at the next one, and may have spaces;
// a backslash and quotes inside a word are ordinary characters.
func Split(line string) ([]string, error) {
	var words []string
	for {
		line = strings.TrimLeftFunc(line, isSpace)
		if line == "" {
			return words, nil
		}
		end := strings.IndexFunc(line, isSpace)
		if quote := line[0]; quote == '"' || quote == '\'' {
			if end = strings.IndexByte(line[1:], quote); end < 0 {
				return nil, command.Usagef("the quote %c is not closed: %s", quote, line)
			}
			words = append(words, line[1:1+end])
			line = line[end+2:]
			continue
		}
		if end < 0 {
			end = len(line)
		}
		words = append(words, line[:end])
		line = line[end:]
	}
}

// isSpace reports whether a character separates words. As in zkCli.sh, spaces outside of ASCII belong to the word.
func isSpace(r rune) bool { return r == ' ' || r >= '\t' && r <= '\r' }

// Parse separates the options from the arguments of a command. Options may be anywhere. One-letter options without a value
// can be joined, as in -se, and a value can follow its option directly, as in -v3 and -v=3. Negative numbers and all words after
// "--" are arguments.
func Parse(c command.Command, words []string) (command.Args, error) {
	a := command.Args{Options: make(map[string]string)}
	for i := 0; i < len(words); i++ {
		word := words[i]
		if word == "--" {
			a.Rest = append(a.Rest, words[i+1:]...)
			break
		}
		if len(word) < 2 || word[0] != '-' || number(word) {
			a.Rest = append(a.Rest, word)
			continue
		}
		for rest := strings.TrimPrefix(word[1:], "-"); rest != ""; {
			o, value, has, left := option(c, rest)
			switch {
			case o.Name == "" && len(a.Rest) > 0 && c.MaxArgs > len(a.Rest):
				return a, command.Usagef("%s has no option %s; write -- before data that begins with a dash: %s", c.Name, word, synopsis(c))
			case o.Name == "":
				return a, command.Usagef("%s has no option %s: %s", c.Name, word, synopsis(c))
			case o.Value == "" && has:
				return a, command.Usagef("-%s has no value", o.Name)
			case o.Value != "" && !has:
				if i++; i == len(words) {
					return a, command.Usagef("-%s needs a value: %s", o.Name, o.Value)
				}
				value = words[i]
			}
			a.Options[o.Name] = value
			rest = left
		}
	}
	return a, CheckCount(c, a)
}

// number reports whether a word is a negative number, such as the version -1. No option is a digit.
func number(word string) bool {
	_, err := strconv.ParseFloat(word, 64)
	return err == nil && unicode.IsDigit(rune(word[1]))
}

// option finds the option at the start of a word without its dashes. left are further options in the word.
func option(c command.Command, word string) (o command.Option, value string, has bool, left string) {
	name, value, has := strings.Cut(word, "=")
	for _, o := range c.Options {
		if o.Name == name || o.Name == "yes" && name == "y" {
			return o, value, has, ""
		}
	}
	_, size := utf8.DecodeRuneInString(word)
	for _, o := range c.Options {
		switch {
		case o.Name != word[:size]:
		case o.Value != "":
			return o, word[size:], true, ""
		case !has:
			return o, "", false, word[size:]
		}
	}
	return command.Option{}, "", false, ""
}

// CheckCount returns an error if a command has too few or too many arguments.
func CheckCount(c command.Command, a command.Args) error {
	switch {
	case len(a.Rest) < c.MinArgs:
		return command.Usagef("%s needs more arguments: %s", c.Name, synopsis(c))
	case c.MaxArgs >= 0 && len(a.Rest) > c.MaxArgs:
		return command.Usagef("%s has too many arguments, from %q on: %s", c.Name, a.Rest[c.MaxArgs], synopsis(c))
	}
	return nil
}

// synopsis is a command with its options and arguments, in one line.
func synopsis(c command.Command) string {
	var b strings.Builder
	b.WriteString(c.Name)
	for _, o := range c.Options {
		b.WriteString(" [" + dashed(o) + "]")
	}
	if c.Args != "" {
		b.WriteString(" " + c.Args)
	}
	return b.String()
}

// dashed is an option as it is typed, with the name of its value.
func dashed(o command.Option) string {
	name := "--" + o.Name
	if len(o.Name) == 1 {
		name = "-" + o.Name
	}
	if o.Value != "" {
		name += " " + o.Value
	}
	return name
}
