// Package render parses and executes the Go templates of users within limits of size, time and memory.
// docs/reference/limits.md lists them.
package render

import (
	"bytes"
	"context"
	"fmt"
	"runtime"
	"runtime/metrics"
	"strings"
	"text/template"
	"text/template/parse"
	"time"

	"github.com/zkctl/zkctl/internal/limit"
)

const (
	maxActions   = 50_000    // in the text of a template
	maxAction    = 256 << 10 // bytes of one action, which cannot be interrupted
	maxVariables = 5_000     // declarations; each use of a variable searches all of them
	maxUses      = 100_000
	maxSteps     = 20_000_000 // pieces of text, actions and rounds of loops in one run
	maxTime      = 10 * time.Second
	maxMemory    = 512 << 20
)

const advice = "check its loops, and the templates that call themselves"

// Parse is t.Parse for a template that a [Run] executes.
func Parse(t *template.Template, text string) (*template.Template, error) {
	if len(text) > limit.Template {
		return nil, limit.TooLarge(t.Name(), limit.Template)
	}
	if n := strings.Count(text, "{{"); n > maxActions {
		return nil, fmt.Errorf("%s has %d actions; the limit is %d; use range for what repeats", t.Name(), n, maxActions)
	}
	if err := checkActions(text); err != nil {
		return nil, fmt.Errorf("%s: %w", t.Name(), err)
	}
	t, err := t.Parse(text)
	if err != nil {
		return nil, err
	}
	for _, defined := range t.Templates() {
		addSteps(defined.Root)
	}
	return t, nil
}

// checkActions refuses what would keep the parser or a single action busy for long.
func checkActions(text string) error {
	variables, uses := 0, 0
	for _, rest := range strings.Split(text, "{{")[1:] {
		action, _, _ := strings.Cut(rest, "}}")
		if len(action) > maxAction {
			return fmt.Errorf("an action is %w; split it", limit.Exceeded(maxAction))
		}
		variables, uses = variables+strings.Count(action, ":="), uses+strings.Count(action, "$")
	}
	if variables > maxVariables || uses > maxUses {
		return fmt.Errorf("it has too many variables: the limit is %d, with %d uses; use range for what repeats", maxVariables, maxUses)
	}
	return nil
}

// addSteps puts an empty text before each action, and into each empty list. text/template cannot be interrupted, but it
// stops when a write fails.
func addSteps(list *parse.ListNode) {
	if list == nil {
		return
	}
	step := &parse.TextNode{NodeType: parse.NodeText, Pos: list.Pos}
	var nodes []parse.Node
	afterText := false
	for _, n := range list.Nodes {
		branch := new(parse.BranchNode)
		switch n := n.(type) {
		case *parse.IfNode:
			branch = &n.BranchNode
		case *parse.RangeNode:
			branch = &n.BranchNode
		case *parse.WithNode:
			branch = &n.BranchNode
		}
		addSteps(branch.List)
		addSteps(branch.ElseList)
		if !afterText && n.Type() != parse.NodeText {
			nodes = append(nodes, step)
		}
		nodes, afterText = append(nodes, n), n.Type() == parse.NodeText
	}
	if list.Nodes = nodes; len(nodes) == 0 {
		list.Nodes = []parse.Node{step}
	}
}

// A Run is one execution of a template. The memory that counts is what the whole process gains meanwhile.
type Run struct {
	ctx context.Context
	out bytes.Buffer
	err error // that has stopped it

	steps    int       // that are left
	deadline time.Time // for computing
	room     int64     // the highest allowed result of memory
	checked  time.Time
}

// Start begins a run that also ends with ctx.
func Start(ctx context.Context) *Run {
	now := time.Now()
	return &Run{ctx: ctx, steps: maxSteps, deadline: now.Add(maxTime), room: memory() + maxMemory, checked: now}
}

// Execute returns what a template from [Parse] prints.
func (r *Run) Execute(t *template.Template, data any) ([]byte, error) {
	err := t.Execute(r, data)
	if r.err != nil {
		err = fmt.Errorf("template: %s: %w", t.Name(), r.err)
	}
	if err != nil {
		return nil, err
	}
	return r.out.Bytes(), nil
}

// Pause stops counting time and memory until resume is called, for a function that waits for data.
func (r *Run) Pause() (resume func()) {
	since, before := time.Now(), memory()
	return func() {
		r.deadline = r.deadline.Add(time.Since(since))
		r.room += max(memory()-before, 0)
	}
}

// Write takes the output of the template, and checks the limits.
func (r *Run) Write(b []byte) (int, error) {
	if r.err = r.check(len(b)); r.err != nil {
		return 0, r.err
	}
	return r.out.Write(b)
}

func (r *Run) check(size int) error {
	if r.out.Len()+size > limit.Data {
		return fmt.Errorf("its output is %w; %s", limit.Exceeded(limit.Data), advice)
	}
	if r.steps--; r.steps < 0 {
		return fmt.Errorf("it takes too many steps: the limit is %d; %s", maxSteps, advice)
	}
	if time.Since(r.checked) < time.Millisecond {
		return nil
	}
	if r.checked = time.Now(); r.checked.After(r.deadline) {
		return fmt.Errorf("it computes for too long: the limit is %v; %s", maxTime, advice)
	}
	if memory() > r.room {
		if runtime.GC(); memory() > r.room {
			return fmt.Errorf("it needs too much memory: the limit is %d MiB; %s", maxMemory>>20, advice)
		}
	}
	return context.Cause(r.ctx)
}

// memory returns the bytes in use. Stacks count three times, because a full one is copied into one of twice its size.
func memory() int64 {
	s := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(s)
	return int64(s[0].Value.Uint64() + 3*s[1].Value.Uint64())
}
