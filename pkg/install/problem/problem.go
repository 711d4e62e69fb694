// Package problem has the error type that an installer shows to its user. It says what was tried,
// on which host, why it failed, and what to do next. It imports no other package of zkctl, so every
// package can use it.
package problem

import (
	"cmp"
	"slices"
)

// A Problem is an error with its context and advice for the user.
type Problem struct {
	Op  string // what was tried, as a verb phrase: "connect", "write /etc/zkctl/zoo.cfg"
	On  string // the name of the host in the inventory; empty if the problem concerns no host
	Err error  // the cause, which [errors.Is] and [errors.As] can find
	Do  string // advice, as one sentence without a full stop; may be empty
}

// Error returns one line, "op host: cause", which names the host once. It leaves out Do, which is shown below that line.
func (p *Problem) Error() string {
	text := p.Op + p.On
	if p.Op != "" && p.On != "" {
		text = p.Op + " " + p.On
	}
	switch {
	case p.Err == nil:
		return text
	case text == "":
		return p.Err.Error()
	}
	return text + ": " + Without(p.On, p.Err)
}

// Unwrap returns the cause.
func (p *Problem) Unwrap() error { return p.Err }

// Remedy returns Do.
func (p *Problem) Remedy() string { return p.Do }

// Remedies returns what the user can do about err: the remedies of err and of the errors that it
// wraps, outermost first and without duplicates. An error has a remedy if it has the method
// Remedy() string. If the text of an error already includes its remedy, it has no such method.
func Remedies(err error) []string {
	var list []string
	if e, ok := err.(interface{ Remedy() string }); ok && e.Remedy() != "" {
		list = append(list, e.Remedy())
	}
	for _, w := range wrappedBy(err) {
		for _, do := range Remedies(w) {
			if !slices.Contains(list, do) {
				list = append(list, do)
			}
		}
	}
	return list
}

// Remedy returns the first of [Remedies], or "".
func Remedy(err error) string { return cmp.Or(Remedies(err)...) }

func wrappedBy(err error) []error {
	switch e := err.(type) {
	case interface{ Unwrap() []error }:
		return e.Unwrap()
	case interface{ Unwrap() error }:
		return []error{e.Unwrap()}
	}
	return nil
}
