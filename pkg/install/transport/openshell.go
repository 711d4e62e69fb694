package transport

import (
	"context"
	"io"
)

// An openShell is a script that gets its work on its standard input, and runs until that is closed.
type openShell struct {
	process  *process
	requests *io.PipeWriter
	group    string        // its process group
	asked    bool          // sudo asked for something other than the password
	gone     chan struct{} // closed when it has ended, and its output is read
	status   exitStatus    // valid after gone is closed
}

// openShell starts a script, and passes its outputs on. ctx limits only the start.
func (e *engine) openShell(ctx context.Context, cmd Command, hear, hearErr func([]byte)) (*openShell, error) {
	stdin, requests := io.Pipe()
	cmd.Stdin = stdin
	r, p, err := e.begin(ctx, cmd, ordinary, hear, hearErr)
	if err != nil {
		return nil, e.problem(cmd, err, "")
	}
	s := &openShell{process: p, requests: requests, gone: make(chan struct{})}
	go func() {
		s.status = r.drain(context.WithoutCancel(ctx), p, <-p.exit)
		p.hangup()
		close(s.gone)
		_ = stdin.Close()
	}()
	select {
	case <-r.started:
	case <-s.gone:
	case <-ctx.Done():
		p.hangup()
		return nil, e.problem(cmd, context.Cause(ctx), ifSilent(context.Cause(ctx)))
	}
	if !r.hasStarted() {
		_, err := e.result(cmd, r, s.status)
		return nil, err
	}
	s.group, s.asked = r.group(), r.dialog != nil && r.dialog.askedMore()
	return s, nil
}
