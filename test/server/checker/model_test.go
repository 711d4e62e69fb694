package checker

import (
	"fmt"
	"testing"

	"github.com/anishathalye/porcupine"
)

// kind is the type of an operation on a register.
type kind int

const (
	read kind = iota
	create
	set // regardless of the version
	swap
	remove
)

func (k kind) String() string {
	return [...]string{"read", "create", "set", "swap", "remove"}[k]
}

// input is an operation on a register.
type input struct {
	kind    kind
	key     string
	value   string // value to write
	version int32  // version that swap expects
}

// output is the outcome of an operation.
type output struct {
	unknown bool   // the client got no answer
	err     string // "" or the reason for a refusal: "no node", "node exists", "bad version"
	value   string // value that was read
	version int32  // version of the znode after the operation
}

const (
	noNode     = "no node"
	nodeExists = "node exists"
	badVersion = "bad version"
)

// register is the state of a znode.
type register struct {
	exists  bool
	value   string
	version int32
}

// step applies an operation to a register, and returns the new state and the
// answer.
func (r register) step(in input) (register, output) {
	switch {
	case in.kind == create && r.exists:
		return r, output{err: nodeExists}
	case in.kind == create:
		return register{true, in.value, 0}, output{}
	case !r.exists:
		return r, output{err: noNode}
	case in.kind == read:
		return r, output{value: r.value, version: r.version}
	case in.kind == remove:
		return register{}, output{}
	case in.kind == swap && in.version != r.version:
		return r, output{err: badVersion}
	}
	next := register{true, in.value, r.version + 1}
	return next, output{version: next.version}
}

// registers returns the model: every key is a register that does not exist at
// first. An operation without an answer may take effect at any later time, or
// never. The model treats "never" as "after the last read".
func registers() porcupine.Model {
	return porcupine.Model{
		Partition: byKey,
		Init:      func() any { return register{} },
		Step: func(state, in, out any) (bool, any) {
			next, want := state.(register).step(in.(input))
			got := out.(output)
			return got.unknown || got == want, next
		},
		DescribeOperation: func(in, out any) string { return describe(in.(input), out.(output)) },
		DescribeState:     func(state any) string { return fmt.Sprintf("%+v", state) },
	}
}

func byKey(history []porcupine.Operation) [][]porcupine.Operation {
	index := make(map[string]int)
	var parts [][]porcupine.Operation
	for _, op := range history {
		key := op.Input.(input).key
		i, ok := index[key]
		if !ok {
			i = len(parts)
			index[key] = i
			parts = append(parts, nil)
		}
		parts[i] = append(parts[i], op)
	}
	return parts
}

func describe(in input, out output) string {
	what := fmt.Sprintf("%v %s", in.kind, in.key)
	switch in.kind {
	case create, set:
		what += " " + in.value
	case swap:
		what += fmt.Sprintf(" %s if v%d", in.value, in.version)
	case read, remove:
	}
	switch {
	case out.unknown:
		return what + ": unknown"
	case out.err != "":
		return what + ": " + out.err
	}
	return fmt.Sprintf("%s: %s v%d", what, out.value, out.version)
}

// TestModel checks the model with correct histories and with histories that it
// must reject.
func TestModel(t *testing.T) {
	op := func(call, ret int64, in input, out output) porcupine.Operation {
		return porcupine.Operation{Input: in, Output: out, Call: call, Return: ret}
	}
	const never = 1 << 60
	made := op(1, 2, input{kind: create, value: "a"}, output{})
	lost := op(3, never, input{kind: set, value: "b"}, output{unknown: true})
	sees := func(at int64, value string, version int32) porcupine.Operation {
		return op(at, at+1, input{kind: read}, output{value: value, version: version})
	}
	for _, c := range []struct {
		name    string
		history []porcupine.Operation
		want    bool
	}{
		{"read of what was written", []porcupine.Operation{made, sees(5, "a", 0)}, true},
		{"read before it is written", []porcupine.Operation{sees(-5, "a", 0), made}, false},
		{"unknown, not done", []porcupine.Operation{made, lost, sees(5, "a", 0), sees(7, "a", 0)}, true},
		{"unknown, done late", []porcupine.Operation{made, lost, sees(5, "a", 0), sees(7, "b", 1)}, true},
		{"unknown, done and undone", []porcupine.Operation{made, lost, sees(5, "b", 1), sees(7, "a", 0)}, false},
		{"acknowledged and lost", []porcupine.Operation{made, op(3, 4, input{kind: set, value: "b"}, output{version: 1}), sees(5, "a", 0)}, false},
		{"swapped twice from one version", []porcupine.Operation{made,
			op(3, 4, input{kind: swap, value: "b"}, output{version: 1}), op(5, 6, input{kind: swap, value: "c"}, output{version: 1})}, false},
		{"refused in the right order", []porcupine.Operation{made,
			op(3, 4, input{kind: swap, value: "b"}, output{version: 1}), op(5, 6, input{kind: swap, value: "c"}, output{err: badVersion})}, true},
		{"created twice", []porcupine.Operation{made, op(3, 4, input{kind: create}, output{})}, false},
		{"created, removed, created", []porcupine.Operation{made,
			op(3, 4, input{kind: remove}, output{}), op(5, 6, input{kind: create, value: "c"}, output{}), sees(7, "c", 0)}, true},
	} {
		if got := porcupine.CheckOperations(registers(), c.history); got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}
