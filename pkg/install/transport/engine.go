package transport

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zkctl/zkctl/pkg/install/problem"
)

// A command runs in a script that first prints a random mark on standard output and standard error.
// Output before the mark comes from login shells and sudo. The command's input is sent only after the
// mark, so that sudo cannot read it as a password, and the command cannot read a password as input.

const (
	killGrace = 2 * time.Second  // between SIGTERM and SIGKILL
	killLimit = 10 * time.Second // limit for stopping a command
)

// The defaults of [Command.Patience].
const (
	readPatience  = 90 * time.Second
	briefPatience = time.Hour
	longPatience  = 24 * time.Hour
)

func (c Command) patience() time.Duration {
	switch {
	case c.Patience > 0:
		return c.Patience
	case c.Reads && c.Stdout == nil:
		return readPatience
	case c.Brief:
		return briefPatience
	}
	return longPatience
}

// ifSilent returns the remedy if a command has run out of patience.
func ifSilent(cause error) string {
	if _, ok := errors.AsType[errTimeout](cause); !ok {
		return ""
	}
	return "log in to the host, and look for a disk, a mount or a name server that does not answer"
}

// A starter starts scripts on a host.
type starter interface {
	// start runs a script with /bin/sh.
	start(ctx context.Context, script string, r rank) (*process, error)
}

// A process is a running script.
type process struct {
	stdin          io.WriteCloser
	stdout, stderr io.Reader
	exit           <-chan exitStatus // receives one value
	hangup         func()            // releases the process and its pipes; idempotent
	keep           func()            // call it if the process runs until the host is closed; may be nil
	conn           *connection       // nil on this machine
}

// exitStatus is the exit status of a process. If it is unknown, err says why.
type exitStatus struct {
	code   int
	signal string
	err    error
}

// An engine runs commands on a host as one user.
type engine struct {
	host    string
	starter starter
	sudo    *sudo   // nil to run as the login user
	keeper  *keeper // nil if each command has its own process
	fence   *fence  // may be nil
}

// run runs cmd until it ends. It stops the command if ctx ends first, or if it is silent for too long.
func (e *engine) run(ctx context.Context, cmd Command) (Result, error) {
	if err := cmp.Or(checkCommand(cmd), ctx.Err()); err != nil {
		return Result{}, e.problem(cmd, err, "")
	}
	ctx, cmd.clock = newStopwatch(ctx, cmd.patience())
	defer cmd.clock.close()
	if !cmd.Reads {
		cmd.fence = e.fence.script()
	}
	res, err := e.attempt(ctx, cmd)
	if errors.Is(err, errFenced) {
		e.fence.remove()
		cmd.fence = ""
		return e.attempt(ctx, cmd)
	}
	return res, err
}

// attempt sends cmd once. If it returns errFenced, it has not read the input of cmd.
func (e *engine) attempt(ctx context.Context, cmd Command) (Result, error) {
	if res, err := e.keeper.run(ctx, e, cmd); !errors.Is(err, errOwnSession) {
		return res, err
	}
	var hear func([]byte)
	if cmd.Stdout != nil {
		var cancel context.CancelCauseFunc
		ctx, cancel = context.WithCancelCause(ctx)
		defer cancel(nil)
		hear = func(b []byte) {
			if _, err := cmd.Stdout.Write(b); err != nil {
				cancel(err)
			}
		}
	}
	r, p, err := e.begin(ctx, cmd, cmd.rank(), hear, nil)
	if err != nil {
		return Result{}, e.problem(cmd, err, ifSilent(err))
	}
	defer p.hangup()
	status, err := r.wait(ctx, p)
	if err != nil {
		stopErr := r.settle(p)
		if stopErr == nil {
			stopErr = e.stop(ctx, r.group())
		}
		p.hangup()
		return Result{}, e.stopped(cmd, err, stopErr)
	}
	res, err := e.result(cmd, r, r.drain(ctx, p, status))
	if cmd.Stdout != nil {
		if res.Stdout = nil; err == nil && ctx.Err() != nil { // the last write failed
			err = e.problem(cmd, context.Cause(ctx), "")
		}
	}
	return res, err
}

// stopped returns the error of a command whose context has ended.
func (e *engine) stopped(cmd Command, cause, stopErr error) error {
	if stopErr != nil {
		return e.problem(cmd, fmt.Errorf("%w; the command may still run on the host: %w", cause, stopErr), ifSilent(cause))
	}
	return e.problem(cmd, fmt.Errorf("stopped: %w", cause), ifSilent(cause))
}

