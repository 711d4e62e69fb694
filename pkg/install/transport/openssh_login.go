package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/zkctl/zkctl/internal/askpass"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// personLimit is how long a login may take after a question, as for a touch or an approval on a phone.
const personLimit = 2 * time.Minute

// An sshLogin is one run of ssh, which goes into the background as a master when it has logged in.
type sshLogin struct {
	sshCall
	ms       *masters
	dir      string // with its sockets and its messages
	old      bool   // before OpenSSH 8.5, ssh prefers the terminal, and does not mark the questions of a host
	clock    *stopwatch
	prompter Prompter // may be nil

	mu        sync.Mutex
	hasPerson bool
	last      map[string]Question // by text
}

// socketDir creates a private directory. Its path is short enough for a socket, and has nothing that ssh would expand.
func socketDir() (string, error) {
	parent := os.TempDir()
	if !regexp.MustCompile(`^/[\w/.-]{0,54}$`).MatchString(parent) {
		parent = "/tmp"
	}
	return os.MkdirTemp(parent, "zkctl-ssh-")
}

var oldOpenSSH = regexp.MustCompile(`OpenSSH_([1-7]\.|8\.[0-4])`)

func (ms *masters) logIn(ctx context.Context, call sshCall, route []string) (m *master, err error) {
	l := &sshLogin{sshCall: call, ms: ms, last: make(map[string]Question)}
	if l.dir, err = socketDir(); err != nil {
		return nil, &problem.Problem{Op: "connect", On: call.Name, Err: err, Do: "set $TMPDIR to a directory in which you can write"}
	}
	version, _ := sshVersion(ctx, ms.opts.ssh) // a wrapper may not have one
	prompter, end := ms.trials.prompter(call.Password, LoginPassword, ms.opts.Prompter)
	l.old, l.prompter, m = oldOpenSSH.MatchString(version), prompter, call.master(filepath.Join(l.dir, "m"))
	if err = l.run(ctx, m.socket, route); err == nil {
		if m.own, err = m.connect(); err != nil {
			err = &problem.Problem{Op: "connect", On: call.Name, Err: fmt.Errorf("ssh has left no control master: %w", err), Do: "check that the ssh in PATH passes its options on to OpenSSH"}
		}
	}
	if failed := end(err); failed != nil {
		err = failed.problem("log in to", call.Name, fmt.Errorf("%w for %s", ErrAuth, call.settings.Get("user")))
	}
	if err != nil {
		_ = os.RemoveAll(l.dir) // the other error says more
		return nil, err
	}
	ms.atClose(func() { m.stop(); _ = os.RemoveAll(l.dir) })
	return m, nil
}

func (l *sshLogin) options(socket string) []string {
	o := l.ms.opts
	every := max(o.KeepAlive/time.Second, 1)
	options := []string{"ControlMaster=yes", "ControlPath=" + socket, "ControlPersist=10", "ClearAllForwardings=yes", "PermitLocalCommand=no", "LogLevel=INFO",
		fmt.Sprintf("ServerAliveInterval=%d", every), fmt.Sprintf("ServerAliveCountMax=%d", max(o.Patience/time.Second/every, 1))}
	if policy := l.settings.Get("stricthostkeychecking"); policy == "ask" { // resolve may have set it
		if o.AcceptNewHostKeys {
			policy = "accept-new"
		}
		options = append(options, "StrictHostKeyChecking="+policy)
	}
	if o.Askpass == "" {
		options = append(options, "BatchMode=yes")
	}
	return append(lists.Flat(options, func(option string) []string { return []string{"-o", option} }), "-f", "-N", "-T", "--", l.Address)
}

// run returns when ssh has logged in. A ProxyCommand keeps the terminal, and ignores Ctrl-C: see [proxyCommand.open].
func (l *sshLogin) run(ctx context.Context, socket string, route []string) error {
	ctx, l.clock = newStopwatch(ctx, l.ConnectTimeout)
	defer l.clock.close()
	if l.needsToken() {
		l.answer(ctx, askpass.Question{Notice: true})
	}
	log, err := os.Create(filepath.Join(l.dir, "log")) // the master would keep a pipe open
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }() // only ssh writes to it
	cmd := exec.CommandContext(ctx, "/bin/sh", slices.Concat([]string{"-c", `trap "" INT; exec "$0" "$@"`, l.ms.opts.ssh}, route, l.args, l.options(socket))...)
	cmd.Stderr, cmd.SysProcAttr = log, &syscall.SysProcAttr{Setsid: l.old}
	if program := l.ms.opts.Askpass; program != "" {
		helper, stop, err := askpass.Serve(l.dir, program, func(q askpass.Question) (string, bool) { return l.answer(ctx, q) })
		if err != nil {
			return &problem.Problem{Op: "connect", On: l.Name, Err: err}
		}
		defer stop() // after ssh has ended, which would otherwise send an empty password
		if cmd.Env = append(os.Environ(), "SSH_ASKPASS="+helper, "SSH_ASKPASS_REQUIRE=force"); l.old && os.Getenv("DISPLAY") == "" {
			cmd.Env = append(cmd.Env, "DISPLAY=none")
		}
	}
	if err := cmd.Run(); err != nil {
		return l.failure(context.Cause(ctx), err)
	}
	return nil
}

