package report

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/zkctl/zkctl/pkg/server/admin/page"
	"github.com/zkctl/zkctl/pkg/server/jute"
	"github.com/zkctl/zkctl/pkg/server/pipeline"
	"github.com/zkctl/zkctl/pkg/server/proto"
)

// writeTimeout limits a write on the page, with the creation of its session.
const writeTimeout = 15 * time.Second

// Create implements [page.User].
func (u *pageUser) Create(ctx context.Context, c page.Create) error {
	acl, err := u.access(c)
	if err != nil {
		return err
	}
	r := proto.CreateRequest{Path: c.Path, Data: c.Data, ACL: acl, Flags: proto.ModePersistent}
	return u.write(ctx, "create", c.Path, proto.OpCreate, r.Append(nil, proto.OpCreate))
}

// access returns the ACL for a new znode.
func (u *pageUser) access(c page.Create) ([]proto.ACL, error) {
	switch c.Access {
	case "anyone":
		return proto.WorldAnyone(), nil
	case "me":
		return []proto.ACL{{Perms: proto.PermAll, ID: proto.ID{Scheme: "auth"}}}, nil
	case "parent":
		parent := c.Path[:max(strings.LastIndexByte(c.Path, '/'), 0)]
		n, ok := u.snapshot().Get(parent)
		if !ok {
			return nil, &page.Error{Status: http.StatusNotFound, Text: "there is no znode " + parent, Do: "create it first"}
		}
		if acl := n.ACL(); len(acl) > 0 {
			return acl, nil
		}
		return proto.WorldAnyone(), nil
	}
	return nil, &page.Error{Status: http.StatusBadRequest, Text: fmt.Sprintf("access %q is not parent, anyone or me", c.Access)}
}

// Change implements [page.User].
func (u *pageUser) Change(ctx context.Context, c page.Change) error {
	if c.Version < 0 { // -1 would match any version
		return &page.Error{Status: http.StatusBadRequest, Text: "the version must be that of the znode"}
	}
	r := proto.SetDataRequest{Path: c.Path, Data: c.Data, Version: c.Version}
	return u.write(ctx, "change", c.Path, proto.OpSetData, r.Append(nil))
}

// Delete implements [page.User].
func (u *pageUser) Delete(ctx context.Context, d page.Delete) error {
	if d.Version < 0 {
		return &page.Error{Status: http.StatusBadRequest, Text: "the version must be that of the znode"}
	}
	return u.write(ctx, "delete", d.Path, proto.OpDelete, proto.PathVersion{Path: d.Path, Version: d.Version}.Append(nil))
}

// write sends a request as a client does, with a session of its own. So everything that applies to clients applies to it.
func (u *pageUser) write(ctx context.Context, what, path string, op proto.Op, body []byte) error {
	request := append(proto.RequestHeader{Xid: 1, Op: op}.Append(nil), body...)
	if most := u.s.Config.JuteMaxBuffer; len(request) > most {
		return &page.Error{Status: http.StatusRequestEntityTooLarge, Text: fmt.Sprintf("%s %s: the request has %d bytes, and at most %d are allowed (jute.maxbuffer)", what, path, len(request), most)}
	}
	if err := u.served(); err != nil {
		return err
	}
	if err := acquire(ctx, u.writes); err != nil {
		return err
	}
	defer func() { <-u.writes }()
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	code, err := u.exchange(ctx, request)
	switch {
	case errors.Is(err, errUnanswered):
		return &page.Error{Status: http.StatusGatewayTimeout, Text: fmt.Sprintf("%s %s: %v", what, path, plainly(err)), Do: "look at the znode: the change may have been made"}
	case err != nil:
		return &page.Error{Status: http.StatusServiceUnavailable, Text: fmt.Sprintf("%s %s: nothing was changed: %v", what, path, plainly(err)), Do: "try again, or open the page of another server"}
	case code != proto.OK:
		return refusedWrite(what, path, code)
	}
	return nil
}

