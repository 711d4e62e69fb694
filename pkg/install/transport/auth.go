package transport

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/input"
	"github.com/zkctl/zkctl/internal/limit"
	"github.com/zkctl/zkctl/internal/lists"
	"github.com/zkctl/zkctl/pkg/install/problem"
)

// maxAsk is the default of NumberOfPasswordPrompts: how often the user is asked for a password or passphrase.
const maxAsk = 3

// login is one attempt to log in at one hop. It records what was tried, for the error message.
type login struct {
	ctx      context.Context
	hop      *hop
	prompter Prompter // may be nil; the hop's timeout is paused while the user is asked
	conn     *watchedConn
	clock    *stopwatch
	turn     *sync.RWMutex // held while an agent signs
	tried    []string      // for the error message
	kerberos bool          // the host accepts Kerberos tickets

	agentRefused bool   // to sign with a key that the host accepts
	closed       string // see noLogins
}

func (l *login) note(format string, args ...any) {
	l.tried = append(l.tried, fmt.Sprintf(format, args...))
}

// errGone ends a login when the connection is lost, so that the user is not asked for more passwords.
var errGone = errors.New("the host closed the connection")

// config sets the authentication methods in the order of the ssh config. The default order is that of ssh: keys of the
// agent and from files, then keyboard-interactive, then the password.
func (l *login) config(cfg *ssh.ClientConfig) {
	signers := l.signers()
	cfg.BannerCallback = func(text string) error { l.hear(text); return nil } // root may still get in
	for _, m := range l.hop.methods {
		switch {
		case m == "publickey":
			cfg.Auth = append(cfg.Auth, publicKeys(signers))
		case l.prompter == nil:
		case m == "keyboard-interactive":
			cfg.Auth = append(cfg.Auth, ssh.RetryableAuthMethod(ssh.KeyboardInteractive(l.challenge(m)), l.hop.prompts))
		case m == "password":
			cfg.Auth = append(cfg.Auth, ssh.RetryableAuthMethod(ssh.PasswordCallback(l.password(m)), l.hop.prompts))
		}
	}
	// If a key cannot sign (wrong passphrase, or the agent refuses), continue with the next one, as ssh does.
	from := 0
	cfg.AuthCallback = func(ctx *ssh.ClientAuthContext) (ssh.AuthMethod, error) {
		if err := l.ctx.Err(); err != nil {
			return nil, err
		}
		if err := l.conn.err(); err != nil {
			return nil, fmt.Errorf("%w: %w", errGone, err)
		}
		if l.closed != "" && slices.Contains(ctx.TriedMethods, "keyboard-interactive") {
			return nil, errGone
		}
		l.kerberos = l.kerberos || slices.Contains(ctx.AllowedMethods, "gssapi-with-mic")
		for i := len(signers) - 1; i >= from; i-- {
			if signers[i].spent && i+1 < len(signers) && slices.Contains(ctx.AllowedMethods, "publickey") {
				from = i + 1
				return publicKeys(signers[from:]), nil
			}
		}
		return nil, nil
	}
}

func publicKeys(keys []*keySigner) ssh.AuthMethod {
	return ssh.PublicKeys(lists.Map(keys, func(k *keySigner) ssh.Signer { return k })...)
}

// signers returns the keys to offer, in ssh's order: certificates named in the config, keys of the agent, starting with
// those that also have a file, and then keys from files. A certificate beside a key file comes before its key.
func (l *login) signers() []*keySigner {
	files := l.identities()
	var held []*keySigner
	for _, s := range l.agentKeys() {
		held = append(held, &keySigner{login: l, pub: s.PublicKey(), what: "key of the agent", inner: s, held: true})
	}
	all := slices.Concat(held, files)
	var offer, others, last []*keySigner
	for _, c := range l.hop.certificates {
		offer = append(offer, l.certified(c.path, true, all)...)
	}
	for _, f := range files {
		if len(l.hop.certificates) == 0 {
			last = append(last, l.certified(f.file+"-cert.pub", false, all)...)
		}
		if _, ok := f.pub.(*ssh.Certificate); ok && f.inner == nil { // IdentityFile names a certificate
			last = append(last, l.certified(f.file, true, all)...)
			continue
		}
		last = append(last, f)
	}
	for _, k := range held {
		switch {
		case slices.ContainsFunc(last, k.same):
			offer = append(offer, k)
		case !l.hop.identitiesOnly:
			others = append(others, k)
		}
	}
	var once []*keySigner
	for _, k := range slices.Concat(offer, others, last) {
		if !slices.ContainsFunc(once, k.same) {
			once = append(once, k)
		}
	}
	return once
}

