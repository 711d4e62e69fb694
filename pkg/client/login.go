package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/zkctl/zkctl/pkg/server/auth/digestmd5"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// Previous returns the same login with PreviousPassword as its password. It returns nil if there is none, or if s is nil.
func (s *SASL) Previous() *SASL {
	if s == nil || s.PreviousPassword == "" {
		return nil
	}
	previous := *s
	previous.Password, previous.PreviousPassword = s.PreviousPassword, ""
	return &previous
}

// Login logs in on one connection to a server. It is for programs that speak the protocol themselves; a [Client] calls it
// for each connection. exchange sends a token in a SASL request, and returns the token or the error in the answer. If the
// login is refused, the error wraps [ErrAuthFailed], and the server closes the connection. A nil s does nothing.
func (s *SASL) Login(ctx context.Context, server string, exchange func(token []byte) ([]byte, error)) error {
	if s == nil {
		return nil
	}
	if s.Kerberos != nil {
		return s.Kerberos.login(ctx, server, s.Optional, exchange)
	}
	conversation := digestmd5.NewClient(cmp.Or(s.Service, "zookeeper"), cmp.Or(s.Host, "zk-sasl-md5"), s.User, s.Password)
	token := []byte{}
	for first := true; !conversation.Done(); first = false {
		answer, err := exchange(token)
		switch {
		case errors.Is(err, ErrAuthFailed), errors.Is(err, ErrLoginRequired):
			return fmt.Errorf("%w: the server refused the SASL user %q", ErrAuthFailed, s.User)
		case err != nil:
			return fmt.Errorf("SASL: %w", err)
		case first && len(answer) == 0 && s.Optional:
			return nil
		case first && len(answer) == 0:
			return fmt.Errorf("%w: %s does not offer SASL", ErrAuthFailed, server)
		}
		if token, err = conversation.Step(answer); err != nil {
			return fmt.Errorf("%w: %w", ErrAuthFailed, err)
		}
	}
	return nil
}

// login authenticates with SASL.
func (k *conn) login(ctx context.Context, server string, s *SASL) error {
	err := s.Login(ctx, server, func(token []byte) ([]byte, error) {
		k.xid++
		reply, err := k.ask(k.xid, proto.OpSasl, jute.AppendBuffer(nil, token))
		return jute.NewDecoder(reply).Buffer(), err
	})
	if errors.Is(err, ErrAuthFailed) {
		return &sessionError{err}
	}
	return err
}
