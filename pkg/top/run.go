package top

import (
	"context"
	"io"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/gdamore/tcell/v2"
)

// Run shows the ensemble on the terminal until the user quits or ctx ends.
func Run(ctx context.Context, o Options) error {
	if err := o.complete(); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGHUP, syscall.SIGQUIT)
	defer stop()
	t, err := openTerminal(o.NoColor)
	if err != nil {
		return err
	}
	defer t.close() // also after a panic, whose text is printed later
	l := &loop{terminal: t, model: newModel(o, time.Now()), poller: newPoller(ctx, o.Servers), tick: time.NewTicker(o.Interval)}
	defer l.tick.Stop()
	return l.run(ctx)
}

// loop is the goroutine that changes the model.
type loop struct {
	terminal *terminal
	model    *model
	poller   *poller
	tick     *time.Ticker
}

// together is how long the answers of several servers are collected before they are drawn.
const together = 50 * time.Millisecond

func (l *loop) run(ctx context.Context) error {
	second := time.NewTicker(time.Second) // the clock, and for how long a server is silent
	defer second.Stop()
	var soon <-chan time.Time
	l.poller.tick(l.model)
	l.show()
	for {
		select {
		case <-ctx.Done():
			return nil
		case e, ok := <-l.terminal.events:
			if !ok {
				return nil
			}
			if end, err := l.handle(e); end || err != nil {
				return err
			}
			if len(l.terminal.events) == 0 { // a key that repeats must not queue up screens
				l.show()
			}
		case change := <-l.poller.results:
			change(l.model)
			if soon == nil {
				soon = time.After(together)
			}
		case <-l.tick.C:
			l.poller.tick(l.model)
		case <-soon:
			soon = nil
			l.show()
		case <-second.C:
			l.show()
		}
	}
}

func (l *loop) show() {
	width, height := l.terminal.screen.Size()
	l.terminal.draw(l.model.frame(width, height, time.Now()))
}

// handle does what an event of the terminal is for, and reports whether the user quits.
func (l *loop) handle(e tcell.Event) (end bool, err error) {
	switch e := e.(type) {
	case *tcell.EventResize:
		l.terminal.screen.Sync()
	case *tcell.EventError:
		return true, e
	case *tcell.EventKey:
		switch l.model.press(keyName(e), time.Now()) {
		case quit:
			return true, nil
		case suspend:
			return false, l.terminal.suspend()
		case redraw:
			l.terminal.screen.Sync()
		case interval:
			l.tick.Reset(l.model.Interval)
		}
		l.poller.askView(l.model) // the user waits for it
	}
	return false, nil
}

// Print writes the chosen view as text, n times, or until ctx ends if n is 0. Rates need two answers, so the first text
// comes after an interval.
func Print(ctx context.Context, w io.Writer, o Options, n, width int) error {
	if err := o.complete(); err != nil {
		return err
	}
	m, p := newModel(o, time.Now()), newPoller(ctx, o.Servers)
	tick := time.NewTicker(o.Interval)
	defer tick.Stop()
	p.tick(m)
	var late <-chan time.Time // a server that does not answer holds up the others no longer
	for shown := 0; n == 0 || shown < n; {
		due := false
		select {
		case <-ctx.Done():
			return nil
		case change := <-p.results:
			change(m)
			due = late != nil && !p.waits()
		case <-tick.C:
			p.tick(m)
			late = time.After(o.Interval * 3 / 4)
		case <-late:
			due = true
		}
		if !due {
			continue
		}
		late = nil
		text := strings.Join(m.page(width, time.Now()), "\n") + "\n"
		if shown++; shown > 1 {
			text = "\n" + text
		}
		if _, err := io.WriteString(w, text); err != nil {
			return err
		}
	}
	return nil
}