func (k *keySigner) same(other *keySigner) bool {
	return k.pub != nil && other.pub != nil && sameKey(k.pub, other.pub)
}

// certified returns the certificate in a file together with its key. It returns nothing if one of them is missing.
func (l *login) certified(file string, named bool, keys []*keySigner) []*keySigner {
	pub, err := readPublicKey(file)
	if errors.Is(err, fs.ErrNotExist) && !named {
		return nil
	}
	cert, ok := pub.(*ssh.Certificate)
	if err == nil && (!ok || cert.CertType != ssh.UserCert) {
		err = errors.New("it is not a user certificate")
	}
	if err != nil {
		l.note("%s: %v", file, err)
		return nil
	}
	l.doubt(file, cert)
	known := lists.First(keys, func(k *keySigner) bool { return k.pub != nil && sameKey(k.pub, cert.Key) })
	locked := lists.First(keys, func(k *keySigner) bool { return k.pub == nil && k.file+"-cert.pub" == file }) // the old PEM format also encrypts the public key
	if k := cmp.Or(known, locked); k != nil {
		return []*keySigner{{login: l, what: file, file: k.file, pub: cert, key: k}}
	}
	l.note("%s: its private key is neither in a file nor in the agent", file)
	return nil
}

// doubt notes reasons why the host will probably reject a certificate.
func (l *login) doubt(file string, cert *ssh.Certificate) {
	now := uint64(time.Now().Unix())
	switch {
	case cert.ValidBefore != ssh.CertTimeInfinity && now >= cert.ValidBefore:
		l.note("%s: the certificate expired at %s", file, humanize.Time(time.Unix(int64(cert.ValidBefore), 0)))
	case now < cert.ValidAfter:
		l.note("%s: the certificate is not valid before %s", file, humanize.Time(time.Unix(int64(cert.ValidAfter), 0)))
	case len(cert.ValidPrincipals) > 0 && !slices.Contains(cert.ValidPrincipals, l.hop.user):
		l.note("%s: the certificate is for %s", file, strings.Join(cert.ValidPrincipals, ", "))
	}
}

// readPublicKey reads a public key or certificate in the format of ssh-keygen.
func readPublicKey(file string) (ssh.PublicKey, error) {
	lines, _, err := readLines(file)
	if err != nil {
		return nil, err
	}
	pub, _, _, _, err := ssh.ParseAuthorizedKey([]byte(strings.Join(lines, "\n")))
	return pub, err
}

func sameKey(a, b ssh.PublicKey) bool { return string(a.Marshal()) == string(b.Marshal()) }

func (l *login) agentKeys() []ssh.Signer {
	if l.hop.agentSocket == "" {
		return nil
	}
	resume := l.clock.pause() // an agent that waits for the user does not answer other requests
	l.turn.RLock()
	defer l.turn.RUnlock()
	resume()
	conn, err := (&net.Dialer{Timeout: l.hop.timeout}).DialContext(l.ctx, "unix", l.hop.agentSocket)
	if err != nil {
		l.note("agent: %v", err)
		return nil
	}
	context.AfterFunc(l.ctx, func() { _ = conn.Close() }) // after the login, or if the agent hangs
	signers, err := agent.NewClient(conn).Signers()
	if err != nil {
		l.note("agent: %v", err)
	}
	return signers
}

