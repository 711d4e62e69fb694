package quorum

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/zkctl/zkctl/internal/kerberos"
	"github.com/zkctl/zkctl/pkg/server/auth/digestmd5"
	"github.com/zkctl/zkctl/pkg/server/jute"
)

// SASL is how servers authenticate to each other with a password, by DIGEST-MD5, or with Kerberos
// (QuorumAuth.java and related classes). It protects only the start of a connection.
type SASL struct {
	// Login makes this server authenticate, as User with Password, on every connection that
	// it opens (quorum.auth.learnerRequireSasl).
	Login          bool
	User, Password string

	// Users are the passwords of the servers that may connect. With Require, all other
	// connections are refused. Without it, a server that does not authenticate, or fails
	// to, is accepted (quorum.auth.serverRequireSasl).
	Users   map[string]string
	Require bool
	// Previous are passwords that some of the Users may use too.
	Previous map[string]string

	// Kerberos may be nil. Its initiator replaces User and Password, and its acceptor accepts servers besides Users.
	Kerberos *kerberos.Peers
}

// Values of the protocol (QuorumAuth.java).
const (
	saslService = "zookeeper-quorum"
	saslHost    = "zk-quorum-sasl-md5"

	authMagic     = 0x5f2435013501edcc // no greeting and no packet begins with it
	authHead      = 16                 // size of a QuorumAuthPacket without its token
	maxAuthToken  = 64 << 10           // the largest tickets of Active Directory
	maxAuthRounds = 5
)

// Status values of a QuorumAuthPacket.
const (
	authInProgress int32 = 0
	authSuccess    int32 = 1
	authError      int32 = -1
)

// errAuth is wrapped by every authentication error.
var errAuth = errors.New("SASL authentication failed")

// errNoAuth means that the connecting server does not try to authenticate.
var errNoAuth = fmt.Errorf("%w: it does not authenticate (does it have quorum.auth.learnerRequireSasl=true?)", errAuth)

// errLoginRefused means that the other server has refused the login of this one.
var errLoginRefused = fmt.Errorf("%w: refused", errAuth)

// A mechanism is one side of a SASL conversation.
type mechanism interface {
	Step(token []byte) ([]byte, error)
	Done() bool
}

// A verifier is the side of the server.
type verifier interface {
	mechanism
	Username() string
}

// authPacket is QuorumAuthPacket: long magic | int status | buffer token.
type authPacket struct {
	status int32
	token  []byte
}

func (p authPacket) append(b []byte) []byte {
	return jute.AppendBuffer(jute.AppendInt(jute.AppendLong(b, authMagic), p.status), p.token)
}

// readAuthPacket reads one packet. It does not read beyond its end.
func readAuthPacket(r io.Reader) (authPacket, error) {
	var head [authHead]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return authPacket{}, err
	}
	if !beginsAuth(head[:]) {
		return authPacket{}, fmt.Errorf("%w: no packet of an authentication", errWire)
	}
	token, err := readBytes(r, int32(binary.BigEndian.Uint32(head[12:])), maxAuthToken)
	if err != nil {
		return authPacket{}, fmt.Errorf("packet of an authentication: %w", err)
	}
	return authPacket{int32(binary.BigEndian.Uint32(head[8:])), token}, nil
}

// beginsAuth reports whether b begins with an authPacket. No greeting, notification or
// packet begins in the same way.
func beginsAuth(b []byte) bool { return int64(binary.BigEndian.Uint64(b)) == authMagic }

// login authenticates this server to the one that it has connected to, if Login is set. The
// caller limits the time (SaslQuorumAuthLearner.java).
func (s *SASL) login(conn io.ReadWriter) error {
	if s == nil || !s.Login {
		return nil
	}
	return prove(conn, digestmd5.NewClient(saslService, saslHost, s.User, s.Password), []byte{}, s.User)
}

