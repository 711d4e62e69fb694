package clients

import (
	"context"
	"errors"

	"github.com/zkctl/zkctl/internal/wire/apps"
	fourletter "github.com/zkctl/zkctl/pkg/four-letter"
)

// ErrNoAccount means that a server does not tell what its clients do and suffer.
var ErrNoAccount = errors.New("the server keeps no account of its clients: those of Apache ZooKeeper and of earlier releases do not")

// Applications returns the server's account of its clients, in JSON. The query is that of the word apps, such as from=10.0.0.5.
func (s Server) Applications(ctx context.Context, query string) ([]byte, error) {
	ours, err := s.isZkctl(ctx)
	if err != nil {
		return nil, err
	}
	var text []byte
	if ours {
		text, err = s.Client.AskWith(ctx, s.Address, apps.Word, query)
	}
	switch {
	case !ours, errors.Is(err, fourletter.ErrEmpty): // the latter from an earlier version
		return nil, &fourletter.AskError{Word: apps.Word, Address: s.Address, Err: ErrNoAccount, Try: "zkctl clients and zkctl sessions show its present clients"}
	case errors.Is(err, fourletter.ErrNotWhitelisted) && s.Admin != "":
		answer, err := s.askAdminAs(ctx, s.Admin+"/"+apps.Command+"?"+query)
		if err != nil {
			return nil, err
		}
		return answer.Report, nil
	}
	if r, _ := apps.Parse(text); r.Hidden > 0 { // the caller finds out if it is invalid
		if again, err := s.askAs(ctx, apps.Word, query); err == nil {
			text = again
		}
	}
	r, _ := apps.Parse(text)
	if all := s.reveal(ctx, r.Hidden, apps.Command+"?"+query); all != nil {
		return all.Report, nil
	}
	return text, err
}
