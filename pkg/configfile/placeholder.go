package configfile

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/template"
	"text/template/parse"

	"github.com/zkctl/zkctl/internal/render"
)

// Go prints "<no value>" or "<nil>" for null, and "%!d(string=x)" for a wrong format. A service would take such a placeholder
// for a setting, so the template fails instead.

// printName is the function that ends each action which prints.
const printName = "print"

var errNull = errors.New(`the value is null or missing; test it with "if", give a default with "or", or print it with toJSON`)

// checkPrints appends printName to each action below n that prints its value.
func checkPrints(n parse.Node) {
	switch n := n.(type) {
	case *parse.ListNode:
		if n != nil {
			for _, item := range n.Nodes {
				checkPrints(item)
			}
		}
	case *parse.IfNode:
		checkPrints(&n.BranchNode)
	case *parse.RangeNode:
		checkPrints(&n.BranchNode)
	case *parse.WithNode:
		checkPrints(&n.BranchNode)
	case *parse.BranchNode:
		checkPrints(n.List)
		checkPrints(n.ElseList)
	case *parse.ActionNode:
		if len(n.Pipe.Decl) == 0 {
			last := n.Pipe.Cmds[0].Copy().(*parse.CommandNode) // it has the position for errors
			last.Args = []parse.Node{parse.NewIdentifier(printName).SetPos(n.Pos)}
			n.Pipe.Cmds = append(n.Pipe.Cmds, last)
		}
	}
}

// hasNull reports whether v is or contains null.
func hasNull(v any) bool {
	switch v := v.(type) {
	case []any:
		return slices.ContainsFunc(v, hasNull)
	case map[string]any:
		return hasNull(slices.Collect(maps.Values(v)))
	}
	return v == nil
}

// printers returns replacements for the functions of text/template that make text of values.
func printers() template.FuncMap {
	funcs := render.Printers(func(values []any) error {
		if hasNull(values) {
			return errNull
		}
		return nil
	})
	funcs["printf"] = printf
	return funcs
}

func printf(format string, values ...any) (string, error) {
	if hasNull(values) {
		return "", errNull
	}
	text, err := render.Sprintf(format, values...)
	if err != nil {
		return "", err
	}
	if strings.Contains(text, "%!") && !strings.Contains(format+fmt.Sprint(values...), "%!") {
		return "", fmt.Errorf("the format %q does not fit its values: %.80s", format, text)
	}
	return text, nil
}
