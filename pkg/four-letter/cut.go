package fourletter

import (
	"bytes"
	"errors"
)

// errCut means that a connection ended within an answer. Answers have no length, so only their last lines show that.
var errCut = errors.New("the answer was cut")

// isList reports whether the answer to a word grows with the connections, sessions or watches.
func isList(word string) bool {
	return word == Cons || word == Stat || word == Dump || word == Wchc || word == Wchp
}

// isCut reports whether an answer lacks the end that all answers to its word have.
func isCut(word string, answer []byte) bool {
	rest, whole := bytes.CutSuffix(answer, []byte("\n"))
	has := func(text string) bool { return bytes.Contains(answer, []byte(text)) }
	switch word {
	case Cons, Wchc, Wchp: // an empty line
		rest = bytes.TrimSuffix(rest, []byte("\r"))
		return !whole || len(rest) > 0 && rest[len(rest)-1] != '\n'
	case Dump: // since 3.5, the connections follow the ephemerals
		head, _, _ := bytes.Cut(answer, []byte("ephemeral nodes dump:"))
		recent := bytes.Contains(head, []byte(")/(")) || bytes.Contains(head, []byte("Global Sessions("))
		return !whole || !has("\nSessions with Ephemerals (") || recent && !has("\nConnections dump:")
	}
	return false
}
