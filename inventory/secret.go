package inventory

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/internal/secret"
	"github.com/zkctl/zkctl/pkg/textfile"
)

// maxSecret is the maximum size of a password in bytes, before it is decoded.
const maxSecret = 4096

const secretForms = "write {file: PATH}, {env: NAME} or {command: COMMAND}"

var variableName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// readOnce has the passwords from commands and pipes. A command may ask for a passphrase, and a pipe can be read only once.
var readOnce = struct {
	sync.Mutex
	values map[Secret]string
}{values: make(map[Secret]string)}

// Withhold removes the variables with passwords from the environment of this process, so that the programs that it starts do not
// get them. [Secret.Read] still finds them, and a password's command gets them.
func (a Auth) Withhold() {
	for _, s := range a.Secrets() {
		secret.Withhold(s.Env)
	}
}

// Secrets returns the references to all passwords that zkctl uses for a server: those of auth, of SSH and of sudo.
func (s Server) Secrets() []Secret {
	return append(s.Auth.Secrets(), lists.Filter([]Secret{s.SSH.Password, s.SSH.SudoPassword}, Secret.IsSet)...)
}

// Withhold is [Auth.Withhold] for all passwords of an inventory.
func (inv *Inventory) Withhold() {
	inv.Auth.Withhold()
	for _, ssh := range append(lists.Map(inv.Hosts, func(h Host) SSH { return h.SSH }), inv.SSH) {
		secret.Withhold(ssh.Password.Env)
		secret.Withhold(ssh.SudoPassword.Env)
	}
}

// IsSet reports whether s refers to a password.
func (s Secret) IsSet() bool { return s.File != "" || s.Env != "" || s.Command != "" }

// String tells where the password is, for messages.
func (s Secret) String() string {
	switch {
	case s.File != "":
		return "the file " + s.File
	case s.Env != "":
		return "the environment variable " + s.Env
	case s.Command != "":
		return fmt.Sprintf("the command %q", secret.Text(secret.Settings, s.Command))
	}
	return "no password"
}

// Read returns the password, without a line break at its end. A command runs once in a process, unless it fails. Errors
// never contain the password, or anything that a command has printed to its standard output.
func (s Secret) Read(ctx context.Context) (string, error) {
	readOnce.Lock()
	defer readOnce.Unlock()
	if value, ok := readOnce.values[s]; ok {
		return value, nil
	}
	raw, keep, err := s.fetch(ctx)
	if err != nil {
		return "", err
	}
	value := string(textfile.Decode(raw))
	if end := strings.IndexAny(value, "\r\n"); end >= 0 && strings.TrimSpace(value[end:]) == "" {
		value = value[:end]
	}
	switch {
	case len(raw) > maxSecret:
		return "", fmt.Errorf("%s has more than %d bytes, which is too much for a password", s, maxSecret)
	case strings.TrimSpace(value) == "":
		return "", fmt.Errorf("the password from %s is empty", s)
	case strings.ContainsAny(value, "\r\n"):
		return "", fmt.Errorf("the password from %s has several lines; keep only the line with the password", s)
	case !utf8.ValidString(value) || strings.ContainsFunc(value, unicode.IsControl):
		return "", fmt.Errorf("the password from %s has a control character or is not text in UTF-8", s)
	}
	if keep {
		readOnce.values[s] = value
	}
	return value, nil
}

// fetch returns the bytes of the password. keep is true if they cannot simply be read again. The caller holds
// the lock of readOnce.
func (s Secret) fetch(ctx context.Context) (raw []byte, keep bool, err error) {
	switch {
	case s.File != "":
		if raw, err = input.Password.Read(s.File, maxSecret); err != nil {
			return nil, false, fmt.Errorf("read a password: %w", err)
		}
		info, err := os.Stat(s.File)
		return raw, err != nil || !info.Mode().IsRegular(), nil
	case s.Env != "":
		value, set := secret.LookupEnv(s.Env)
		if !set {
			return nil, false, fmt.Errorf("environment variable %s is not set; set it to the password", s.Env)
		}
		return []byte(value), false, nil
	case s.Command != "":
		raw, err = s.run(ctx)
		return raw, true, err
	}
	return nil, false, errors.New("no password is named; " + secretForms)
}

// commandLimit leaves time to type a passphrase.
const commandLimit = 3 * time.Minute