// refusedWrite explains the code with which a write was refused.
func refusedWrite(what, path string, code proto.Code) error {
	e := &page.Error{Status: http.StatusConflict, Text: fmt.Sprintf("%s %s: %v", what, path, code)}
	switch code {
	case proto.ErrBadVersion:
		e.Text, e.Do = fmt.Sprintf("%s was changed after you opened it, so nothing was written", path), "load it again, and compare"
	case proto.ErrNoNode:
		e.Status, e.Text = http.StatusNotFound, fmt.Sprintf("%s %s: the znode or its parent does not exist", what, path)
	case proto.ErrNoAuth:
		e.Status, e.Text = http.StatusForbidden, fmt.Sprintf("%s %s: the ACL does not allow it to this user", what, path)
	case proto.ErrNotEmpty:
		e.Text, e.Do = path+" has children, so it was not deleted", "delete them first"
	case proto.ErrNodeExists:
		e.Text = path + " exists already"
	case proto.ErrNoChildrenEphemeral:
		e.Text = "the parent of " + path + " is ephemeral, and cannot have children"
	case proto.ErrBadArguments:
		e.Text, e.Do = fmt.Sprintf("%s %s: this is not possible with this path", what, path), "use a path like /app/name, without a slash at the end"
	case proto.ErrInvalidACL:
		e.Text, e.Do = fmt.Sprintf("%s %s: this ACL is not possible; a guest and the operator have no name for one", what, path), "choose another access, or sign in as a user"
	case proto.ErrQuotaExceeded:
		e.Text = fmt.Sprintf("%s %s: the quota would be exceeded", what, path)
	}
	return e
}

// A pageClient receives the replies of a connection inside this process. It implements pipeline.Output.
type pageClient struct {
	replies chan []byte   // of the requests; there are few, so it never blocks
	closed  chan struct{} // the server closed the connection
	once    sync.Once     // for closed
}

// Frame implements pipeline.Output.
func (c *pageClient) Frame(f func([]byte) []byte) {
	select {
	case c.replies <- f(nil):
	default: // it asked for nothing more
	}
}

// Close implements pipeline.Output.
func (c *pageClient) Close() { c.once.Do(func() { close(c.closed) }) }

var (
	errUnanswered = errors.New("there was no answer in time")
	errClosedHere = errors.New("the server closed the connection")
)

// exchange opens a session with the user's identities, sends the request, and closes the session. An error other than errUnanswered
// means that the request was not sent.
func (u *pageUser) exchange(ctx context.Context, request []byte) (proto.Code, error) {
	peer := u.admin.peer(u.request)
	out := &pageClient{replies: make(chan []byte, 8), closed: make(chan struct{})}
	conn := u.s.Pipeline.NewConn(out, pipeline.Client{Remote: u.request.RemoteAddr, IP: peer.IP, Certificates: peer.Certificates, Secure: u.request.TLS != nil, IDs: u.ids})
	defer conn.Close()
	hello := proto.ConnectRequest{Timeout: int32(writeTimeout.Milliseconds()), Password: make([]byte, proto.PasswordSize)}
	if err := conn.Connect(ctx, hello.Append(nil)); err != nil {
		return 0, err
	}
	if _, err := out.reply(ctx); err != nil { // to the handshake
		return 0, err
	}
	defer func() { // without it, the session would end with its timeout
		if conn.Request(proto.RequestHeader{Xid: 2, Op: proto.OpCloseSession}.Append(nil)) == nil {
			_, _ = out.reply(ctx)
		}
	}()
	if err := conn.Request(request); err != nil {
		return 0, fmt.Errorf("%w: %w", errUnanswered, err)
	}
	code, err := out.reply(ctx)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errUnanswered, err)
	}
	return code, nil
}

// reply returns the code of the next reply. The reply to a handshake has none, and its code means nothing.
func (c *pageClient) reply(ctx context.Context) (proto.Code, error) {
	select {
	case frame := <-c.replies:
		d := jute.NewDecoder(frame)
		d.Int()  // xid
		d.Long() // zxid
		code := proto.Code(d.Int())
		return code, d.Err()
	case <-c.closed:
		return 0, errClosedHere
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}
