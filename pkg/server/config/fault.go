package config

import (
	"fmt"
	"strings"

	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/lists"
)

// Fault is a problem in a configuration that prevents the server from starting.
type Fault struct {
	File    string // as named to Load or Parse, or the dynamic or myid file
	Line    int    // from 1; 0 if the fault has no line, such as a missing key
	Key     string // as written; "" if the fault concerns the whole file
	Problem string // a clause without a full stop
	Do      string // the remedy, an instruction without a full stop
}

// Error returns the fault in one line: "zoo.cfg:3: tickTime: ... ; do ...".
func (f Fault) Error() string {
	var b strings.Builder
	b.WriteString(f.File)
	if f.Line > 0 {
		fmt.Fprintf(&b, ":%d", f.Line)
	}
	for _, part := range []string{f.Key, f.Problem} {
		if part != "" {
			b.WriteString(": " + part)
		}
	}
	if f.Do != "" {
		b.WriteString("; " + f.Do)
	}
	return limit.Cut(b.String())
}

// Faults are all faults in file order. [Load], [Parse] and [Config.ReadMyID] return this error if a
// configuration was read but cannot be used.
type Faults []Fault

// Error returns one line for each fault. Of a long list it only counts the rest.
func (f Faults) Error() string {
	return strings.Join(limit.List(lists.Map(f, Fault.Error)), "\n")
}

// Unwrap allows errors.As to find each [Fault].
func (f Faults) Unwrap() []error {
	return lists.Map(f, func(fault Fault) error { return fault })
}

// asError returns nil for an empty list.
func (f Faults) asError() error {
	if len(f) == 0 {
		return nil
	}
	return f
}

// Warning is a problem in a configuration that does not prevent the server from starting. Its
// fields are those of [Fault].
type Warning Fault

// String returns the warning in one line.
func (w Warning) String() string { return Fault(w).Error() }