// run returns the output of the command. The command gets no standard input, which may be data for zkctl. It can still
// ask for a passphrase on the terminal.
func (s Secret) run(ctx context.Context) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, commandLimit, fmt.Errorf("it did not end within %v", commandLimit))
	defer cancel()
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", s.Command)
	cmd.Dir, cmd.Env = s.Dir, secret.Environ()
	cmd.WaitDelay = time.Second // it may start an agent that keeps its output open
	out, complaint, err := limit.Output(cmd, maxSecret)
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return out, nil
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	said := strings.TrimSpace(string(complaint))
	if said = said[strings.LastIndexByte(said, '\n')+1:]; said == "" {
		return nil, fmt.Errorf("read a password: %s failed: %w", s, err)
	}
	for line := range strings.Lines(string(out)) {
		if line = strings.TrimSpace(line); line != "" {
			said = strings.ReplaceAll(said, line, secret.Masked)
		}
	}
	return nil, fmt.Errorf("read a password: %s failed: %w: %.300s", s, err, said)
}

// markSecrets marks the references to passwords in the tree of one file. Variables in them must not be expanded, because
// the inventory would then contain the password.
func markSecrets(root *node) {
	auth := root.get("auth")
	markHarmless(auth)
	refs := []*node{auth.get("servers").get("password"), auth.get("login").get("password")}
	if users := auth.get("users"); users != nil {
		hideUnknown(users)
		for _, u := range users.items {
			hideUnknown(u, "name", "password", "previousPassword")
			refs = append(refs, u.get("password"), u.get("previousPassword"))
		}
	}
	logins := []*node{root.get("ssh")}
	if hosts := root.get("hosts"); hosts != nil {
		logins = append(logins, lists.Map(hosts.items, func(h *node) *node { return h.get("ssh") })...)
	}
	for _, ssh := range logins {
		refs = append(refs, ssh.get("password"), ssh.get("sudoPassword"))
		hideMisspelled(ssh, "password", "sudoPassword")
	}
	hideUnknown(auth.get("servers"), "password", "kerberos", "open")
	hideUnknown(auth.get("login"), "user", "password", "service", "principal", "keytab")
	for _, choice := range []*node{auth.get("servers"), auth.get("login")} { // their keys exclude each other
		if choice != nil {
			choice.whole = true
		}
	}
	for _, ref := range refs {
		for _, n := range []*node{ref, ref.get("command"), ref.get("env")} {
			if n != nil {
				n.whole, n.raw = true, true
			}
		}
	}
}

// markHarmless marks the keys and values below n that messages may quote, also if their line has a password.
func markHarmless(n *node) {
	if n == nil {
		return
	}
	plain := []string{"superUser", "required", "name", "user", "path", "file", "kerberos", "open", "principal", "service", "keytab", "config"}
	keys := append([]string{"users", "servers", "acls", "acl", "login", "password", "previousPassword", "env", "command"}, plain...)
	for _, item := range n.items {
		markHarmless(item)
	}
	for _, p := range n.pairs {
		// A key without a value may be the rest of a password with a comma.
		p.key.harmless = p.value.kind != null && closest(p.key.text, keys) != ""
		p.value.harmless = slices.Contains(plain, p.key.text)
		for _, item := range p.value.items {
			item.harmless = p.key.text == "acl" && strings.Count(item.text, ":") >= 2
		}
		markHarmless(p.value)
	}
}

// hideUnknown keeps messages from showing text that may be a password in the wrong place: n itself if it is a string, and the
// strings under keys that are not known.
func hideUnknown(n *node, known ...string) {
	if n == nil {
		return
	}
	if n.kind == scalar {
		n.src.hidden = append(n.src.hidden, n.line)
	}
	for _, p := range n.pairs {
		if !slices.Contains(known, p.key.text) && p.value.kind == scalar {
			n.src.hidden = append(n.src.hidden, p.value.line)
		}
	}
}

// hideMisspelled keeps messages from showing the strings under keys that resemble those of passwords.
func hideMisspelled(n *node, keys ...string) {
	if n == nil {
		return
	}
	for _, p := range n.pairs {
		if like := closest(p.key.text, keys); like != "" && like != p.key.text && p.value.kind == scalar {
			n.src.hidden = append(n.src.hidden, p.value.line)
		}
	}
}

func (s *Secret) decodeTree(d *decoder, n *node, path string) {
	switch n.kind {
	case mapping:
		before := len(d.r.faults)
		d.mapping(n, path, reflect.ValueOf(s).Elem())
		switch {
		case len(d.r.faults) > before:
		case len(n.pairs) != 1:
			d.r.fault(n, secretForms, "%s must have exactly one of file, env and command", displayPath(path))
		case s.Env != "" && !variableName.MatchString(s.Env):
			d.r.fault(n.get("env"), "write only the name, without $", "env must be the name of an environment variable")
		}
	case scalar:
		if name := strings.TrimSuffix(strings.TrimPrefix(n.text, "${"), "}"); n.text == "${"+name+"}" && variableName.MatchString(name) {
			s.Env = name
			return
		}
		d.r.fault(n.src.at(n.line, n.col), secretForms, "%s must tell where the password is; the inventory cannot contain it", displayPath(path))
	default:
		d.r.fault(n, secretForms, "%s must tell where the password is", displayPath(path))
	}
}
