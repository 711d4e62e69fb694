package problem

import (
	"context"
	"errors"
	"slices"
	"strings"
)

// An Outage is a cause that fails all further steps on a host, such as a lost connection.
type Outage struct {
	What string
	Do   string // as in a [Problem]
}

// Error returns What.
func (o *Outage) Error() string { return o.What }

// Remedy returns Do.
func (o *Outage) Remedy() string { return o.Do }

// Without returns the text of err for a sentence that has named the host already.
func Without(host string, err error) string {
	text := err.Error()
	if host == "" || strings.Contains(text, "\n") {
		return text
	}
	return strings.Replace(strings.TrimPrefix(text, host+": "), " on "+host+": ", ": ", 1)
}

// Message returns the text of err without repetitions. Of joined errors that are equal, or that one [Outage] or
// interruption has caused on one host, it keeps the first.
func Message(err error) string {
	text, seen := err.Error(), make(map[string]bool)
	if !strings.Contains(text, "\n") {
		return text
	}
	lines := strings.Split(text, "\n")
	for _, e := range singleLines(err) {
		key := keyOf(e)
		for i := len(lines) - 1; i > 0 && seen[key]; i-- {
			if lines[i] == e.Error() {
				lines = slices.Delete(lines, i, i+1)
				break
			}
		}
		seen[key] = true
	}
	return strings.Join(lines, "\n")
}

// singleLines returns the outermost errors in err that have one line.
func singleLines(err error) (all []error) {
	if err != nil && !strings.Contains(err.Error(), "\n") {
		return []error{err}
	}
	for _, e := range wrappedBy(err) {
		all = append(all, singleLines(e)...)
	}
	return all
}

// keyOf returns a text that is the same for errors that repeat each other.
func keyOf(err error) string {
	if !errors.As(err, new(*Outage)) && !errors.Is(err, context.Canceled) {
		return err.Error()
	}
	key := err.Error()
	for p := new(Problem); errors.As(err, &p); err = p.Err {
		if p.On != "" { // the innermost names the machine, and not one of its servers
			key = "\n" + p.On
		}
	}
	return key
}
