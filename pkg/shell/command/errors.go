package command

import "fmt"

// Status is an error that ends the command with this exit status and without a message, like that of diff(1) for files that
// differ.
type Status int

// Incomplete is the status of a command that has shown only a part of what was asked for, and has said so.
const Incomplete Status = 3

func (s Status) Error() string { return fmt.Sprintf("exit status %d", int(s)) }

// A UsageError is a mistake in the command line. zkctl ends with status 2.
type UsageError struct{ err error }

// Usagef returns a [UsageError].
func Usagef(format string, args ...any) error { return UsageError{fmt.Errorf(format, args...)} }

func (e UsageError) Error() string { return e.err.Error() }

// Unwrap returns the error in it.
func (e UsageError) Unwrap() error { return e.err }
