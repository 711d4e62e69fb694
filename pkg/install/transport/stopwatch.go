package transport

import (
	"context"
	"fmt"
	"io"
	"time"
)

// errTimeout is the cause of a context that ended because a hop or a command took too long.
type errTimeout struct{ limit time.Duration }

func (e errTimeout) Error() string { return fmt.Sprintf("no answer within %s", e.limit) }

// Timeout is the method of [net.Error].
func (e errTimeout) Timeout() bool { return true }

func (e errTimeout) Is(target error) bool { return target == context.DeadlineExceeded }

// stopwatch cancels a context after a time limit. The time does not count while it is paused.
type stopwatch struct {
	cancel context.CancelCauseFunc
	timer  *time.Timer
	limit  time.Duration
}

func newStopwatch(ctx context.Context, limit time.Duration) (context.Context, *stopwatch) {
	ctx, cancel := context.WithCancelCause(ctx)
	w := &stopwatch{cancel: cancel, limit: limit}
	w.timer = time.AfterFunc(limit, func() { cancel(errTimeout{limit}) })
	return ctx, w
}

func (w *stopwatch) close() {
	w.timer.Stop()
	w.cancel(nil)
}

// pause stops the time until resume is called. After that the full limit applies again.
func (w *stopwatch) pause() (resume func()) {
	w.timer.Stop()
	return w.restart
}

// restart lets the full limit apply again.
func (w *stopwatch) restart() { w.timer.Reset(w.limit) }

// watch returns a reader that restarts the time whenever it is read.
func (w *stopwatch) watch(r io.Reader) io.Reader {
	return &ctxReader{ctx: context.Background(), r: r, tell: func(int64) { w.restart() }}
}

// pausing is a Prompter that pauses the time limit while the user answers.
type pausing struct {
	prompter Prompter
	clock    *stopwatch
}

func (p pausing) Ask(ctx context.Context, q Question) (string, error) {
	if !mayAsk(ctx, q) {
		return "", ErrNotAnswered
	}
	defer p.clock.pause()()
	return p.prompter.Ask(ctx, q)
}