const runAgain = "run the command again; it continues where this one ended"

// result converts the exit status of a command to the result of Run.
func (e *engine) result(cmd Command, r *running, status exitStatus) (Result, error) {
	res := Result{Stdout: r.stdout.bytes(), Stderr: r.stderr.bytes(), ExitCode: status.code}
	switch {
	case status.err != nil:
		return res, e.problem(cmd, status.err, runAgain)
	case !r.hasStarted() && fenced(status.code, res.Stdout):
		return Result{}, errFenced
	case !r.hasStarted() && status.code == exitMerged:
		return Result{}, e.problem(cmd, errors.New("the login shell sends errors to its standard output"),
			"remove the line with exec 2>&1 from its start-up files, such as ~/.bashrc, or keep it to interactive shells")
	case !r.hasStarted() && r.dialog != nil:
		return Result{}, r.dialog.explain(status, res)
	case !r.hasStarted():
		said := lastLine(slices.Concat(res.Stdout, []byte("\n"), res.Stderr))
		return Result{}, e.problem(cmd, fmt.Errorf("the login shell did not run /bin/sh (exit status %d): %s", status.code, said),
			"check the user's shell on the host; nologin and restricted shells do not work")
	}
	return res, e.exitError(cmd, res, status.signal)
}

// exitError returns an [*ExitError] if a command has failed.
func (e *engine) exitError(cmd Command, res Result, signal string) error {
	if res.ExitCode == 0 && signal == "" {
		return nil
	}
	return &ExitError{Host: e.host, Command: cmd.name(), Code: res.ExitCode, Signal: signal, Stdout: res.Stdout, Stderr: res.Stderr}
}

func (e *engine) problem(cmd Command, err error, do string) error {
	if errors.Is(err, ErrConnectionLost) {
		do = "" // it has its own
	}
	return &problem.Problem{Op: cmd.name() + " on", On: e.host, Err: err, Do: do}
}

// stopScript terminates the process group $g, and kills it after killGrace. The kill of busybox does not know "--".
const stopScript = `kill -TERM -$g || exit 0; n=0
while kill -0 -$g && [ $n -lt 20 ]; do sleep 0.1 || sleep 1; n=$((n+1)); done; kill -KILL -$g; :`

// stop runs stopScript. It works even if ctx has ended.
func (e *engine) stop(ctx context.Context, group string) error {
	if group == "" || group == "0" || group == "1" {
		return nil
	}
	cmd := shell("stop the command", "g="+group+"; "+stopScript)
	ctx, cmd.clock = newStopwatch(context.WithValue(context.WithoutCancel(ctx), unattended{}, true), killLimit)
	defer cmd.clock.close()
	r, p, err := e.begin(ctx, cmd, urgent, nil, nil)
	if err != nil {
		return err
	}
	defer p.hangup()
	status, err := r.wait(ctx, p)
	if err != nil {
		return err
	}
	_, err = e.result(cmd, r, r.drain(ctx, p, status))
	return err
}

// unattended is the context key that marks the calls of stop, and the login of a second connection.
type unattended struct{}

// mayAsk reports whether the user may be asked q. In an unattended call, the user is not asked for a
// one-time code. Passwords are known by then.
func mayAsk(ctx context.Context, q Question) bool {
	return q.Kind != Challenge || ctx.Value(unattended{}) == nil
}

func checkCommand(cmd Command) error {
	if len(cmd.Argv) == 0 || cmd.Argv[0] == "" {
		return errors.New("no command given")
	}
	if strings.ContainsRune(strings.Join(cmd.Argv, ""), 0) {
		return errors.New("an argument holds a NUL byte")
	}
	for k, v := range cmd.Env {
		if !isVariable(k) || strings.ContainsRune(v, 0) {
			return fmt.Errorf("%q cannot be an environment variable", k)
		}
	}
	return nil
}

var isVariable = regexp.MustCompile(`^[A-Za-z_]\w*$`).MatchString

// name returns the command's name for messages.
func (c Command) name() string {
	return cmp.Or(c.op, Step(c.Argv))
}

// shell returns a command that runs a script. args are its $1, $2 and so on.
func shell(op, script string, args ...string) Command {
	return Command{Argv: append([]string{"/bin/sh", "-c", script, "sh"}, args...), op: op, Brief: true}
}

