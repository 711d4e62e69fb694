package fourletter

import (
	"bufio"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"syscall"
)

// Auth logs in before another word, so that its answer names the paths that the user may read. Only zkctl's servers know
// this word. It needs no session. Each step of the login is a line and its answer:
//
//	authSCHEME BASE64      the scheme sasl with a token, or another one with its data
//	    ok BASE64          or "refused", after which the server closes the connection
//	SCHEME BASE64          further steps
//	    ok BASE64
//	(an empty line)
//	WORD
const Auth = "auth"

// Limits of a login.
const (
	maxSteps = 16
	maxStep  = 128 << 10 // bytes of a line; Kerberos tickets can have 48 KB
)

// ErrLoginRefused means that a server has refused a step of a login.
var ErrLoginRefused = errors.New("the server refused the login")

// A Step is one step of a login. It gets a scheme and its data, and returns the server's token, which only SASL has.
type Step func(scheme string, data []byte) ([]byte, error)

// AskAs is [Client.AskWith] after a login, whose steps the function login makes. The argument may be empty. A server that
// does not know [Auth] causes [ErrEmpty].
func (c Client) AskAs(ctx context.Context, address, word, argument string, login func(Step) error) ([]byte, error) {
	request := word
	if argument != "" {
		request += " " + argument + "\n"
	}
	return c.ask(ctx, address, word, request, login)
}

// logIn performs the client's side of a login.
func logIn(conn io.ReadWriter, login func(Step) error) error {
	in, prefix := bufio.NewReader(io.LimitReader(conn, maxSteps*maxStep)), Auth
	err := login(func(scheme string, data []byte) ([]byte, error) {
		if err := writeStep(conn, prefix+scheme, data); err != nil {
			return nil, err
		}
		prefix = ""
		switch status, token, err := readStep(in); {
		case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
			return nil, ErrEmpty
		case err == nil && status != "ok":
			return nil, ErrLoginRefused
		default:
			return token, err
		}
	})
	if err == nil {
		_, err = io.WriteString(conn, prefix+"\n")
	}
	return err
}

// ServeLogin performs the server's side of a login, after the word [Auth]. It returns the word that follows, and what
// follows that. out must not buffer.
func ServeLogin(out io.Writer, r io.Reader, step Step) (word string, more io.Reader, err error) {
	limited := &io.LimitedReader{R: r}
	in := bufio.NewReader(limited)
	for range maxSteps {
		limited.N = maxStep
		scheme, data, err := readStep(in)
		if err != nil {
			return "", nil, err
		}
		if scheme == "" {
			var head [4]byte
			limited.N = math.MaxInt64 // each word limits its own argument
			_, err := io.ReadFull(in, head[:])
			return string(head[:]), in, err
		}
		token, err := step(scheme, data)
		if err != nil {
			_ = writeStep(out, "refused", nil) // the client may have gone
			return "", nil, fmt.Errorf("%w: %w", ErrLoginRefused, err)
		}
		if err := writeStep(out, "ok", token); err != nil {
			return "", nil, err
		}
	}
	return "", nil, fmt.Errorf("a login has at most %d steps", maxSteps)
}

func writeStep(w io.Writer, name string, data []byte) error {
	_, err := fmt.Fprintf(w, "%s %s\n", name, base64.StdEncoding.EncodeToString(data))
	return err
}

func readStep(in *bufio.Reader) (name string, data []byte, err error) {
	line, err := in.ReadString('\n')
	if err != nil {
		return "", nil, err
	}
	name, text, _ := strings.Cut(strings.TrimSpace(line), " ")
	if data, err = base64.StdEncoding.DecodeString(text); err != nil {
		return "", nil, badFormat(Auth, "%v", err)
	}
	return name, data, nil
}
