package clients

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/zkctl/zkctl/internal/wire/hosttoken"
)

// A Host is the machine of a server, on which the caller is root or the server's account. Several goroutines may share it.
type Host struct {
	// Token reads the server's token, and returns it with a dialer that connects from that machine.
	Token func(context.Context) (hosttoken.File, Dialer, error)

	failure atomic.Pointer[error] // of the last attempt to reveal paths
}

// AsOperator returns the server with the way to its AdminServer and the token from its host. It is valid until the server
// starts again.
func (s Server) AsOperator(ctx context.Context, h *Host) (Server, error) {
	file, via, err := h.Token(ctx)
	if err != nil {
		return Server{}, err
	}
	s.Admin, s.Via, s.Token = strings.TrimSuffix(file.Commands.String(), "/"), via, file.Authorization()
	_, err = s.askAdmin(ctx, http.MethodGet, s.Admin+"/close_session", s.Token) // the server checks the token before the method
	if r, _ := errors.AsType[refusal](err); r.status != http.StatusMethodNotAllowed {
		return Server{}, fmt.Errorf("its token is from an earlier start: %w", cmp.Or(err, errors.New("another program answers")))
	}
	return s, nil
}

// reveal sends a command to the AdminServer with the token, if an answer has hidden something. It returns nil if there is
// no better answer.
func (s Server) reveal(ctx context.Context, hidden int64, command string) *adminAnswer {
	if hidden == 0 || s.Host == nil {
		return nil
	}
	var a *adminAnswer
	operator, err := s.AsOperator(ctx, s.Host)
	if err == nil {
		a, err = operator.askAdmin(ctx, http.MethodGet, operator.Admin+"/"+command, operator.Token)
	}
	s.Host.failure.Store(&err)
	return a
}

// WhyHidden explains, without a full stop, why one of the servers has hidden paths.
func WhyHidden(servers ...Server) string {
	why := servers[0].Credentials.WhyHidden()
	for _, s := range servers {
		if s.Host == nil {
			continue
		}
		if err := s.Host.failure.Load(); err != nil && *err != nil {
			line, _, _ := strings.Cut((*err).Error(), "\n")
			return fmt.Sprintf("%s; root on the host of %s sees all, but that failed: %s", why, s.Name, line)
		}
	}
	return why
}
