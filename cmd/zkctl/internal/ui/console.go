package ui

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/advice"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/parallel"
	"github.com/zkctl/zkctl/internal/tty"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/install/transport"
)

// Console shows the progress of a run on standard error: on a terminal one live line per host, in a pipe plain lines,
// with -o json events as JSON lines. It also asks the user questions.
type Console struct {
	mu     sync.Mutex
	out    io.Writer
	in     *os.File
	json   bool
	quiet  bool // see OnlySlow
	steps  runningSteps
	live   *liveLines // nil if the output is not a terminal
	screen Screen
	stop   func() // ends the goroutine that shows slow steps

	summary   summary
	inventory string // for advice
}

func NewConsole(env cmdutil.Environment, o Output) *Console {
	c := &Console{out: env.Stderr, in: env.Stdin, json: o == OutputJSON, screen: Screen{}, inventory: env.Inventory}
	f, ok := tty.Direct(env.Stderr).(*os.File)
	if !c.json && ok && term.IsTerminal(int(f.Fd())) && env.Getenv("TERM") != "dumb" {
		c.screen = Screen{Live: true, Color: env.Getenv("NO_COLOR") == "", Width: 80}
		if w, _, err := term.GetSize(int(f.Fd())); err == nil && w > 0 {
			c.screen.Width = w
		}
		c.live = &liveLines{out: env.Stderr, screen: c.screen, steps: &c.steps, state: make(map[string]liveLine)}
	}
	if !c.json {
		c.watch()
	}
	return c
}

// OnlySlow makes the console show only slow steps, as plain lines. It is for a command that prints its own output meanwhile.
func (c *Console) OnlySlow() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.quiet, c.live = true, nil
}

// watch shows slow steps every second, until stop is called.
func (c *Console) watch() {
	tick, ended := time.NewTicker(time.Second), make(chan struct{})
	c.stop = sync.OnceFunc(func() { tick.Stop(); close(ended) })
	go func() {
		for {
			select {
			case <-ended:
				return
			case now := <-tick.C:
				c.showSlow(now)
			}
		}
	}()
}

// showSlow shows for how long the slow steps have run.
func (c *Console) showSlow(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	slow := c.steps.due(now)
	if c.live != nil {
		c.live.tick(now)
		return
	}
	for _, s := range slow {
		e := s.begin
		e.What += s.progress(now)
		fmt.Fprintln(c.out, eventLine(e))
	}
}

// Report implements [install.Reporter].
func (c *Console) Report(e install.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.steps.report(e)
	switch {
	case c.quiet:
	case c.json:
		if text, err := json.Marshal(c.advised(e)); err == nil {
			fmt.Fprintf(c.out, "%s\n", text)
		}
	case c.live != nil:
		e = c.advised(c.summary.withoutReason(e))
		if c.live.report(e); c.summary.verbose && c.hasLine(e) && e.Kind != install.Note {
			c.live.note(e)
		}
	default:
		c.plain(c.advised(c.summary.withoutReason(e)))
	}
}

// advised completes the commands that an event suggests. An operator's command and its output stay as they are.
func (c *Console) advised(e install.Event) install.Event {
	if e.Kind == install.Note && !strings.HasPrefix(e.What, "| ") && !strings.HasPrefix(e.What, "$ ") {
		e.What = advice.Complete(e.What, c.inventory)
	}
	e.Error = advice.Complete(e.Error, c.inventory)
	return e
}

// hasLine reports whether an event is worth a line. That is so for the result of each step, but not for the start of most.
func (c *Console) hasLine(e install.Event) bool {
	switch {
	case e.Kind == install.Progress, e.Kind == install.Waiting, e.What == "":
		return false
	case e.Kind == install.Begin:
		return e.Phase == install.PhaseVerify || c.summary.verbose && (e.Phase == install.PhasePreflight || e.Phase == install.PhasePlan)
	}
	return true
}

// plain prints an event without a terminal.
func (c *Console) plain(e install.Event) {
	if c.hasLine(e) && !c.summary.count(e) {
		c.printChanges()
		fmt.Fprintln(c.out, eventLine(e))
	}
}

// failure returns the end of the line about a step that failed.
func failure(e install.Event) string {
	return strings.TrimSuffix(": FAILED: "+strings.ReplaceAll(e.Error, "\n", "; "), ": ")
}

func eventLine(e install.Event) string {
	line := fmt.Sprintf("%-9s ", e.Phase)
	if e.Host != "" {
		line += e.Host + ": "
	}
	switch e.Kind {
	case install.Failed:
		return line + e.What + failure(e)
	case install.Begin:
		return line + e.What + " ..."
	}
	return line + e.What
}

// During shows a step of a command that has no events, if it is slow. The caller calls end after it.
func (c *Console) During(phase install.Phase, host, what string) (end func()) {
	if c.json {
		return func() {}
	}
	c.Report(install.Event{Time: time.Now(), Phase: phase, Host: host, Kind: install.Begin, What: what})
	return func() { c.Report(install.Event{Time: time.Now(), Phase: phase, Host: host, Kind: install.Done}) }
}

