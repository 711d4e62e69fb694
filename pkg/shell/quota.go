package shell

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/internal/jsontext"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/server/tree"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

// The servers keep quotas in znodes below quotaRoot: for /a the limits in quotaRoot/a/zookeeper_limits, and the present use in
// quotaRoot/a/zookeeper_stats.
const (
	quotaRoot = "/zookeeper/quota"
	limitsOf  = "/zookeeper_limits"
	usageOf   = "/zookeeper_stats"
)

// Quota is the output of listquota as JSON.
type Quota struct {
	Path   string `json:"path"`
	Limits Limits `json:"limits"`
	Znodes int64  `json:"znodes"` // the present number, with Path itself
	Bytes  int64  `json:"bytes"`  // of their data
}

// Limits are those of a quota. -1 is no limit. The server logs a warning for more than the soft ones, and refuses more than the
// hard ones, which version 3.7 has introduced.
type Limits struct {
	Count     int64 `json:"count"`
	Bytes     int64 `json:"bytes"`
	HardCount int64 `json:"hard_count"`
	HardBytes int64 `json:"hard_bytes"`
}

// String returns the data of a znode with limits. Servers before 3.7 ignore what follows the second "=".
func (l Limits) String() string {
	return fmt.Sprintf("count=%d,bytes=%d=;byteHardLimit=%d;countHardLimit=%d", l.Count, l.Bytes, l.HardBytes, l.HardCount)
}

func parseLimits(data []byte) Limits {
	v := tree.ParseQuotaValues(data)
	return Limits{Count: v.Count, Bytes: v.Bytes, HardCount: v.CountHard, HardBytes: v.BytesHard}
}

// of returns the limit that an option sets.
func (l *Limits) of(option string) *int64 {
	return map[string]*int64{"n": &l.Count, "b": &l.Bytes, "N": &l.HardCount, "B": &l.HardBytes}[option]
}

func quotaCommands() []command.Command {
	limit := func(value string) []command.Option {
		return []command.Option{
			{Name: "n", Value: value, Usage: "znodes: the server logs a warning above it"},
			{Name: "b", Value: value, Usage: "bytes of data: the server logs a warning above it"},
			{Name: "N", Value: value, Usage: "znodes: the server refuses more"},
			{Name: "B", Value: value, Usage: "bytes of data: the server refuses more"},
		}
	}
	return []command.Command{
		{
			Name: "listquota", Args: "PATH", Usage: "print the quota of a znode and how much of it is used", MinArgs: 1, MaxArgs: 1, Run: onPath(listQuota), JSON: []any{Quota{}},
			Example: "listquota /app",
		},
		{
			Name: "setquota", Args: "PATH", Usage: "limit the znodes and the data below a znode", MinArgs: 1, MaxArgs: 1, Run: onPath(setQuota),
			Options: limit("LIMIT"),
			Help:    "Limits that are not given stay as they are. -b and -B take sizes such as 50MiB. -N and -B fail unless the servers have enforceQuota=true, as after zkctl install.",
			Example: "setquota -n 1000 -B 5000000 /app",
		},
		{
			Name: "delquota", Args: "PATH", Usage: "delete the quota of a znode, or one of its limits", MinArgs: 1, MaxArgs: 1, Run: onPath(deleteQuota),
			Options: limit(""),
			Example: "delquota /app",
		},
	}
}

func listQuota(ctx context.Context, s *command.Session, a command.Args, path string) error {
	at := quotaRoot + path + limitsOf
	limits, _, err := s.Client.Get(ctx, at)
	if err != nil && !errors.Is(err, client.ErrNoNode) {
		return explain(err, at)
	}
	if !s.JSON {
		fmt.Fprintf(s.Out, "absolute path is %s\n", shown(s, at))
	}
	if err != nil {
		return failure{"quota for " + shown(s, path) + " does not exist.", err}
	}
	usage, _, err := s.Client.Get(ctx, quotaRoot+path+usageOf)
	if err != nil {
		return explain(err, quotaRoot+path+usageOf)
	}
	used := parseLimits(usage)
	if s.JSON {
		return jsontext.Print(s.Out, Quota{path, parseLimits(limits), used.Count, used.Bytes})
	}
	_, err = fmt.Fprintf(s.Out, "Output quota for %s %s\nOutput stat for %s count=%d,bytes=%d\n",
		shown(s, path), parseLimits(limits), shown(s, path), used.Count, used.Bytes)
	return err
}

