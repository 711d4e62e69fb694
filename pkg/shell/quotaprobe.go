package shell

import (
	"context"
	"errors"
	"fmt"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// checkEnforced fails unless the leader refuses writes beyond a hard limit. Apache's servers do not tell that setting, so it tries
// to create a znode whose own quota allows none.
func checkEnforced(ctx context.Context, c *client.Client) error {
	probe := fmt.Sprintf("%s/zkctl-probe-%x", quotaRoot, uint64(c.Session().ID)) //nolint:gosec // only a name
	at := quotaRoot + probe
	if err := createParents(ctx, c, at+"/"); err != nil {
		return err
	}
	defer deleteEmptyParents(ctx, c, at)
	limits := Limits{Count: -1, Bytes: -1, HardBytes: -1}
	if _, err := c.Multi(ctx, client.CreateOp(at+usageOf, []byte("count=0,bytes=0"), client.Ephemeral),
		client.CreateOp(at+limitsOf, []byte(limits.String()), client.Ephemeral)); err != nil {
		return explain(err, at)
	}
	_, err := c.Multi(ctx, client.CreateOp(probe, nil), client.DeleteOp(probe, client.AnyVersion))
	_, _ = c.Multi(ctx, client.DeleteOp(at+limitsOf, client.AnyVersion), client.DeleteOp(at+usageOf, client.AnyVersion)) // else they end with the session
	switch {
	case errors.Is(err, proto.ErrQuotaExceeded):
		return nil
	case err != nil:
		return explain(err, probe)
	}
	return errors.New("the servers would not enforce a hard limit: set enforceQuota=true on all of them, which needs 3.7 or later, or set a soft limit with -n or -b")
}