// Close ends the live lines; their last state stays on the screen.
func (c *Console) Close() error {
	if c.stop != nil {
		c.stop()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.settle()
	return nil
}

// settle prints the counted changes and ends the live lines, so that other text can follow.
func (c *Console) settle() {
	c.printChanges()
	if c.live != nil {
		c.live.reset()
	}
}

// Say prints text below the progress.
func (c *Console) Say(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.json {
		return
	}
	c.settle()
	fmt.Fprint(c.out, advice.Complete(fmt.Sprintf(format, args...), c.inventory))
}

// liveLines shows one line per host and redraws them with each event, and every second while a step runs.
type liveLines struct {
	out    io.Writer
	screen Screen
	steps  *runningSteps
	hosts  []string
	state  map[string]liveLine // results of the last steps
	drawn  int
}

type liveLine struct {
	text     string
	progress string // shown after the text, also if that must be shortened
	tone     Tone
}

func (l *liveLines) report(e install.Event) {
	host := hostOf(e)
	l.hosts = lists.Add(l.hosts, host)
	text := string(e.Phase) + ": " + e.What
	switch {
	case e.Kind == install.Note:
		l.note(e)
		return
	case e.Kind == install.Done && e.What == "": // the result of the step before stays
	case e.Kind == install.Done:
		l.state[host] = liveLine{text: text, tone: ToneGood}
	case e.Kind == install.Failed:
		l.state[host] = liveLine{text: text + failure(e), tone: ToneBad}
	}
	l.draw(e.Time)
}

// tick updates the times of the steps that run.
func (l *liveLines) tick(now time.Time) {
	if slices.ContainsFunc(l.hosts, func(h string) bool { return l.steps.of(h) != nil }) {
		l.draw(now)
	}
}

// note prints a permanent line above the live ones.
func (l *liveLines) note(e install.Event) {
	l.erase()
	fmt.Fprintln(l.out, eventLine(e))
	l.draw(e.Time)
}

func (l *liveLines) erase() {
	if l.drawn > 0 {
		fmt.Fprintf(tty.Direct(l.out), "\x1b[%dA\x1b[J", l.drawn)
	}
	l.drawn = 0
}

func (l *liveLines) draw(now time.Time) {
	l.erase()
	width := 0
	for _, h := range l.hosts {
		width = max(width, utf8.RuneCountInString(h))
	}
	for _, h := range l.hosts {
		st, ok := l.state[h]
		if s := l.steps.of(h); s != nil {
			st = liveLine{text: string(s.begin.Phase) + ": " + s.begin.What, progress: s.progress(now)}
		} else if !ok {
			continue
		}
		line := fmt.Sprintf("%-*s  %s", width, h, PlainText(st.text))
		if room := l.screen.Width - utf8.RuneCountInString(st.progress); room > width+20 {
			line = shortened(line, room)
		}
		if line += st.progress; l.screen.Width > 4 {
			line = shortened(line, l.screen.Width)
		}
		fmt.Fprintln(l.out, l.screen.Paint(st.tone, line))
		l.drawn++
	}
}

// shortened cuts a line so that it is narrower than a screen.
func shortened(line string, width int) string {
	if r := []rune(line); len(r) >= width {
		return string(r[:width-4]) + "..."
	}
	return line
}

// reset leaves the lines on the screen, and continues below them with the steps that still run.
func (l *liveLines) reset() {
	l.drawn, l.state = 0, make(map[string]liveLine)
	l.hosts = slices.DeleteFunc(l.hosts, func(h string) bool { return l.steps.of(h) == nil })
}

// Interactive reports whether input and output are terminals.
func (c *Console) Interactive() bool {
	return c.in != nil && term.IsTerminal(int(c.in.Fd())) && tty.Is(c.out)
}

// Ask prints a question and reads one line, until ctx ends.
func (c *Console) Ask(ctx context.Context, question string) (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.settle()
	fmt.Fprint(c.out, question)
	return parallel.Await(ctx, func() (string, error) {
		line, err := bufio.NewReader(c.in).ReadString('\n')
		if errors.Is(err, io.EOF) && line != "" {
			err = nil
		}
		return strings.TrimSpace(line), err
	})
}

// Prompter returns a prompter for passwords and passphrases, nil without a terminal.
func (c *Console) Prompter(sameEverywhere bool) transport.Prompter {
	if !c.Interactive() {
		return nil
	}
	return transport.Remember(terminalPrompter{c}, sameEverywhere)
}

// TerminalPrompter returns a prompter for a command without a console, nil without a terminal.
func TerminalPrompter(env cmdutil.Environment) transport.Prompter {
	if c := (&Console{out: env.Stderr, in: env.Stdin}); c.Interactive() {
		return terminalPrompter{c}
	}
	return nil
}

type terminalPrompter struct{ c *Console }

// Ask implements [transport.Prompter].
func (p terminalPrompter) Ask(ctx context.Context, q transport.Question) (string, error) {
	if q.Echo {
		return p.c.Ask(ctx, q.Text+": ")
	}
	p.c.mu.Lock()
	defer p.c.mu.Unlock()
	p.c.settle()
	if q.Attempt > 1 {
		fmt.Fprintln(p.c.out, "That was not right; try again.")
	}
	fmt.Fprint(p.c.out, q.Text+": ")
	fd := int(p.c.in.Fd())
	before, err := term.GetState(fd)
	if err != nil {
		return "", err
	}
	text, err := parallel.Await(ctx, func() (string, error) {
		b, err := term.ReadPassword(fd)
		return string(b), err
	})
	fmt.Fprintln(p.c.out)
	if err != nil {
		return "", errors.Join(err, term.Restore(fd, before)) // the goroutine may still read, with echo off
	}
	return text, nil
}

// Stopwatch formats the time since a start.
func Stopwatch(since time.Time) string {
	return time.Since(since).Round(100 * time.Millisecond).String()
}