// reader is [shell] for a script that changes nothing.
func reader(op, script string, args ...string) Command {
	cmd := shell(op, script, args...)
	cmd.Reads = true
	return cmd
}

const searchPath = `PATH=$PATH:` + systemPath + `; export PATH; `

// script returns the script for a command: see the comment at the top of this file.
func (e *engine) script(cmd Command, mark string) string {
	var b strings.Builder
	fmt.Fprintf(&b, `read -r a b c d g e </proc/$$/stat; printf '%%s %%s\n' %s "$g"; printf '%%s\n' %[1]s >&2; `, mark)
	locale, clean, first := `LC_ALL=C; LANG=C; export LC_ALL LANG; `, QuoteAll(cleanShell(), "sh")+" ", ""
	if cmd.Login {
		locale, clean, first = `unset LC_ALL; `, "", asLogin
	}
	script := cmd.fence + b.String() + `umask 022; ` + searchPath + locale + cmd.line()
	if e.sudo != nil {
		// The option -p would replace the text of every question of PAM.
		script = searchPath + `LC_ALL=C; SUDO_PROMPT=` + promptOf(mark) + `; export LC_ALL SUDO_PROMPT; printf %s ` + Quote(sudoBegins(mark)) +
			` >&2; ` + lookFor("sudo") + `exec sudo -H -S -- /bin/sh -c ` + clean + Quote(script)
	}
	return first + `if [ /dev/stdout -ef /dev/stderr ]; then exit 48; fi; ` + script
}

// asLogin begins the script of a command that keeps the variables of the login.
const asLogin = ": login; "

// exitMerged is the exit status of a script whose two outputs are one.
const exitMerged = 48

// line returns shell commands that replace the shell with the command.
func (c Command) line() string {
	var b strings.Builder
	for _, k := range slices.Sorted(maps.Keys(c.Env)) {
		fmt.Fprintf(&b, "%s=%s; export %[1]s; ", k, Quote(c.Env[k]))
	}
	if c.Dir != "" {
		fmt.Fprintf(&b, "cd -- %s || exit 1; ", Quote(c.Dir))
	}
	return b.String() + lookFor(c.Argv[0]) + "exec " + QuoteAll(c.Argv...)
}

// lookFor returns shell commands that exit with status 127 unless a program is in PATH. The exec of dash reports a missing
// program as "Permission denied", with status 126, if PATH has a directory that the user may not search.
func lookFor(program string) string {
	if strings.Contains(program, "/") {
		return ""
	}
	return fmt.Sprintf(`command -v -- %s >/dev/null || { printf '%%s: not found\n' %[1]s >&2; exit 127; }; `, Quote(program))
}

func newMark() string { return "zkctl-" + rand.Text() }

// running reads the outputs of a process, writes its input, and detects when its script starts.
type running struct {
	mark           string
	clock          *stopwatch
	stdout, stderr output
	ended          chan struct{} // closed at the end of both outputs
	started        chan struct{} // closed after the mark was read from standard output
	pgid           atomic.Pointer[string]
	dialog         *dialog     // nil without sudo
	asked          chan prompt // questions of sudo
}

// begin starts a command, and the goroutines for its pipes. They end when the pipes are closed. The receivers of the
// outputs may be nil.
func (e *engine) begin(ctx context.Context, cmd Command, rank rank, hear, hearErr func([]byte)) (*running, *process, error) {
	r := &running{mark: newMark(), clock: cmd.clock, stdout: output{to: hear, clock: cmd.clock}, stderr: output{to: hearErr, clock: cmd.clock},
		started: make(chan struct{}), ended: make(chan struct{}), asked: make(chan prompt, 1)}
	if e.sudo != nil {
		r.dialog = &dialog{sudo: e.sudo, mark: r.mark}
	}
	p, err := e.starter.start(ctx, e.script(cmd, r.mark), rank)
	if err != nil {
		return nil, nil, err
	}
	var readers sync.WaitGroup
	readers.Go(func() { r.stdout.follow(p.stdout, r.sawOut) })
	readers.Go(func() { r.stderr.follow(p.stderr, r.sawErr) })
	go func() { readers.Wait(); close(r.ended) }()
	go r.feed(ctx, p.stdin, cmd.Stdin) // not waited for: stdin may block in its own Read
	return r, p, nil
}

