package observe

import (
	"context"
	"fmt"
	"sync"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/target"
	"github.com/zkctl/zkctl/cmd/zkctl/internal/ui"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/clients"
)

// credentialsFor returns the login for servers that hide paths, or nil if there is none. Its secret is read only when a
// server has hidden something.
func credentialsFor(ctx context.Context, env cmdutil.Environment, auth *target.AuthFlags, chosen target.Selection) *clients.Credentials {
	if !auth.MayLogIn(env, chosen) {
		return nil
	}
	return &clients.Credentials{Load: sync.OnceValues(func() (client.Config, error) {
		who, err := auth.Login(ctx, env, chosen)
		return who.AddTo(client.Config{}), err
	})}
}

// noteHidden says that n entries are not shown, and why.
func (o *usageOptions) noteHidden(n int64, one, many string) {
	if n == 0 {
		return
	}
	fmt.Fprintf(o.env.Stderr, "zkctl: hidden: %d %s; %s\n", n, humanize.Plural(n, one, many), ui.PlainText(clients.WhyHidden(o.reached...)))
}
