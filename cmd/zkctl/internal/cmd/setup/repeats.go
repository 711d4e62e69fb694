package setup

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// withoutRepeats returns the error of a plan without the problems that a failed check of the same host has found too. It
// returns nil if no other is left.
func withoutRepeats(err error, checks []install.Finding) error {
	if err == nil || !slices.ContainsFunc(checks, func(f install.Finding) bool { return repeats(err, f) }) {
		return err
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		return errors.Join(lists.Map(joined.Unwrap(), func(e error) error { return withoutRepeats(e, checks) })...)
	}
	if inner := errors.Unwrap(err); inner != nil {
		if heading, ok := strings.CutSuffix(err.Error(), "\n"+inner.Error()); ok {
			if inner = withoutRepeats(inner, checks); inner == nil {
				return nil
			}
			return fmt.Errorf("%s\n%w", heading, inner)
		}
	}
	var p *problem.Problem
	if errors.As(err, &p) && slices.ContainsFunc(checks, func(f install.Finding) bool { return f.Host == p.On && repeats(p, f) }) {
		return nil
	}
	return err
}

// repeats reports whether an error has the text of a failed check.
func repeats(err error, f install.Finding) bool {
	return f.Outcome == install.Fail && strings.Contains(err.Error(), f.Detail)
}
