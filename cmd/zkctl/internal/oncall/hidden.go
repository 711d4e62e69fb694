package oncall

import (
	"fmt"
	"sync"

	"github.com/zkctl/zkctl/cmd/zkctl/internal/cmdutil"
	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/clients"
)

// hiddenDescription is part of the description of the commands that show paths.
const hiddenDescription = "The servers of zkctl name only the znodes that the login of the inventory, or of --auth-file, may read."

// credentialsFor returns the login for servers that hide paths, or nil if there is none. Its secret is read only when a
// server has hidden something.
func credentialsFor(env cmdutil.Environment, auth *cmdutil.AuthFlags, flags cmdutil.TargetFlags, targets []cmdutil.Target) *clients.Credentials {
	if v := targets[0].Server; auth.AuthFile == "" && (v == nil || !v.Auth.IsSet()) {
		return nil
	}
	return &clients.Credentials{Load: sync.OnceValues(func() (client.Config, error) { return auth.Client(flags).Config(env) })}
}

// noteHidden says that n entries are not shown, and why.
func (o *usageOptions) noteHidden(n int64, one, many string) {
	if n == 0 {
		return
	}
	fmt.Fprintf(o.env.Stderr, "zkctl: hidden: %d %s; %s\n", n, humanize.Plural(n, one, many), cmdutil.PlainText(o.credentials.WhyHidden()))
}
