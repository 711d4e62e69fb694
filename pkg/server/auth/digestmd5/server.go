package digestmd5

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// A Server is the server's side of one conversation. It is not safe for
// concurrent use.
type Server struct {
	realm, uri string
	password   func(user string) (string, bool)
	previous   func(user string) (string, bool) // may be nil
	usedOld    bool
	nonce      string
	state      state
	user       string
}

type state uint8

const (
	idle state = iota
	challenged
	done
	failed
)

// NewServer begins a conversation for service on host, which is also the realm: "zookeeper"
// and "zk-sasl-md5" for clients. password looks up the password of a user.
func NewServer(service, host string, password func(user string) (string, bool)) *Server {
	return &Server{realm: host, uri: service + "/" + host, password: password}
}

// WithPrevious makes the server also accept the passwords that previous looks up. It returns s.
func (s *Server) WithPrevious(previous func(user string) (string, bool)) *Server {
	s.previous = previous
	return s
}

// UsedPrevious reports whether the client has proved the previous password of its user, and not the current one.
func (s *Server) UsedPrevious() bool { return s.usedOld }

// Step handles the client's message, of which the first one is ignored, and returns the
// answer. The conversation ends with an error, which wraps [ErrFailed], or when Done
// reports true.
func (s *Server) Step(msg []byte) ([]byte, error) {
	switch s.state {
	case idle: // the first message, before the challenge, is ignored
		s.state, s.nonce = challenged, newNonce()
		b := appendQuoted([]byte("realm="), s.realm)
		b = appendQuoted(append(b, ",nonce="...), s.nonce)
		return append(b, ",charset=utf-8,algorithm=md5-sess"...), nil
	case challenged:
		s.state = failed
		answer, err := s.verify(msg)
		if err == nil {
			s.state = done
		}
		return answer, err
	}
	return nil, fmt.Errorf("%w: message after the end of the conversation", ErrFailed)
}

// Done reports whether the client has proved that it knows the password.
func (s *Server) Done() bool { return s.state == done }

// Username returns the client's user after Done reports true. Another name that the client
// requests (authzid) is part of its proof and has no other effect.
func (s *Server) Username() string { return s.user }

// verify checks the client's response and returns rspauth.
func (s *Server) verify(msg []byte) ([]byte, error) {
	if len(msg) > maxResponse {
		return nil, fmt.Errorf("%w: a response of %d bytes", ErrFailed, len(msg))
	}
	d, err := parse(msg, false)
	if err != nil {
		return nil, err
	}
	if err := s.checkForm(d); err != nil {
		return nil, err
	}
	user := string(d["username"])
	password, known := s.password(user)
	p := proof{
		username: user, realm: s.realm, password: password, nonce: s.nonce,
		cnonce: string(d["cnonce"]), uri: string(d["digest-uri"]), authzid: d["authzid"],
	}
	old, hasOld := p, false
	if s.previous != nil {
		old.password, hasOld = s.previous(user)
	}
	// Compute both responses for unknown users, too, so that the time does not reveal them.
	isCurrent, isOld := p.matches(d["response"]), old.matches(d["response"]) && hasOld
	if !known || !isCurrent && !isOld {
		return nil, fmt.Errorf("%w: unknown user %q or wrong password", ErrFailed, user)
	}
	if s.user, s.usedOld = user, !isCurrent; s.usedOld {
		p = old
	}
	return append([]byte("rspauth="), p.response("")...), nil
}

// checkForm checks everything except the proof.
func (s *Server) checkForm(d directives) error {
	for _, name := range []string{"username", "realm", "nonce", "cnonce", "digest-uri", "response"} {
		if _, ok := d[name]; !ok {
			return fmt.Errorf("%w: no directive %q", ErrFailed, name)
		}
	}
	nc, err := strconv.ParseUint(textOr(d["nc"], firstUse), 16, 32)
	switch {
	case !utf8.Valid(d["username"]):
		return fmt.Errorf("%w: the user's name is not UTF-8", ErrFailed)
	case textOr(d["charset"], "utf-8") != "utf-8":
		return fmt.Errorf("%w: charset %q", ErrFailed, d["charset"])
	case string(d["realm"]) != s.realm:
		return fmt.Errorf("%w: realm %q, not %q", ErrFailed, d["realm"], s.realm)
	case !bytes.Equal(d["nonce"], []byte(s.nonce)):
		return fmt.Errorf("%w: nonce of another conversation", ErrFailed)
	case err != nil || nc != 1:
		return fmt.Errorf("%w: nonce count %q", ErrFailed, d["nc"])
	case textOr(d["qop"], qopAuth) != qopAuth:
		return fmt.Errorf("%w: qop %q, only auth is supported", ErrFailed, d["qop"])
	case !strings.EqualFold(string(d["digest-uri"]), s.uri):
		return fmt.Errorf("%w: digest-uri %q, not %q", ErrFailed, d["digest-uri"], s.uri)
	}
	return nil
}

// textOr returns value, or byDefault if the directive is missing.
func textOr(value []byte, byDefault string) string {
	if value == nil {
		return byDefault
	}
	return string(value)
}
