package report

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zkctl/zkctl/internal/acl"
	"github.com/zkctl/zkctl/pkg/server/admin/page"
	"github.com/zkctl/zkctl/pkg/server/auth"
	"github.com/zkctl/zkctl/pkg/server/proto"
	"github.com/zkctl/zkctl/pkg/server/tree"
)

const (
	pageChildren = 100      // children that are listed at once
	pageData     = 64 << 10 // bytes of data that are sent at first
	pageFound    = 200      // paths that a search returns
	searchTime   = 2 * time.Second
)

// allowed returns the permissions for which has is true.
func allowed(has func(perm int32) bool) (perms int32) {
	for perm := int32(1); perm < proto.PermAll; perm <<= 1 {
		if has(perm) {
			perms |= perm
		}
	}
	return perms
}

func (u *pageUser) may(n *tree.Node, perm int32) bool { return u.s.Auth.Allowed(n.ACL(), perm, u.ids) }

// served returns an error if this server would not serve a client now.
func (u *pageUser) served() error {
	if !u.s.Pipeline.Serving() {
		return &page.Error{Status: http.StatusServiceUnavailable, Text: "this server does not serve clients now, and its znodes may be outdated", Do: "open the page of a server that serves"}
	}
	return nil
}

// signIn is the remedy for missing rights; "" if the user has signed in.
func (u *pageUser) signIn() string {
	if u.signed {
		return ""
	}
	return "sign in"
}

// find returns a znode that the user may read.
func (u *pageUser) find(path string) (*tree.Node, error) {
	if err := u.served(); err != nil {
		return nil, err
	}
	n, ok := u.snapshot().Get(path)
	switch {
	case !ok || !strings.HasPrefix(path, "/"):
		return nil, &page.Error{Status: http.StatusNotFound, Text: "there is no znode " + path}
	case !u.may(n, proto.PermRead):
		text := path + " is not readable for everybody"
		if u.signed {
			text = "this user may not read " + path
		}
		return nil, &page.Error{Status: http.StatusForbidden, Text: text, Do: u.signIn()}
	}
	return n, nil
}

// Node implements [page.User].
func (u *pageUser) Node(q page.NodeQuery) (page.Node, error) {
	n, err := u.find(q.Path)
	if err != nil {
		return page.Node{}, err
	}
	st, data := n.Stat(), n.Data()
	if !q.Whole && len(data) > pageData {
		data = data[:pageData]
	}
	out := page.Node{
		Path: q.Path, Kind: kindName(n.Kind()), ACL: []page.ACL{}, Data: data, Null: data == nil,
		Start: q.Start, Rights: acl.Letters(allowed(func(perm int32) bool { return u.may(n, perm) })),
		Stat: page.Stat{
			Czxid: hexadecimal(st.Czxid), Mzxid: hexadecimal(st.Mzxid), Pzxid: hexadecimal(st.Pzxid),
			Created: st.Ctime, Changed: st.Mtime, Version: st.Version, Cversion: st.Cversion, Aversion: st.Aversion,
			Length: len(n.SharedData()), Children: n.NumChildren(),
		},
	}
	if st.EphemeralOwner != 0 {
		out.Stat.Owner = hexadecimal(st.EphemeralOwner)
	}
	if q.From != "" {
		out.Start = n.ChildIndex(q.From)
	}
	out.Start = max(min(out.Start, n.NumChildren()-1), 0)
	out.Children = n.ChildrenAt(out.Start, pageChildren)
	entries := n.ACL()
	if !u.may(n, proto.PermAdmin) {
		entries = auth.Mask(entries)
	}
	for _, a := range entries {
		out.ACL = append(out.ACL, page.ACL{Rights: acl.Letters(a.Perms), Scheme: a.ID.Scheme, ID: a.ID.ID})
	}
	return out, nil
}

func hexadecimal(n int64) string { return fmt.Sprintf("0x%x", uint64(n)) }

func parseSession(text string) (int64, error) {
	id, err := strconv.ParseUint(text, 0, 64)
	return int64(id), err
}

func kindName(k tree.Kind) string {
	return map[tree.Kind]string{tree.Persistent: "persistent", tree.Ephemeral: "ephemeral", tree.Container: "container", tree.TTL: "TTL"}[k]
}

// Search implements [page.User]. It works on a snapshot, so it does not delay anybody.
func (u *pageUser) Search(ctx context.Context, q page.Search) (page.Found, error) {
	if q.Text == "" {
		return page.Found{}, &page.Error{Status: http.StatusBadRequest, Text: "there is nothing to search for"}
	}
	if err := acquire(ctx, u.searches); err != nil {
		return page.Found{}, err
	}
	defer func() { <-u.searches }()
	n, err := u.find(q.Below)
	if err != nil {
		return page.Found{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()
	s := &search{ctx: ctx, user: u, text: strings.ToLower(q.Text), whole: strings.Contains(q.Text, "/"), out: page.Found{Paths: []string{}}}
	s.below(strings.TrimSuffix(q.Below, "/"), n)
	slices.Sort(s.out.Paths)
	return s.out, nil
}

// A search walks through the znodes that a user may see.
type search struct {
	ctx   context.Context
	user  *pageUser
	text  string // in lower case
	whole bool   // compare it with the whole path
	out   page.Found
}

// below searches the children of n. It reports false if the search must end. The user may read n: that lets it see the
// names of the children.
func (s *search) below(path string, n *tree.Node) bool {
	more := true
	n.EachChild(func(c *tree.Node) bool {
		s.out.Looked++
		if s.out.Looked%1024 == 0 && s.ctx.Err() != nil {
			s.out.Stopped = fmt.Sprintf("stopped after %v", searchTime)
			more = false
			return false
		}
		name := path + "/" + c.Name()
		against := c.Name()
		if s.whole {
			against = name
		}
		if strings.Contains(strings.ToLower(against), s.text) {
			if len(s.out.Paths) == pageFound {
				s.out.Stopped = fmt.Sprintf("stopped after %d results", pageFound)
				more = false
				return false
			}
			s.out.Paths = append(s.out.Paths, name)
		}
		if c.NumChildren() > 0 && s.user.may(c, proto.PermRead) {
			more = s.below(name, c)
		}
		return more
	})
	return more
}