// needsToken reports whether ssh may use a hardware token without an agent. It does not wait for its turn to ask for a touch.
func (l *sshLogin) needsToken() bool {
	return slices.ContainsFunc(l.settings["identityfile"], func(file string) bool {
		key, err := readPublicKey(expandHome(file, l.ms.opts.Home) + ".pub")
		return err == nil && strings.HasPrefix(key.Type(), "sk-")
	})
}

func (l *sshLogin) said() string {
	text, _ := limit.ReadFile(filepath.Join(l.dir, "log"), limit.SSH) // it only adds to an error
	return string(text)
}

// failure returns the error of a login. cause is why zkctl has ended it, or nil.
func (l *sshLogin) failure(cause, exit error) error {
	said, end := l.said(), &tail{}
	if text := noLogins.FindString(said); text != "" {
		return notYet(l.Name, text)
	}
	_, _ = io.WriteString(end, strings.ReplaceAll(said, "@@@", ""))
	p := &problem.Problem{Op: "log in to", On: l.Name, Err: cause, Do: l.byHand()}
	switch {
	case errors.As(cause, new(errTimeout)):
		p.Do += "; if a login needs longer, set ssh.connectTimeout in the inventory"
	case cause != nil:
	case strings.Contains(said, "REVOKED HOST KEY"), strings.Contains(said, "revoked by file"):
		p.Err = ErrHostKeyRevoked
	case strings.Contains(said, "HOST IDENTIFICATION HAS CHANGED"):
		p.Err = ErrHostKeyChanged
	case strings.Contains(said, "Host key verification failed"):
		p.Err = ErrHostKeyUnknown
	case strings.Contains(said, "Permission denied ("), strings.Contains(said, "Too many authentication failures"):
		p.Err = ErrAuth
	case strings.Contains(said, "Connection closed by") && !strings.Contains(said, "forwarding"): // PAM has refused the account
		p.Err = refusal{fmt.Errorf("ssh: %w", exit)}
	default:
		p.Err = fmt.Errorf("ssh: %w", exit)
	}
	if errors.Is(p.Err, ErrHostKeyUnknown) {
		p.Do = "compare the fingerprint and log in once with ssh, or accept new keys with --accept-new-host-keys"
	}
	if end.String() != "" {
		p.Err = fmt.Errorf("%w: %s", p.Err, end)
	}
	return p
}

// answer answers a question of ssh. From its first one to its end, a login has the user to itself. If there is no answer, it
// ends the login and returns false.
func (l *sshLogin) answer(ctx context.Context, asked askpass.Question) (string, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.clock.timer.Stop()
	defer l.clock.timer.Reset(max(personLimit, l.ConnectTimeout))
	if !l.hasPerson {
		select {
		case l.ms.person <- struct{}{}:
			l.hasPerson = true
			context.AfterFunc(ctx, func() { <-l.ms.person })
		case <-ctx.Done():
			return "", false
		}
	}
	if asked.Notice {
		return "", true
	}
	answer, err := l.ask(ctx, asked.Text)
	if err != nil {
		l.clock.cancel(err)
	}
	return answer, err == nil
}

func (l *sshLogin) ask(ctx context.Context, text string) (_ string, err error) {
	if about, _, ok := strings.Cut(text, "Are you sure you want to continue connecting"); ok {
		return "", fmt.Errorf("%w: %s", ErrHostKeyUnknown, oneLine(about))
	}
	if noLogins.MatchString(l.said()) {
		return "", errGone
	}
	q := l.question(text)
	if q.Attempt, q.refused = l.last[q.Text].Attempt+1, l.last[q.Text].refused; l.prompter == nil || !mayAsk(ctx, q) {
		err = ErrNotAnswered
	} else {
		q.refused, err = l.prompter.Ask(ctx, q)
	}
	if l.last[q.Text] = q; q.Kind == Passphrase && errors.Is(err, ErrNotAnswered) {
		return "", nil // ssh goes on with its next key
	} else if err != nil {
		return "", fmt.Errorf("%w: ssh asks for %q: %w", ErrAuth, q.Text, err)
	}
	return q.refused, nil
}

var passphraseOf = regexp.MustCompile(`^Enter passphrase for key '(.*)': $`)

// question finds out what ssh asks for. The ssh of a ProxyCommand may ask too, and must not get the password for this host.
func (l *sshLogin) question(text string) Question {
	if m := passphraseOf.FindStringSubmatch(text); m != nil && !l.old {
		return Question{Kind: Passphrase, File: m[1], Text: "passphrase of " + oneLine(m[1])}
	}
	user := l.settings.Get("user")
	account := user + "@" + cmp.Or(l.settings.Get("hostkeyalias"), l.settings.Get("hostname"))
	text, ofHost := strings.CutPrefix(text, "("+account+") ")
	ofHost = ofHost || l.old && !l.settings.Has("proxycommand") && !l.settings.Has("proxyjump")
	if text == account+"'s password: " || ofHost && onlyPassword(lastLine([]byte(text))) {
		return Question{Kind: LoginPassword, User: user, Host: l.Name, Text: fmt.Sprintf("password of %s on %s", user, l.Name)}
	}
	return Question{Kind: Challenge, User: user, Host: l.Name, Text: fmt.Sprintf("%s (%s on %s)", question(text), user, l.Name)}
}