func setQuota(ctx context.Context, s *command.Session, a command.Args, path string) error {
	switch {
	case len(a.Options) == 0:
		return command.Usagef("setquota needs a limit: -n, -b, -N or -B")
	case path == "/" || path == "/zookeeper" || strings.HasPrefix(path, "/zookeeper/"):
		return command.Usagef("%s cannot have a quota", path)
	}
	changes, err := givenLimits(a)
	if err != nil {
		return err
	}
	if _, err := s.Client.Stat(ctx, path); err != nil {
		return explain(err, path)
	}
	if changes.HardCount > 0 || changes.HardBytes > 0 {
		if err := checkEnforced(ctx, s.Client); err != nil {
			return err
		}
	}
	at := quotaRoot + path + limitsOf
	data, stat, err := s.Client.Get(ctx, at)
	if errors.Is(err, client.ErrNoNode) {
		return createQuota(ctx, s.Client, path, changes)
	}
	if err != nil {
		return explain(err, at)
	}
	limits := parseLimits(data)
	for name := range a.Options {
		*limits.of(name) = *changes.of(name)
	}
	_, err = s.Client.Set(ctx, at, []byte(limits.String()), stat.Version)
	return explain(err, at)
}

// givenLimits returns the limits in the options, and -1 for the others.
func givenLimits(a command.Args) (Limits, error) {
	changes := Limits{-1, -1, -1, -1}
	for name, text := range a.Options {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil && strings.EqualFold(name, "b") {
			if n, err = humanize.ParseSize(text); err != nil {
				return changes, command.Usagef("-%s %s: %v", name, text, err)
			}
		}
		if err != nil || n < 1 {
			return changes, command.Usagef("-%s %s: not a number of at least 1", name, text)
		}
		*changes.of(name) = n
	}
	return changes, nil
}

// createQuota creates the znodes of a new quota. The servers support only one quota on the way from / to a znode.
func createQuota(ctx context.Context, c *client.Client, path string, l Limits) error {
	for i := 1; i < len(path); i++ {
		if path[i] != '/' {
			continue
		}
		if _, err := c.Stat(ctx, quotaRoot+path[:i]+limitsOf); err == nil {
			return fmt.Errorf("%s has a quota already, which includes %s", path[:i], path)
		}
	}
	inside := ""
	err := walk(ctx, c, quotaRoot+path, func(p string) error {
		if strings.HasSuffix(p, limitsOf) {
			inside = strings.TrimPrefix(strings.TrimSuffix(p, limitsOf), quotaRoot)
		}
		return nil
	})
	switch {
	case err != nil && !errors.Is(err, client.ErrNoNode):
		return err
	case inside != "":
		return fmt.Errorf("%s has a quota already, which is below %s: delete that first", inside, path)
	}
	at := quotaRoot + path
	inherit := client.Inherit(client.PermRead | client.PermWrite) // else everybody could change the new quota
	if err := createParents(ctx, c, at+"/", inherit); err != nil {
		return err
	}
	// The usage comes first, because the server begins to count when the limits appear.
	if _, err := c.Create(ctx, at+usageOf, []byte("count=0,bytes=0"), inherit); err != nil && !errors.Is(err, client.ErrNodeExists) {
		return explain(err, at+usageOf)
	}
	_, err = c.Create(ctx, at+limitsOf, []byte(l.String()), inherit)
	return explain(err, at+limitsOf)
}

func deleteQuota(ctx context.Context, s *command.Session, a command.Args, path string) error {
	at := quotaRoot + path + limitsOf
	data, stat, err := s.Client.Get(ctx, at)
	if errors.Is(err, client.ErrNoNode) {
		return failure{"Quota does not exist for " + shown(s, path), err}
	}
	if err != nil {
		return explain(err, at)
	}
	if len(a.Options) > 0 {
		limits := parseLimits(data)
		for name := range a.Options {
			*limits.of(name) = -1
		}
		_, err := s.Client.Set(ctx, at, []byte(limits.String()), stat.Version)
		return explain(err, at)
	}
	if _, err := s.Client.Multi(ctx, client.DeleteOp(at, client.AnyVersion), client.DeleteOp(quotaRoot+path+usageOf, client.AnyVersion)); err != nil {
		return explain(err, at)
	}
	deleteEmptyParents(ctx, s.Client, quotaRoot+path)
	return nil
}

// deleteEmptyParents deletes dir and its ancestors below quotaRoot.
func deleteEmptyParents(ctx context.Context, c *client.Client, dir string) {
	for ; dir != quotaRoot; dir = dir[:strings.LastIndexByte(dir, '/')] {
		if c.Delete(ctx, dir, client.AnyVersion) != nil {
			break // another quota is below it
		}
	}
}