// identities reads the key files: those that are configured, and ssh's default ones.
func (l *login) identities() []*keySigner {
	var keys []*keySigner
	for _, id := range l.hop.identities {
		k, err := l.identity(id.path)
		switch {
		case errors.Is(err, fs.ErrNotExist) && !id.named:
		case err != nil:
			l.note("%s: %v", id.path, err)
		default:
			keys = append(keys, k)
		}
	}
	return keys
}

func (l *login) identity(file string) (*keySigner, error) {
	k := &keySigner{login: l, file: file, what: file}
	if pub, err := readPublicKey(file + ".pub"); err == nil {
		k.pub = pub
	}
	data, err := input.Keys.Read(file, limit.Keys)
	if err != nil {
		if k.pub != nil && errors.Is(err, fs.ErrNotExist) {
			k.what += ".pub"
			return k, nil // it can still select a key of the agent
		}
		return nil, err
	}
	signer, err := ssh.ParsePrivateKey(data)
	var locked *ssh.PassphraseMissingError
	switch {
	case err == nil:
		k.inner, k.pub = signer, signer.PublicKey()
	case errors.As(err, &locked):
		k.pem = data
		if locked.PublicKey != nil {
			k.pub = locked.PublicKey
		}
	default:
		if pub, perr := readPublicKey(file); perr == nil {
			k.pub = pub // IdentityFile may name a public key to select a key of the agent
			return k, nil
		}
		if k.pub == nil {
			return nil, err
		}
		// Such as the key of a security token; the agent may hold it.
		k.failed = fmt.Errorf("zkctl cannot read this private key, and ssh-agent does not hold it: %w", err)
	}
	return k, nil
}

// keySigner is a key to offer. A key with a passphrase is decrypted only after the host has accepted the public key.
// For the old PEM format without a .pub file this is not possible: such a key is decrypted when it is offered.
type keySigner struct {
	login  *login
	what   string // for messages
	file   string
	pub    ssh.PublicKey // nil until decrypted
	inner  ssh.Signer    // nil until decrypted
	held   bool          // the agent has the key
	pem    []byte        // the encrypted file
	failed error         // why it could not be decrypted
	key    *keySigner    // for a certificate in a file: the key that signs
	spent  bool          // it could not sign, and is not offered again
}

var _ ssh.AlgorithmSigner = (*keySigner)(nil)

// PublicKey returns the key to offer. It decrypts the file if the public key is unknown.
func (k *keySigner) PublicKey() ssh.PublicKey {
	if k.pub == nil {
		if err := k.unlock(); err != nil {
			k.spent = true
			return noKey{}
		}
	}
	return k.pub
}

// Sign implements [ssh.Signer].
func (k *keySigner) Sign(rand io.Reader, data []byte) (*ssh.Signature, error) {
	return k.SignWithAlgorithm(rand, data, "")
}

// SignWithAlgorithm implements [ssh.AlgorithmSigner]. It is called after the host has accepted the public key.
func (k *keySigner) SignWithAlgorithm(rand io.Reader, data []byte, algorithm string) (*ssh.Signature, error) {
	sig, err := k.sign(rand, data, algorithm)
	if err != nil {
		k.spent, k.login.agentRefused = true, k.login.agentRefused || k.held
		k.login.note("%s: %v", k.what, err)
	}
	return sig, err
}

func (k *keySigner) sign(rand io.Reader, data []byte, algorithm string) (*ssh.Signature, error) {
	if k.key != nil {
		return k.key.sign(rand, data, algorithm)
	}
	if err := k.unlock(); err != nil {
		return nil, err
	}
	if k.held { // the user may have to confirm this or touch a token, so sign for one host at a time
		defer k.login.clock.pause()()
		k.login.turn.Lock()
		defer k.login.turn.Unlock()
	}
	if as, ok := k.inner.(ssh.AlgorithmSigner); ok {
		return as.SignWithAlgorithm(rand, data, algorithm)
	}
	return k.inner.Sign(rand, data)
}

