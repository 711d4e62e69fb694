package trees

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/zkctl/zkctl/internal/zpath"
	"github.com/zkctl/zkctl/pkg/client"
	"github.com/zkctl/zkctl/pkg/shell/command"
)

// placesHelp explains the arguments of commands that accept another ensemble.
const placesHelp = "A znode of another ensemble is written as SERVERS:/PATH, where SERVERS are host:port,host:port or the file " +
	"name of an inventory, such as zk9:2181:/app or staging.yaml:/app. Without the colon, zk9:2181/app is the " +
	"same. An absolute file name needs a second slash in front, since /PATH is always a znode: " +
	"//etc/zkctl/hosts.yaml:/app."

// A place is a znode in an ensemble.
type place struct {
	typed   string
	servers string // empty for the session's own ensemble
	path    string
	c       *client.Client
}

// hostPort is a list of servers that ends with a port.
var hostPort = regexp.MustCompile(`^[^/]+:[0-9]+$`)

// parsePlace reads PATH, SERVERS:/PATH or HOST:PORT/PATH. A path starts with one slash, and servers do not.
func parsePlace(arg string) (place, error) {
	p := place{typed: arg, path: arg}
	if !strings.HasPrefix(arg, "/") || strings.HasPrefix(arg, "//") {
		servers, path, ok := strings.Cut(arg, ":/")
		if !ok {
			servers, path, ok = strings.Cut(arg, "/")
			ok = ok && hostPort.MatchString(servers)
		}
		if !ok || servers == "" {
			return p, command.Usagef("%q is neither the path of a znode, such as /app, nor one of another ensemble, such as zk9:2181:/app or hosts.yaml:/app", arg)
		}
		p.servers, p.path = servers, "/"+path
		if strings.HasPrefix(servers, "//") {
			p.servers = servers[1:]
		}
	}
	var err error
	p.path, err = znodeArg(p.path)
	return p, err
}

// open connects to the places. Those with the same servers share a client.
func open(ctx context.Context, s *command.Session, places ...*place) (closeAll func(), err error) {
	clients := map[string]*client.Client{"": s.Client}
	closeAll = func() {
		for servers, c := range clients {
			if servers != "" {
				_ = c.Close()
			}
		}
	}
	for _, p := range places {
		if clients[p.servers] == nil {
			if s.Open == nil {
				return closeAll, command.Usagef("%s: other ensembles are not available here", p.typed)
			}
			c, err := s.Open(ctx, p.servers)
			if err != nil {
				return closeAll, fmt.Errorf("%s: %w", p.servers, err)
			}
			clients[p.servers] = c
		}
		p.c = clients[p.servers]
	}
	return closeAll, nil
}

// contains reports whether a znode is inside the tree at p, or is p.
func (p place) contains(other place) bool {
	return p.servers == other.servers && zpath.Inside(other.path, p.path)
}

// whole returns the path as the servers know it.
func (p place) whole() string { return zpath.Below(p.c.Chroot(), p.path) }

// apart returns an error if one place is inside the other, in an ensemble that has two names. The same znode has the same stat.
func apart(ctx context.Context, src, dst place) error {
	from, to := src.whole(), dst.whole()
	outer := from
	if zpath.Inside(from, to) {
		outer = to
	} else if !zpath.Inside(to, from) {
		return nil
	}
	if from == to || src.c == dst.c {
		return nil // a copy onto itself changes nothing, and contains knows the rest
	}
	for _, c := range []*client.Client{src.c, dst.c} {
		if len(c.Chroot()) > len(outer) { // both clients must see the znode
			outer = c.Chroot()
		}
	}
	var stats [2]client.Stat
	for i, c := range []*client.Client{src.c, dst.c} {
		own := zpath.Within(c.Chroot(), outer)
		err := c.Sync(ctx, own)
		if err == nil {
			stats[i], err = c.Stat(ctx, own)
		}
		if errors.Is(err, client.ErrNoNode) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	if stats[0] == stats[1] && stats[0].Pzxid > 0 {
		return command.Usagef("%s and %s are in the same ensemble, and one is inside the other", src.typed, dst.typed)
	}
	return nil
}
