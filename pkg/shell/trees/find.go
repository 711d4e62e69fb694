package trees

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/humanize"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

func findCommand() command.Command {
	return command.Command{
		Name: "find", Args: "PATH", Usage: "search znodes by name, data, age, size, owner or ACL",
		Help: "Prints the paths of the znodes at and below PATH for which all options match. find -acl world:anyone:w / " +
			"finds what everybody can change.",
		Example: "find -name 'lock-*' -older 2h /app",
		JSON:    []any{znodeJSON{}},
		Options: []command.Option{
			{Name: "name", Value: "PATTERN", Usage: "the name matches, such as 'lock-*'"},
			{Name: "regex", Value: "REGEX", Usage: "a part of the path matches a regular expression"},
			{Name: "content", Value: "TEXT", Usage: "the data contains a text"},
			{Name: "older", Value: "AGE", Usage: "the data is older than 30m, 2h or 7d"},
			{Name: "newer", Value: "AGE", Usage: "the data is newer"},
			{Name: "larger", Value: "SIZE", Usage: "the data has more bytes, such as 500, 10k or 1MiB"},
			{Name: "smaller", Value: "SIZE", Usage: "the data has fewer bytes"},
			{Name: "ephemeral", Usage: "the znode ends with its session"},
			{Name: "owner", Value: "SESSION", Usage: "it ends with this session, as 0x100a2b3c4d50001"},
			{Name: "empty", Usage: "the znode has neither data nor children"},
			{Name: "acl", Value: "IDENTITY", Usage: "the ACL has digest:bob, or world:anyone:w"},
		},
		MinArgs: 1, MaxArgs: 1,
		Run: onZnode(runFind),
	}
}

// A search has the conditions of find.
type search struct {
	stats   []func(path string, s client.Stat) bool
	content []byte // nil if any data matches
	acl     string // empty if any ACL matches
}

func (q *search) add(f func(path string, s client.Stat) bool) { q.stats = append(q.stats, f) }

// matchesStat reports whether a znode may match, before its data and ACL are read.
func (q *search) matchesStat(path string, s client.Stat) bool {
	for _, f := range q.stats {
		if !f(path, s) {
			return false
		}
	}
	return int(s.DataLength) >= len(q.content)
}

func (q *search) matches(e *entry) bool {
	return (q.content == nil || bytes.Contains(e.data, q.content)) && (q.acl == "" || hasIdentity(e.acl, q.acl))
}

// newSearch reads the options of find.
func newSearch(options map[string]string, now time.Time) (*search, error) {
	q := new(search)
	for name, value := range options {
		if err := q.option(name, value, now); err != nil {
			return nil, command.Usagef("-%s %s: %w", name, value, err)
		}
	}
	return q, nil
}

func (q *search) option(name, value string, now time.Time) error {
	switch name {
	case "name":
		if _, err := path.Match(value, ""); err != nil {
			return fmt.Errorf("%w: * stands for any characters, ? for one, [a-z] for one of them", err)
		}
		q.add(func(p string, _ client.Stat) bool {
			ok, _ := path.Match(value, path.Base(p))
			return ok
		})
	case "regex":
		re, err := regexp.Compile(value)
		if err != nil {
			return err
		}
		q.add(func(p string, _ client.Stat) bool { return re.MatchString(p) })
	case "content":
		if value == "" {
			return fmt.Errorf("the text is empty")
		}
		q.content = []byte(value)
	case "older", "newer":
		age, err := humanize.ParseDuration(value)
		if err != nil || age < 0 {
			return errors.New("want an age such as 30m, 2h or 7d")
		}
		limit, older := now.Add(-age), name == "older"
		q.add(func(_ string, s client.Stat) bool { return s.Modified().Before(limit) == older })
	case "larger", "smaller":
		n, err := humanize.ParseSize(value)
		if err != nil {
			return err
		}
		larger := name == "larger"
		q.add(func(_ string, s client.Stat) bool {
			have := int64(s.DataLength)
			return larger && have > n || !larger && have < n
		})
	case "ephemeral":
		q.add(func(_ string, s client.Stat) bool { return ephemeral(s) })
	case "owner":
		id, err := strconv.ParseUint(strings.TrimPrefix(strings.ToLower(value), "0x"), 16, 64)
		if err != nil || id == 0 {
			return fmt.Errorf("want the hexadecimal number of a session, such as 0x100a2b3c4d50001")
		}
		q.add(func(_ string, s client.Stat) bool { return uint64(s.EphemeralOwner) == id })
	case "empty":
		q.add(func(_ string, s client.Stat) bool { return s.DataLength == 0 && s.NumChildren == 0 })
	case "acl":
		if scheme, id, ok := strings.Cut(value, ":"); !ok || scheme == "" || id == "" && scheme != "auth" {
			return fmt.Errorf("want SCHEME:ID, such as world:anyone")
		}
		q.acl = value
	}
	return nil
}

func runFind(ctx context.Context, s *command.Session, a command.Args, root string) error {
	q, err := newSearch(a.Options, time.Now())
	if err != nil {
		return err
	}
	out := newPrinter(s)
	defer out.Flush()
	var denied denials
	found := func(e *entry) error {
		switch {
		case !q.matches(e):
			return nil
		case s.JSON:
			return out.list.add(describe(e.path, e.stat))
		}
		_, err := fmt.Fprintln(out, out.text(e.path))
		return err
	}
	l := &loader{c: s.Client, data: q.content != nil, acl: q.acl != "", visit: found, denied: denied.add}
	seen := newProgress(s.Err, "searched")
	err = walkReadable(ctx, s.Client, root, -1, func(z *znode) error {
		seen.add(1)
		if z.denied != nil {
			_ = denied.add(z.denied)
		}
		if z.noStat || !q.matchesStat(z.path, z.stat) {
			return nil
		}
		return l.add(ctx, z)
	})
	if err == nil {
		err = l.flush(ctx)
	}
	if err := out.end(err); err != nil {
		return err
	}
	return denied.err()
}