// prove performs the client's side of the authentication, beginning with the token answer.
func prove(conn io.ReadWriter, client mechanism, answer []byte, user string) error {
	for range maxAuthRounds {
		if _, err := conn.Write(authPacket{authInProgress, answer}.append(nil)); err != nil {
			return fmt.Errorf("%w: %w", errAuth, err)
		}
		in, err := readAuthPacket(conn)
		if err != nil {
			return fmt.Errorf("%w: no answer that makes sense (is quorum.auth.enableSasl=true there?): %w", errAuth, err)
		}
		if in.status != authInProgress && in.status != authSuccess {
			return fmt.Errorf("%w as user %q; the server's own log says why", errLoginRefused, user)
		}
		if in.status == authSuccess && client.Done() { // with Kerberos, the client has the last word
			return nil
		}
		if answer, err = client.Step(in.token); err != nil {
			return fmt.Errorf("%w: %w", errAuth, err)
		}
		switch {
		case in.status == authSuccess && client.Done():
			return nil
		case in.status == authSuccess || client.Done() && len(answer) == 0:
			return fmt.Errorf("%w: the server ends the conversation too early or too late", errAuth)
		}
	}
	return fmt.Errorf("%w: no end after %d rounds", errAuth, maxAuthRounds)
}

// authenticate authenticates the server at the other end of an incoming connection. Its
// data is read from in. If SASL is off, the user is "" and the error is nil. The caller
// limits the time, and Require determines whether it accepts a server despite an error
// (SaslQuorumAuthServer.java).
func (s *SASL) authenticate(ctx context.Context, out io.Writer, in *bufio.Reader, members *directory) (user string, err error) {
	if s == nil {
		return "", nil
	}
	switch head, err := in.Peek(8); {
	case err != nil:
		return "", fmt.Errorf("%w: nothing came: %w", errNoAuth, noEOF(err))
	case !beginsAuth(head):
		return "", errNoAuth
	}
	user, err = converse(func(first []byte) (verifier, error) { return s.choose(ctx, first, members) }, out, in)
	if err != nil {
		_, _ = out.Write(authPacket{status: authError, token: []byte{}}.append(nil))
		return "", fmt.Errorf("%w: %w", errAuth, err)
	}
	return user, nil
}

// choose returns the mechanism that the first token belongs to.
func (s *SASL) choose(ctx context.Context, first []byte, members *directory) (verifier, error) {
	switch gssapi := kerberos.IsToken(first); {
	case gssapi && s.acceptsKerberos():
		admit := func(c *kerberos.Conversation) error { return s.Kerberos.Admit(ctx, c, members.hosts()) }
		return memberLogin{s.Kerberos.Acceptor.Begin(), admit}, nil
	case gssapi:
		return nil, errors.New("it logs in with Kerberos, but the section for servers has no Krb5LoginModule here")
	case s.acceptsKerberos() && len(s.Users) == 0:
		return nil, errors.New("it logs in with a password, but this server accepts only Kerberos")
	}
	return digestmd5.NewServer(saslService, saslHost, func(user string) (string, bool) {
		password, ok := s.Users[user]
		return password, ok
	}).WithPrevious(func(user string) (string, bool) {
		password, ok := s.Previous[user]
		return password, ok
	}), nil
}

// converse performs the server's side of the authentication, and returns the user.
func converse(choose func(first []byte) (verifier, error), out io.Writer, in *bufio.Reader) (string, error) {
	var server verifier
	for range maxAuthRounds {
		p, err := readAuthPacket(in)
		if err == nil && server == nil {
			server, err = choose(p.token)
		}
		if err != nil {
			return "", err
		}
		answer := authPacket{status: authInProgress}
		if answer.token, err = server.Step(p.token); err != nil {
			return "", err
		}
		if server.Done() {
			answer.status = authSuccess
		}
		if _, err := out.Write(answer.append(nil)); err != nil || server.Done() {
			return server.Username(), err
		}
	}
	return "", fmt.Errorf("no end after %d rounds", maxAuthRounds)
}