// feed answers sudo's questions. After the script has started, it sends the input.
func (r *running) feed(ctx context.Context, to io.WriteCloser, stdin io.Reader) {
	defer to.Close()
	for {
		select {
		case <-r.started:
			if stdin != nil {
				_, _ = io.Copy(to, r.clock.watch(stdin)) // a command may end before it has read everything
			}
			return
		case q := <-r.asked:
			resume := r.clock.pause()
			answer, err := r.dialog.answer(ctx, q)
			resume()
			if err != nil {
				return // this closes the input, so sudo gives up
			}
			_, _ = io.WriteString(to, answer+"\n") // if sudo is gone, the outputs end
		case <-r.ended:
			return
		}
	}
}

// sawOut looks for the mark in standard output and returns the output after it.
func (r *running) sawOut(b []byte) []byte {
	i := bytes.Index(b, []byte(r.mark+" "))
	if i < 0 {
		return nil
	}
	line, rest, ok := bytes.Cut(b[i:], []byte("\n"))
	if !ok {
		return nil
	}
	group := string(bytes.TrimSpace(line[len(r.mark):]))
	if strings.Trim(group, "0123456789") == "" {
		r.pgid.Store(&group)
	}
	close(r.started)
	return append([]byte{}, rest...)
}

// sawErr looks for the mark and for sudo's questions in standard error.
func (r *running) sawErr(b []byte) []byte {
	if i := bytes.Index(b, []byte(r.mark+"\n")); i >= 0 {
		return append([]byte{}, b[i+len(r.mark)+1:]...)
	}
	if r.dialog != nil {
		r.listen(b, false)
		n := len(b)
		time.AfterFunc(questionIdle, func() {
			r.stderr.mu.Lock()
			defer r.stderr.mu.Unlock()
			if !r.stderr.clean && len(r.stderr.buf) == n {
				r.listen(r.stderr.buf, true)
			}
		})
	}
	return nil
}

// listen looks for a question of sudo and passes it to feed. The caller holds the lock of standard error.
func (r *running) listen(said []byte, idle bool) {
	if q, ok := r.dialog.next(said, idle); ok {
		select {
		case r.asked <- q:
		default: // sudo never asks again before it was answered
		}
	}
}

func (r *running) hasStarted() bool { return isClosed(r.started) }

func (r *running) group() string {
	if g := r.pgid.Load(); g != nil {
		return *g
	}
	return ""
}

// wait waits until the process or ctx ends.
func (r *running) wait(ctx context.Context, p *process) (exitStatus, error) {
	select {
	case s := <-p.exit:
		return s, nil
	case <-ctx.Done():
		return exitStatus{}, context.Cause(ctx)
	}
}

// settle waits until the script has printed its process group. Without the group the command could not be stopped.
func (r *running) settle(p *process) error {
	select {
	case <-r.started:
	case <-p.exit:
	case <-time.After(killLimit):
		return fmt.Errorf("the host did not report the process within %s", killLimit)
	}
	return nil
}

// output collects one output of a process.
type output struct {
	mu    sync.Mutex
	buf   []byte
	clean bool         // after the mark: buf contains only output of the command
	to    func([]byte) // receives this output instead of buf; may be nil
	clock *stopwatch   // restarted by the output of the command
	steps atomic.Int64 // odd while a chunk is processed
}

// follow reads src until its end. It passes all output to find until that returns the part after the mark.
func (o *output) follow(src io.Reader, find func([]byte) []byte) {
	chunk := make([]byte, 32<<10)
	for {
		n, err := src.Read(chunk)
		if n > 0 {
			o.steps.Add(1)
			o.add(chunk[:n], find)
			o.steps.Add(1)
		}
		if err != nil {
			return
		}
	}
}

func (o *output) add(b []byte, find func([]byte) []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.clean {
		defer o.clock.pause()() // the receiver may be slow
	}
	if o.clean && o.to != nil {
		o.to(b)
		return
	}
	o.buf = append(o.buf, b...)
	if o.clean {
		return
	}
	if rest := find(o.buf); rest != nil {
		o.buf, o.clean = rest, true
		if o.to != nil {
			o.to(rest)
		}
	}
}

func (o *output) bytes() []byte {
	o.mu.Lock()
	defer o.mu.Unlock()
	return append([]byte(nil), o.buf...)
}
