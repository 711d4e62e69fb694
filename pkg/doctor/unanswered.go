package doctor

import (
	"fmt"

	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// unanswered says what was not checked because a server that serves did not answer a word.
func (s Server) unanswered() (notes []string) {
	if !s.Serves() {
		return nil
	}
	envi := s.Status.EnviErr
	if s.Adopted { // Apache's answer has none of this
		envi = nil
	}
	conf := s.MembersErr
	if s.Status.Role == fourletter.ModeStandalone || s.Members != "" {
		conf = nil
	}
	for _, word := range []struct {
		err  error
		what string
	}{
		{s.Status.MntrErr, "load, watches and open files"},
		{envi, "events, large sessions and sequence counters"},
		{s.ClientsErr, "connections"},
		{conf, "id and member list"},
	} {
		if word.err != nil {
			notes = append(notes, fmt.Sprintf("the %s of %s were not checked: %v", word.what, s.Name, word.err))
		}
	}
	return notes
}
