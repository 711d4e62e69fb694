package hostrun

import (
	"context"
	"errors"
	"fmt"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/pkg/install"
	"github.com/zkctl/zkctl/pkg/plaintext"
)

// pastCommand is the name under which zkctl znode and zkctl shell connect to the hosts.
const pastCommand = "znode"

// OpenPast connects to the hosts for a command that reads their history. It goes on without those that cannot be reached.
// It prints only warnings and slow steps. The caller closes the session.
func (o *Options) OpenPast(ctx context.Context) (*Session, *install.Past, error) {
	o.Command, o.Output, o.SkipAway, o.quiet, o.ownBinary = pastCommand, ui.OutputTable, true, true, true
	s, err := o.open(ctx)
	if err != nil {
		return nil, nil, err
	}
	p, err := s.Past(ctx)
	if err != nil {
		return nil, nil, errors.Join(err, s.Close())
	}
	s.close = append(s.close, func() error { return p.Close(ctx) })
	for _, u := range s.Unreachable() {
		fmt.Fprintf(o.Env.Stderr, "warning: going on without %s: %s\n", u.Host, plaintext.Of(u.Error))
	}
	return s, p, nil
}