func (k *keySigner) unlock() error {
	if k.inner == nil && k.failed == nil {
		k.failed = k.open()
	}
	return k.failed
}

func (k *keySigner) open() error {
	if k.pem == nil {
		return errors.New("there is only a public key")
	}
	if k.login.prompter == nil {
		return fmt.Errorf("it needs a passphrase: %w", ErrNotAnswered)
	}
	last := ""
	for attempt := 1; attempt <= k.login.hop.prompts; attempt++ {
		phrase, err := k.login.prompter.Ask(k.login.ctx, Question{Kind: Passphrase, File: k.file,
			Text: "passphrase of " + k.file, Attempt: attempt, refused: last})
		if err != nil {
			return err
		}
		last = phrase
		signer, err := ssh.ParsePrivateKeyWithPassphrase(k.pem, []byte(phrase))
		if err == nil {
			k.inner, k.pub = signer, signer.PublicKey()
			return nil
		}
	}
	return errors.New("wrong passphrase")
}

// noKey replaces a key that could not be decrypted. No host accepts it.
type noKey struct{}

func (noKey) Type() string                        { return "none@zkctl" }
func (noKey) Marshal() []byte                     { return ssh.Marshal(struct{ Type string }{"none@zkctl"}) }
func (noKey) Verify([]byte, *ssh.Signature) error { return errors.New("no key") }
func (noKey) CryptoPublicKey() crypto.PublicKey   { return nil }

// password returns a function that asks for the password. It is called again if the host rejects the password.
func (l *login) password(method string) func() (string, error) {
	q := Question{Kind: LoginPassword, User: l.hop.user, Host: l.hop.on, Text: fmt.Sprintf("password of %s on %s", l.hop.user, l.hop.on)}
	return func() (_ string, err error) {
		q.Attempt++
		q.refused, err = l.ask(method, q)
		return q.refused, err
	}
}

func (l *login) ask(method string, q Question) (string, error) {
	if l.closed != "" && q.Attempt > 1 {
		return "", errGone
	}
	answer, err := l.prompter.Ask(l.ctx, q)
	if err != nil {
		l.note("%s: %v", method, err)
	}
	return answer, err
}

// challenge returns the callback for keyboard-interactive. Most hosts use it to ask for the password.
func (l *login) challenge(method string) ssh.KeyboardInteractiveChallenge {
	password := l.password(method)
	return func(_, instruction string, questions []string, echos []bool) (answers []string, err error) {
		l.hear(instruction + "\n" + strings.Join(questions, "\n"))
		answers = make([]string, len(questions))
		for i := 0; i < len(questions) && err == nil; i++ {
			text := strings.TrimRight(oneLine(questions[i]), ": ")
			if len(questions) == 1 && !echos[i] && onlyPassword(lastLine([]byte(questions[i]))) {
				answers[i], err = password()
			} else {
				answers[i], err = l.ask(method, Question{Kind: Challenge, User: l.hop.user, Host: l.hop.on, Echo: echos[i], Attempt: 1,
					Text: fmt.Sprintf("%s (%s on %s)", text, l.hop.user, l.hop.on)})
			}
		}
		return answers, err
	}
}

// noLogins matches what pam_nologin says while a host boots or shuts down. It then refuses the right password too.
var noLogins = regexp.MustCompile(`(?i).*(pam_nologin|system (is )?(booting|bootup|going down)).*`)

func (l *login) hear(text string) { l.closed = cmp.Or(l.closed, noLogins.FindString(text)) }

// notYet returns the error of a login that may work a little later.
func notYet(on, said string) error {
	return &problem.Problem{Op: "log in to", On: on, Err: refusal{errors.New("the host allows no logins now: " + oneLine(said))}, Do: "try again when it has booted"}
}

// oneLine makes text from a host safe for a terminal: it replaces control characters with spaces.
func oneLine(s string) string {
	return strings.TrimSpace(control.ReplaceAllString(strings.ToValidUTF8(s, "?"), " "))
}

var control = regexp.MustCompile(`\p{Cc}`)
