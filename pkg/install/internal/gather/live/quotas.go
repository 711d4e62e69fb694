package live

import (
	"context"
	"strings"

	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/install/internal/spec"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

// ReachedQuotas returns, as a fact, the subtrees that have reached a hard limit.
func (pr *Prober) ReachedQuotas() ([]string, error) {
	return askTree(pr, "quotas", spec.Credentials{}, func(ctx context.Context, c *client.Client) (reached []string, err error) {
		return reachedBelow(ctx, c, tree.QuotaPath), nil
	})
}

// reachedBelow leaves out the quotas that it cannot read.
func reachedBelow(ctx context.Context, c *client.Client, dir string) (reached []string) {
	names, _, _ := c.Children(ctx, dir)
	for _, name := range names {
		switch name {
		case "zookeeper_stats":
		case "zookeeper_limits":
			limits, _, _ := c.Get(ctx, dir+"/zookeeper_limits")
			usage, _, _ := c.Get(ctx, dir+"/zookeeper_stats")
			limit, used := tree.ParseQuotaValues(limits), tree.ParseQuotaValues(usage)
			if limit.CountHard >= 0 && used.Count >= limit.CountHard || limit.BytesHard >= 0 && used.Bytes >= limit.BytesHard {
				reached = append(reached, strings.TrimPrefix(dir, tree.QuotaPath))
			}
		default:
			reached = append(reached, reachedBelow(ctx, c, dir+"/"+name)...)
		}
	}
	return reached
}
